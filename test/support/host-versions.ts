// Test hosts whose daemons change between released programs and today's.

import { existsSync } from 'node:fs';
import type { Daemon, DaemonOptions } from './daemon.ts';
import { type CommandResult, run, until } from './engine.ts';
import type { Host } from './hosts.ts';
import { daemonOf, releasedProgram } from './released-program.ts';

/** The containers that run, as the engine itself tells. */
export const containersOn = async ({ engine }: Host): Promise<readonly string[]> =>
  (await engine.mustDocker('ps', '--quiet', '--no-trunc')).split('\n').filter(Boolean).toSorted();

export class HostVersions {
  readonly #entry: string;
  readonly #running = new Map<Host, Daemon>();

  /** @param dir receives the program */
  constructor(release: string, dir: string) {
    this.#entry = releasedProgram(release, dir);
  }

  /** Starts the release's daemon in place of the running one. */
  startReleased(host: Host, options: DaemonOptions = {}): Promise<void> {
    return this.#replace(host, daemonOf(host, this.#entry, options));
  }

  /** Starts today's daemon in place of the running one. */
  upgrade(host: Host): Promise<void> {
    return this.#replace(host, host.daemon);
  }

  /** Runs the release's own CLI, because today's refuses a swarm that is older than the last release. */
  releasedCli({ daemon }: Host, ...args: readonly string[]): Promise<CommandResult> {
    const argv = [process.execPath, this.#entry, ...args, `--host=unix://${daemon.socket}`];
    return run(argv, { timeoutMs: 180_000 });
  }

  async stop(host: Host): Promise<void> {
    const daemon = this.#running.get(host);
    const server = daemon?.serverPid() ?? 0;
    await daemon?.signal('SIGTERM');
    this.#running.delete(host);
    if (server > 0) await until(() => !existsSync(`/proc/${server}`), 30_000, 'nats-server to end');
  }

  async #replace(host: Host, daemon: Daemon): Promise<void> {
    await this.stop(host);
    this.#running.set(host, daemon);
    await daemon.start(60_000);
  }
}
