// How commands wait: `poll` for a result, and `retry` while a swarm is briefly unavailable.
import { setTimeout as sleep } from 'node:timers/promises';
import { isLeaderless } from '../domain/common/fault-reasons.ts';
import { HttpError } from '../lib/http-error.ts';
import { Unresponsive } from './daemon-request.ts';
import { withProgress } from './progress.ts';

/** Calls `check` repeatedly until it returns a value other than undefined, or rejects. */
export async function poll<T>(check: () => Promise<T | undefined>, everyMs = 500): Promise<T> {
  for (; ; await sleep(everyMs)) {
    const found = await check();
    if (found !== undefined) return found;
  }
}

export interface RetryOptions {
  readonly limitMs: number;
  /** Selects further errors to retry. Elections and unresponsive daemons are always retried. */
  readonly isRetryable?: (error: unknown) => boolean;
  readonly onRetry?: (error: unknown) => unknown;
}

/** Reports whether the error is always retried: there is an election, or the daemon is too busy to respond, as it is right after boot. */
const isAlwaysRetryable = (error: unknown): boolean =>
  error instanceof Unresponsive || isLeaderless(error);

/** Reports whether the daemon is unreachable or not ready. Of the 5xx statuses only 503 counts: Docker uses others for final errors. */
export const isUnavailable = (error: unknown): boolean =>
  !(error instanceof HttpError) || error.status === 503;

export const anyError = (): boolean => true;

/** Retries a request while it fails with a transient error. After `limitMs`, it rejects with the last error. */
export async function retry<T>(
  request: () => Promise<T>,
  { limitMs, isRetryable, onRetry }: RetryOptions,
): Promise<T> {
  const end = performance.now() + limitMs;
  const { value } = await poll(async () => {
    try {
      return { value: await request() };
    } catch (error) {
      if (performance.now() >= end || !(isAlwaysRetryable(error) || isRetryable?.(error)))
        throw error;
      onRetry?.(error);
      return undefined;
    }
  }, 300);
  return value;
}

export class WaitTimeout extends Error {}

/** Polls, and shows what it waits for. Rejects with a `WaitTimeout` after `limitS` seconds. */
export function waitFor<T>(
  what: string,
  check: () => Promise<T | undefined>,
  limitS = Number.POSITIVE_INFINITY,
): Promise<T> {
  const end = performance.now() + limitS * 1_000;
  const checkWithDeadline = async (): Promise<T | undefined> => {
    // without a limit, nothing would end the wait for a daemon that hangs
    const limitMs = Number.isFinite(end) ? end - performance.now() : 0;
    const found = await retry(check, { limitMs });
    if (found === undefined && performance.now() > end)
      throw new WaitTimeout(`waited ${limitS} s for ${what}`);
    return found;
  };
  return withProgress(`waiting for ${what}`, poll(checkWithDeadline, 300));
}
