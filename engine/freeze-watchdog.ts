import { type Child, startProcess } from '../lib/process.ts';
import type { EngineClient } from './engine-client.ts';

/** Why the watchdog has unpaused the containers: its stdin was closed, its time limit expired, or it received a signal. */
export const exitCodes = { released: 0, expired: 2, signalled: 3 } as const;

/**
 * The script of the watchdog process. It pauses containers until its stdin closes or its time limit expires, so a daemon that dies or hangs
 * cannot leave them frozen. It alone pauses and unpauses, so the two never overtake each other. It leaves a container that someone else has
 * paused (409), and waits ten minutes for an engine that restarts. Arguments: the engine's socket, the limit in ms or 0, and the
 * containers.
 */
const watchdog = `
const [socketPath, limitMs, ...ids] = process.argv.slice(1);
const post = (id, verb) => new Promise((resolve) => {
  const request = { socketPath, method: 'POST', path: '/containers/' + id + '/' + verb };
  require('node:http').request(request, (response) => resolve(response.resume().statusCode)).on('error', () => resolve(0)).end();
});
const ended = new Promise((resolve) => {
  process.stdin.on('close', () => resolve(${exitCodes.released})).resume();
  if (Number(limitMs) > 0) setTimeout(resolve, Number(limitMs), ${exitCodes.expired});
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => resolve(${exitCodes.signalled}));
});
const thaw = async (id, pausing) => {
  if ((await pausing) === 409) return;
  for (let tries = 0; (await post(id, 'unpause')) === 0 && tries < 600; tries++) await new Promise((resolve) => setTimeout(resolve, 1000));
};
const pauses = ids.map((id) => post(id, 'pause'));
Promise.all(pauses).then(() => process.stdout.on('error', () => {}).write('frozen'));
ended.then((code) => Promise.all(ids.map((id, i) => thaw(id, pauses[i]))).then(() => process.exit(code)));`;

/** Starts the watchdog process, which writes to its stdout once the containers are paused. */
export const startWatchdog = (
  { socketPath }: EngineClient,
  limitMs: number,
  ids: readonly string[],
): Child =>
  startProcess(
    [process.execPath, '-e', watchdog, socketPath, `${Math.min(limitMs, 2 ** 31 - 1)}`, ...ids],
    { detached: true, env: {} },
  );
