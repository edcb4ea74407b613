import { createHash } from 'node:crypto';
import { isLines } from '../../actors/manager/remote/log-items.ts';
import type { LogReading } from '../../actors/manager/remote/task-logs.ts';
import type { ReadLine } from '../../domain/monitoring/logs/page.ts';
import { timeOf } from '../../domain/monitoring/logs/place.ts';
import type { LocalSwarm } from '../ports.ts';

type Swarm = Pick<LocalSwarm, 'taskLogs'>;

/** One read of a task's log, which can fill several pages. It starts with the first `read`, and its owner must close it. */
export class OpenLog {
  /** Whether the container had exited before the read. Otherwise the read may end before the log does. */
  readonly isFinal: boolean;
  readonly #closing = new AbortController();
  readonly #batches: AsyncGenerator<readonly ReadLine[], void>;
  #unread: readonly ReadLine[] = [];
  #isStarted = false;

  constructor(swarm: Swarm, reading: Omit<LogReading, 'scope'>) {
    this.isFinal = ['complete', 'failed'].includes(reading.task.status.state);
    this.#batches = batchesOf(swarm, {
      ...reading,
      isContiguous: true,
      scope: this.#closing.signal,
    });
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Passes lines to `add` until it returns false or the log ends. An abort during the call closes the log. */
  async read(add: (line: ReadLine) => boolean, scope: AbortSignal): Promise<void> {
    this.#isStarted = true;
    const close = (): void => this.close();
    scope.addEventListener('abort', close);
    try {
      while (!scope.aborted) {
        const stoppedAt = this.#unread.findIndex((line) => !add(line));
        if (stoppedAt >= 0) {
          this.#unread = this.#unread.slice(stoppedAt + 1);
          return;
        }
        this.#unread = [];
        const batch = await this.#batches.next();
        if (batch.done) return;
        this.#unread = batch.value;
      }
    } finally {
      scope.removeEventListener('abort', close);
    }
  }

  /** Makes the next `read` begin with these lines. */
  putBack(lines: readonly ReadLine[]): void {
    this.#unread = [...lines, ...this.#unread];
  }

  close(): void {
    this.#closing.abort();
    // If the node cannot be notified, it closes the log when the lease expires.
    this.#batches.return().catch(() => undefined);
  }
}

async function* batchesOf(swarm: Swarm, reading: LogReading): AsyncGenerator<ReadLine[], void> {
  // The size of skipped data is added to the next line's `bytes`, because a line keeps the node's whole response in memory.
  let bytes = 0;
  for await (const item of swarm.taskLogs(reading)) {
    if (!isLines(item)) continue;
    const lines: ReadLine[] = [];
    for (const { stream, data } of item) {
      bytes += data.length;
      const time = timeOf(data) ?? '';
      // Clients send the time back to continue the log, and an invalid one would fail the next page of all tasks.
      if (Number.isNaN(Date.parse(time))) continue;
      const digest = (): string => createHash('sha256').update(data).digest('hex').slice(0, 16);
      lines.push({ time, stream, data: data.subarray(time.length + 1), bytes, digest });
      bytes = 0;
    }
    yield lines;
  }
}
