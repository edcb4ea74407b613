import { pause, systemClock } from '../lib/clock.ts';
import { startProcess } from '../lib/process.ts';
import { background, type Report } from '../lib/report.ts';
import type { Config } from './config.ts';

/** Pauses before restarts, ms; the last one is repeated. */
const pausesMs = [1_000, 5_000, 30_000] as const;
/** A process that has run this long counts as stable, and the restart pauses start from the first one again. */
const stableMs = 60_000;

export const tokenFileOf = ({ stateDir }: Pick<Config, 'stateDir'>): string =>
  `${stateDir}/dashboard-token`;

/**
 * Runs a read-only `natswarm dashboard` as a separate process and restarts it, so that its failures do not affect the daemon.
 * @param socketPath where the API listens
 * @param program the file that Node.js runs
 * @returns a function that stops the dashboard
 */
export function superviseDashboard(
  config: Pick<Config, 'dashboardAddr' | 'stateDir' | 'tlsDir'>,
  socketPath: string,
  log: Report,
  program = process.argv[1] ?? '',
): () => void {
  if (config.dashboardAddr === '') return () => undefined;
  const scope = new AbortController();
  const args = [
    ...process.execArgv,
    program,
    'dashboard',
    `--listen=${config.dashboardAddr}`,
    `--host=unix://${socketPath}`,
    `--token-file=${tokenFileOf(config)}`,
    ...(config.tlsDir === '' ? [] : [`--tls-dir=${config.tlsDir}`]),
  ];
  background(keepRunning(args, log, scope.signal), log, 'dashboard_not_supervised');
  return () => scope.abort();
}

async function keepRunning(
  args: readonly string[],
  log: Report,
  scope: AbortSignal,
): Promise<void> {
  for (let tries = 0; !scope.aborted; tries++) {
    const began = performance.now();
    const error = await runOnce(args, scope);
    if (scope.aborted) return;
    if (performance.now() - began > stableMs) tries = 0;
    log('dashboard_ended', { error }, 'warn');
    await pause(systemClock, pausesMs[Math.min(tries, pausesMs.length - 1)] ?? 0, scope);
  }
}

/** Runs the dashboard process until it exits, and resolves with its error output. Never rejects. */
async function runOnce(args: readonly string[], scope: AbortSignal): Promise<string> {
  try {
    const { ended } = startProcess([process.execPath, ...args], {
      // the IPC channel ends the child with this process
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      scope,
      killSignal: 'SIGTERM',
    });
    return (await ended).stderr;
  } catch (error) {
    return String(error);
  }
}
