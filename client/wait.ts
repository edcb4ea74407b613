import { setTimeout as sleep } from 'node:timers/promises';
import { Unresponsive } from './ask-daemon.ts';
import { during } from './progress.ts';

const lookEveryMs = 300;

export class WaitTimeout extends Error {}

/**
 * Repeats a check until it has a result. Rejects with a `WaitTimeout` after `limitS` seconds. Within that limit, a daemon
 * may be too busy to respond, as it is right after its server has booted.
 */
export function waitFor<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitS = Number.POSITIVE_INFINITY,
): Promise<T> {
  const end = performance.now() + limitS * 1_000;
  const untilFound = async (): Promise<T> => {
    for (;;) {
      const found = await look().catch((error: unknown) => {
        if (error instanceof Unresponsive && Number.isFinite(end) && performance.now() < end)
          return undefined;
        throw error;
      });
      if (found !== undefined) return found;
      if (performance.now() > end) throw new WaitTimeout(`waited ${limitS} s for ${what}`);
      await sleep(lookEveryMs);
    }
  };
  return during(`waiting for ${what}`, untilFound());
}
