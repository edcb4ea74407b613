import type { ServerResponse } from 'node:http';
import { limits } from '../../domain/common/limits.ts';
import type { Report } from '../../lib/report.ts';
import { HttpError } from './errors.ts';

/** Limits the unread response bytes and the open streams of all API clients together. */
export class Readers {
  readonly #log: Report;
  readonly #unread = new Map<ServerResponse, number>();
  #unreadBytes = 0;
  #streams = 0;
  /** The number of task logs that are being read, for all clients together. */
  logTasks = 0;

  constructor(log: Report) {
    this.#log = log;
  }

  /** Counts a stream until it is closed. Throws if the limit is reached. */
  open(res: ServerResponse): void {
    const { apiStreamsMax } = limits;
    if (this.#streams >= apiStreamsMax)
      throw new HttpError(429, `${apiStreamsMax} streams are open already; try again`);
    this.#streams += 1;
    if (this.#streams === apiStreamsMax) this.#log('api_streams_full', { streams: this.#streams });
    res.once('close', () => (this.#streams -= 1));
  }

  /** Counts a stream of logs. It also throws if the logs of too many tasks are being read. */
  openLog(res: ServerResponse): void {
    const { logTasksReadMax } = limits;
    if (this.logTasks >= logTasksReadMax)
      throw new HttpError(
        429,
        `logs of ${logTasksReadMax} tasks are being read already; try again`,
      );
    this.open(res);
  }

  /** Writes data and reports whether the client keeps up. If all clients together are too far behind, the slowest is disconnected. */
  write(res: ServerResponse, data: Uint8Array | string): boolean {
    const size = this.#countUnread(res, data);
    const keepsUp = res.write(data, () => this.#add(res, -size));
    this.#disconnectSlowest();
    return keepsUp;
  }

  end(res: ServerResponse, data: string): void {
    this.#countUnread(res, data);
    res.end(data);
    this.#disconnectSlowest();
  }

  /** Counts data as unread by this client, and returns the bytes counted. */
  #countUnread(res: ServerResponse, data: Uint8Array | string): number {
    const size = typeof data === 'string' ? Buffer.byteLength(data) : data.length;
    if (res.destroyed) return 0;
    if (!this.#unread.has(res)) {
      this.#unread.set(res, 0);
      res.once('close', () => {
        this.#add(res, -(this.#unread.get(res) ?? 0));
        this.#unread.delete(res);
      });
    }
    this.#add(res, size);
    return size;
  }

  #add(res: ServerResponse, bytes: number): void {
    const held = this.#unread.get(res);
    if (held === undefined) return;
    this.#unread.set(res, held + bytes);
    this.#unreadBytes += bytes;
  }

  #disconnectSlowest(): void {
    while (this.#unreadBytes > limits.apiUnreadBytesMax) {
      const [res, bytes] = [...this.#unread].reduce((most, one) => (one[1] > most[1] ? one : most));
      this.#log('client_cut_off', { path: res.req.url, unread: bytes });
      this.#add(res, -bytes);
      this.#unread.delete(res);
      res.destroy();
    }
  }
}
