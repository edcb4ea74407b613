import { pause, systemClock } from '../lib/clock.ts';
import { hasCode } from './errors.ts';
import type { LogLine } from './service-logs.ts';
import type { ResponseOf } from './types.ts';

type Page = ResponseOf<'service.logs'>;

const linesMax = 10_000;
const charactersMax = 4_000_000;
/** How long a node may send nothing, ms. It reconnects within this time when its manager is lost. */
const silenceMs = 15_000;
const retryMs = 250;
/** The time limit of one read, ms, because a running container may write faster than its log is read. */
const catchUpMs = 2_000;

/** Collects the end of a job's log, and knows whether that is all of it. */
export class JobLog {
  readonly #request: (from: object) => Promise<Page>;
  readonly #onLog: ((line: LogLine) => unknown) | undefined;
  readonly #lines: LogLine[] = [];
  #characters = 0;
  /** The cursor (`places` and `marks`) that the last page has returned. Empty `places` mean the start of each task's log. */
  #from: object = { places: {} };
  #hasLostLines = false;

  constructor(request: (from: object) => Promise<Page>, onLog?: (line: LogLine) => unknown) {
    this.#request = request;
    this.#onLog = onLog;
  }

  /** Reads for a limited time. Returns whether more lines are waiting. */
  async readSome(): Promise<boolean> {
    const end = systemClock.now() + catchUpMs;
    while ((await this.#readPage())?.isMore) if (systemClock.now() > end) return true;
    return false;
  }

  /**
   * Reads the rest of the log. Returns the collected lines, and whether they are the whole log.
   * @param isFinal the tasks have stopped, and their nodes should respond
   */
  async finish(
    isFinal: boolean,
    signal: AbortSignal,
  ): Promise<{ logs: LogLine[]; logsComplete: boolean }> {
    if (!isFinal) await this.readSome();
    const isAtEnd = isFinal && (await this.#readToEnd(signal));
    return { logs: this.#lines, logsComplete: isAtEnd && !this.#hasLostLines };
  }

  /** Reads until the log ends, and waits for a node that does not respond. Returns whether it reached the end with nothing omitted. */
  async #readToEnd(signal: AbortSignal): Promise<boolean> {
    for (let lastLineAt = systemClock.now(); systemClock.now() - lastLineAt < silenceMs;) {
      const page = await this.#readPage();
      if (page === undefined) return false;
      const { lines, isMore, omitted = [] } = page;
      const isInterrupted = omitted.some(({ reason }) => reason === 'no-answer');
      if (!isMore && !isInterrupted) return omitted.length === 0;
      if (lines.length > 0) lastLineAt = systemClock.now();
      else await pause(systemClock, retryMs, signal);
    }
    return false;
  }

  /** Reads the next page. Returns undefined if the job is removed or the client may not read logs, which must not hide the outcome. */
  async #readPage(): Promise<Page | undefined> {
    const page = await this.#request(this.#from).catch((error: unknown) => {
      if (!hasCode(error, 'NotFound', 'PermissionDenied')) throw error;
    });
    if (page === undefined) return undefined;
    const { lines, places, marks, omitted = [] } = page;
    this.#from = { places, marks };
    // 'no-answer' and 'unreadable' lose nothing, because the next page continues at the same line. Other omissions are permanent.
    this.#hasLostLines ||= omitted.some(
      ({ reason }) => !['no-answer', 'unreadable'].includes(reason),
    );
    for (const line of lines) {
      await this.#onLog?.(line);
      this.#keep(line);
    }
    return page;
  }

  #keep(line: LogLine): void {
    this.#lines.push(line);
    this.#characters += line.text.length;
    while (this.#lines.length > linesMax || this.#characters > charactersMax) {
      this.#characters -= this.#lines.shift()?.text.length ?? 0;
      this.#hasLostLines = true;
    }
  }
}
