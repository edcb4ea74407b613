import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { MessageChannel, Worker } from 'node:worker_threads';
import type { TableChange } from '../../domain/model/network-rows.ts';
import type { Report } from '../../lib/report.ts';
import type { ResolvDirs } from '../../netplane/dns/resolv-files.ts';
import type { HeldSockets } from '../../netplane/dns/responder.ts';
import type { DnsListener } from '../../netplane/ports.ts';
import { TableFiles } from '../../netplane/tables/table-files.ts';
import type { Config } from '../config.ts';
import { threadProgram } from './thread-program.ts';
import type { ThreadCall, ThreadData, ThreadMessage } from './thread.ts';

/**
 * The name server for containers. It has its own thread, so that lookups do not wait for the daemon's other work. With sockets that
 * systemd holds, it answers at once from the tables of the previous daemon, without waiting for the engine or the swarm.
 */
export class NameServer implements DnsListener {
  readonly dirs: Required<ResolvDirs>;
  /** The DNS sockets that systemd holds open across restarts of the daemon. Undefined without socket activation. */
  readonly #heldSockets: HeldSockets | undefined;
  readonly #report: Report;
  /** Absent until the node has a network. */
  #thread: Worker | undefined;

  constructor(
    { runDir, stateDir }: Pick<Config, 'runDir' | 'stateDir'>,
    held: HeldSockets | undefined,
    report: Report,
  ) {
    this.dirs = {
      resolvDir: join(runDir, 'network/resolv'),
      standaloneDir: join(stateDir, 'standalone-dns'),
    };
    this.#heldSockets = held;
    this.#report = report;
    const tablesDir = join(runDir, 'network/tables');
    if (held && existsSync(tablesDir))
      this.#thread = this.#start([...new TableFiles(tablesDir).read()]);
  }

  get isHeld(): boolean {
    return this.#heldSockets !== undefined;
  }

  apply(change: TableChange): void {
    this.#send({ apply: change });
  }

  forget(networkId: string): void {
    this.#send({ forget: networkId });
  }

  listen(address: string): Promise<void> {
    return this.#call('listen', address);
  }

  close(address: string): Promise<void> {
    return this.#call('close', address);
  }

  /** Stops accepting queries, so that new ones are left to the next daemon. */
  async drain(): Promise<void> {
    if (this.#thread !== undefined) await this.#call('drain', '');
  }

  /** Starts the worker thread. An uncaught error in it terminates the daemon, like one in the main thread. */
  #start(tables: readonly TableChange[]): Worker {
    const workerData: ThreadData = { ...this.dirs, held: this.#heldSockets, tables };
    const thread = new Worker(threadProgram, {
      eval: typeof threadProgram === 'string',
      execArgv: [],
      workerData,
      resourceLimits: { maxYoungGenerationSizeMb: 3 },
    });
    thread.on('message', (line: Parameters<Report>) => this.#report(...line));
    thread.unref();
    return thread;
  }

  #send(message: ThreadMessage): void {
    this.#thread ??= this.#start([]);
    this.#thread.postMessage(message, 'replyTo' in message ? [message.replyTo] : []);
  }

  async #call(method: ThreadCall['method'], address: string): Promise<void> {
    const { port1: replies, port2: replyTo } = new MessageChannel();
    this.#send({ method, address, replyTo });
    const [error] = await once(replies, 'message');
    replies.close();
    if (error) throw new Error(error);
  }
}
