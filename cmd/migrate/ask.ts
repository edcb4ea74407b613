import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../domain/errors.ts';
import { askJson, Unresponsive } from '../../client/ask-daemon.ts';
import { type DaemonHost, defaultHost, hostFrom } from '../../client/host.ts';

/** Sends one request to Docker's API and resolves with its JSON. Rejects with an `HttpError`. */
export type Ask = <T>(
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  path: string,
  body?: object,
) => Promise<T>;

export const asker =
  (host: DaemonHost): Ask =>
  (method, path, body) =>
    askJson(host, { method, path, body });

export const fromFlag = [
  '--from <URL>',
  'the Docker Engine that is in the swarm, unix:///PATH or tcp://ADDRESS:PORT (default: DOCKER_HOST, docker’s context, unix:///run/docker.sock)',
] as const;

/** The engine with the old swarm, which is never behind natswarm's socket by default. */
export function oldHost(flag: string | undefined): DaemonHost {
  const found = hostFrom(flag, { ...process.env, NATSWARM_HOST: undefined });
  const host: DaemonHost = { ...found, isEngine: true };
  if (host.from === '--host') return { ...host, from: '--from' };
  return host.from === 'the default' ? { ...host, url: 'unix:///run/docker.sock' } : host;
}

export const newHostFlag = [
  '--host <URL>',
  `natswarm’s daemon on this node (default: NATSWARM_HOST, ${defaultHost})`,
] as const;

/** natswarm on the same node: `DOCKER_HOST` is the engine's here. */
export const newHost = (flag: string | undefined): DaemonHost =>
  hostFrom(flag, { NATSWARM_HOST: process.env['NATSWARM_HOST'], DOCKER_CONTEXT: 'default' });

/** Writes progress to stderr; the command's result goes to stdout. */
export const progress = (text: string): boolean => process.stderr.write(`${text}\n`);

const lookEveryMs = 300;
/** Time until a wait is first reported, ms; doubles each time. */
const silenceMs = 2_000;

/** Reports work that takes long while it lasts. */
export async function during<T>(what: string, work: Promise<T>): Promise<T> {
  const began = performance.now();
  let timer: NodeJS.Timeout | undefined;
  const reportAfter = (ms: number): void => {
    timer = setTimeout(() => {
      progress(`… ${what}, ${Math.round((performance.now() - began) / 1_000)} s`);
      reportAfter(2 * ms);
    }, ms);
  };
  reportAfter(silenceMs);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}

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

/** Creates something. Adds it to `failed` if that fails, with the reason. */
export async function attempt(
  what: string,
  failed: string[],
  make: () => Promise<unknown>,
): Promise<void> {
  try {
    await make();
    progress(`${what}: created`);
  } catch (error) {
    failed.push(`${what}: ${errorText(error)}`);
  }
}
