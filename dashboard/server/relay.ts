import { type Place, RecentLines } from '../../api/watch/recent-lines.ts';
import type { ProblemRow } from '../../api/watch/rows.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';
import { fromWhole, type State, toWhole, withChanges } from '../model/state.ts';
import type { Connection } from '../model/verdict.ts';
import type { Changes, Line, Status, Whole } from '../model/protocol.ts';
import type { DaemonApi } from './ports.ts';

export interface RelayPorts {
  readonly daemon: Pick<DaemonApi, 'watch' | 'explain'>;
  /** If it is false, texts that may quote errors of tasks are left out. */
  readonly hasLogs: boolean;
  readonly log: Report;
}

/** A browser tab that has the dashboard open. */
export interface Page {
  readonly write: (lines: string) => void;
}

/** Pauses between attempts, ms; the last one is repeated. */
const pausesMs = [1_000, 2_000, 5_000] as const;
/** How long the stream continues without pages, ms: a page that is reloaded returns at once. */
const lingerMs = 10_000;

/**
 * Forwards the daemon's stream of the swarm's state to any number of pages, and keeps a copy of the state for pages that open later.
 *
 * The first page starts the stream. If the stream fails, the pages receive a `Status` line, and the relay reconnects. `lingerMs` after
 * the last page has closed, the stream stops, and the copy is dropped.
 */
export class Relay {
  readonly #ports: RelayPorts;
  readonly #pages = new Set<Page>();
  #state: State | undefined;
  /** When the last line arrived, ms by the monotonic clock. */
  #receivedAt = 0;
  /** The latest change lines, from which a page that reconnects catches up. */
  #recent: RecentLines | undefined;
  /** Set while there is no connection. */
  #status: Status | undefined;
  /** Ends the stream. It is set while the stream runs. */
  #scope: AbortController | undefined;
  /** The timer that stops the stream after the last page has closed. */
  #linger: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(ports: RelayPorts) {
    this.#ports = ports;
  }

  /** The swarm's state, or undefined until the daemon has sent it. */
  get state(): State | undefined {
    return this.#state;
  }
  get connection(): Connection {
    return this.#status ? { kind: 'status', status: this.#status } : { kind: 'live' };
  }

  /**
   * Sends the page the whole state, or the changes after `from` if they are known, and then all further changes. Returns an unsubscribe
   * function.
   */
  open(page: Page, from?: Place): () => void {
    clearTimeout(this.#linger);
    const catchUp = this.#catchUpLines(from);
    if (catchUp !== '') page.write(catchUp);
    this.#pages.add(page);
    if (this.#scope === undefined) {
      this.#scope = new AbortController();
      background(this.#run(this.#scope.signal), this.#ports.log, 'watch_failed');
    }
    return () => {
      this.#pages.delete(page);
      if (this.#pages.size === 0 && !this.#isClosed)
        this.#linger = setTimeout(() => this.#stop(), lingerMs);
    };
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#linger);
    this.#stop();
  }

  /** Returns a page's first lines: the state or the changes that it has missed, their age, and the status if there is no connection. */
  #catchUpLines(from: Place | undefined): string {
    const missed = from && this.#recent?.after(from);
    const state = missed ?? (this.#state ? lineOf(toWhole(this.#state)) : '');
    // The page adds this to its clock, and the daemon accepts only whole milliseconds.
    const ms = Math.round(performance.now() - this.#receivedAt);
    const age = this.#state ? lineOf({ kind: 'age', ms }) : '';
    const status = this.#status ? lineOf(this.#status) : '';
    return state + age + status;
  }

  #stop(): void {
    this.#scope?.abort();
    this.#scope = undefined;
    this.#state = undefined;
    this.#recent = undefined;
    this.#status = undefined;
  }

  async #run(scope: AbortSignal): Promise<void> {
    const { daemon } = this.#ports;
    for (let tries = 0; !scope.aborted; tries++) {
      try {
        for await (const line of daemon.watch(this.#state, scope)) {
          tries = 0;
          this.#applyAndForward(line);
        }
        throw new Error('the daemon closed the connection');
      } catch (error) {
        const why = await daemon.explain(error);
        if (scope.aborted) return;
        this.#status = { kind: 'status', at: Date.now(), ...why };
        this.#send(lineOf(this.#status));
      }
      await pause(systemClock, pausesMs[Math.min(tries, pausesMs.length - 1)] ?? 0, scope);
    }
  }

  /** Applies one line from the daemon, a full snapshot (`whole`) or changes, to the state, and forwards it to all pages. */
  #applyAndForward(received: string): void {
    const parsed = JSON.parse(received) as Whole | Changes;
    const line = this.#ports.hasLogs ? parsed : withoutErrors(parsed);
    const text = line === parsed ? `${received}\n` : lineOf(line);
    this.#status = undefined;
    this.#receivedAt = performance.now();
    if (line.kind === 'whole') {
      this.#state = fromWhole(line);
      this.#recent = new RecentLines(line);
    } else {
      this.#state = this.#state && withChanges(this.#state, line);
      this.#recent?.add(line.index, text);
    }
    this.#send(text);
  }

  #send(lines: string): void {
    for (const page of this.#pages) page.write(lines);
  }
}

const lineOf = (line: Line): string => `${JSON.stringify(line)}\n`;

/** Blanks the reason of a service's or release's problem, because it may quote a task's error. */
function withoutError(row: ProblemRow): ProblemRow {
  const mayQuoteTask = row.services !== undefined || row.kind === 'release-failed';
  return mayQuoteTask ? { ...row, why: '' } : row;
}

/** Blanks such reasons in a line's problems (`troubles`) and notices. */
function withoutErrors<T extends Whole | Changes>(line: T): T {
  if (line.troubles === undefined) return line;
  return {
    ...line,
    troubles: line.troubles.map(withoutError),
    ...(line.notices && { notices: line.notices.map(withoutError) }),
  };
}
