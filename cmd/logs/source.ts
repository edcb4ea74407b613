import { parserFor } from '../../api/logs/pieces.ts';
import { WholeLines } from '../../api/logs/whole-lines.ts';
import type { Client } from '../../client/client.ts';
import { progress } from '../../client/progress.ts';
import { retry } from '../../client/wait.ts';
import { failedCheckOf } from '../../compose/submit/health-output.ts';
import { limits } from '../../domain/common/limits.ts';
import { lineTime, lineTimeAt, type TaskLine } from '../../domain/monitoring/logs/merge.ts';
import { nodeUnavailableText } from '../../domain/monitoring/logs/notices.ts';
import { skewMs } from '../../domain/monitoring/logs/stopped.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { systemClock } from '../../lib/clock.ts';
import { HttpError, ifNotFound } from '../../lib/http-error.ts';
import { endOf, type LogTask } from './catalog.ts';
import { labelOf } from './output.ts';

/** How long a request waits for a leader, or for one of the daemon's limited streams, ms. */
const openMs = 10_000;
const isBusy = (error: unknown): boolean => error instanceof HttpError && error.status === 429;

export interface LogRequest {
  /** A task, or a service's ID. */
  readonly of: LogTask | string;
  /** How many pieces to read from the end of each task's log. The engine splits long lines into several pieces. */
  readonly tail: number;
  readonly follow?: boolean;
  /** Leaves out lines that are incomplete at the end of the log, because a later stream has them whole. */
  readonly dropsUnfinished?: boolean;
  readonly signal: AbortSignal;
}

/** Reads the logs of one period from a daemon, and reports the logs that are incomplete. */
export class LogSource {
  readonly client: Client;
  /** The requested period in epoch ms. `until` is infinite if the period has no end. */
  readonly period: { readonly since: number; readonly until: number };
  /** The IDs of the nodes that have not responded. */
  readonly unavailable = new Set<string>();
  readonly #since: string;
  readonly #until: string | undefined;
  readonly #reported = new Set<string>();

  constructor(client: Client, since: Date | undefined, until: Date | undefined) {
    // The engine's timestamp format cannot express times outside this range.
    const clamped = (ms: number): number => Math.min(Math.max(0, ms), Date.UTC(2200));
    this.client = client;
    this.period = {
      since: clamped(since?.getTime() ?? 0),
      until: until ? clamped(until.getTime()) : Number.POSITIVE_INFINITY,
    };
    this.#since = lineTimeAt(this.period.since);
    this.#until = until && lineTimeAt(this.period.until);
  }

  /** True unless `report` has printed a reason for missing lines. */
  get isComplete(): boolean {
    return this.#reported.size === 0;
  }

  readonly isInPeriod = ({ time }: TaskLine): boolean =>
    time >= this.#since && (this.#until === undefined || time < this.#until);

  /** Reports whether the task stopped so long before the period that its log need not be opened. */
  stoppedBeforePeriod(task: LogTask): boolean {
    return endOf(task) < this.period.since - skewMs;
  }

  /** Opens a log. Resolves with undefined if the task or service was removed. The caller must abort the signal if it stops reading. */
  async open(request: LogRequest): Promise<WholeLines | undefined> {
    const { of, tail, follow = false, dropsUnfinished, signal } = request;
    const task = typeof of === 'string' ? undefined : of;
    const query = new URLSearchParams({
      stdout: '1',
      stderr: '1',
      timestamps: '1',
      details: String(task === undefined || hasTerminal(task)),
      follow: String(follow),
      tail: tail > limits.logTailLinesMax ? 'all' : String(tail),
      since: this.period.since > 0 ? (this.period.since / 1_000).toFixed(3) : '',
    });
    const path = `${typeof of === 'string' ? `/services/${of}` : `/tasks/${of.ID}`}/logs?${query.toString()}`;
    const retryOptions = { limitMs: openMs, isRetryable: isBusy };
    const response = await retry(() => this.client.stream(path, signal), retryOptions).catch(
      ifNotFound,
    );
    if (response === undefined) return undefined;
    const clock = follow ? systemClock : undefined;
    return new WholeLines(chunksOf(response), parserFor(response, task?.ID), {
      clock,
      dropsUnfinished,
    });
  }

  /** Returns the output of the task's failed health check as lines, at the time of the check. */
  async healthLines(task: LogTask): Promise<readonly TaskLine[]> {
    if (this.unavailable.has(task.NodeID)) return [];
    const check = await failedCheckOf(this.client.host, task.service, task);
    if (check === undefined) return [];
    const time = lineTime(check.End ?? task.Status.Timestamp ?? '');
    // the engine reports -1 for a check that timed out or could not start
    const title = `health check failed${check.ExitCode < 0 ? '' : ` with exit code ${check.ExitCode}`}`;
    const texts = check.Output.split(/[\r\n]+/).filter(Boolean);
    return (texts.length === 0 ? [title] : texts.map((text) => `${title}: ${text}`))
      .map((text): TaskLine => ({ task: task.ID, time, stream: 'healthcheck', text }))
      .filter(this.isInPeriod);
  }

  /**
   * Handles the daemon's reason for an incomplete log. If the task's node did not respond, the node is added to `unavailable`.
   * The reason is printed, once, only if `isInPeriod` says that the task may have lines in the requested period.
   */
  noteFailure(task: LogTask, reason: string, isInPeriod = true): void {
    const isNodeUnavailable = reason === nodeUnavailableText(task.NodeID);
    if (isNodeUnavailable) this.unavailable.add(task.NodeID);
    if (!isInPeriod) return;
    this.report(
      isNodeUnavailable
        ? `${nodeUnavailableText(task.host)}: the logs of its tasks are missing or incomplete`
        : `the log of ${labelOf(task)} is incomplete: ${reason}`,
    );
  }

  /** Prints why lines are missing, and makes the command fail in the end. */
  report(text: string): void {
    if (!this.#reported.has(text)) progress(`natswarm: ${printableLine(text)}`);
    this.#reported.add(text);
  }
}

const hasTerminal = ({ Spec }: LogTask): boolean =>
  (Spec as { ContainerSpec?: { TTY?: boolean } } | undefined)?.ContainerSpec?.TTY === true;

/** Yields the chunks of a streamed response, and throws a clear error if it is cut off. */
export async function* chunksOf(response: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* response;
  } catch (error) {
    throw new Error('the connection to the daemon was lost', { cause: error });
  }
}
