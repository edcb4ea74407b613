import { packedBytes } from '../../bus/codec.ts';
import type { StatusReport } from '../../bus/protocol.ts';
import { reportPaceOf } from '../../domain/orchestration/sessions/heartbeat.ts';
import { limits } from '../../domain/common/limits.ts';
import type { TaskStatus } from '../../domain/model/objects.ts';
import { taskStateRank } from '../../domain/common/task-state.ts';
import { background } from '../../lib/report.ts';
import type { StatusReporter, UplinkPorts } from './ports/agent.ts';
import { shortErrorText } from './task-status.ts';
import { sendToLeader, retryPauseMs } from './uplink.ts';

type BatchEntry = readonly [taskId: string, status: TaskStatus];
type Batch = readonly BatchEntry[];

/** Time for the leader's commit before the report is repeated, ms. */
const ackLimitMs = 5_000;

/**
 * Reports the newest status of each task until the leader acknowledges it. It outlives sessions. A status goes through these steps:
 * 1. It is pending, and a short timer runs so that the statuses of other tasks can join its batch.
 * 2. When the timer fires, a report is "due". It is sent as soon as there is a session and no other request is under way.
 * 3. An acknowledgement removes the status. After a failure it stays pending, and is sent again after a pause.
 */
export class Reporter implements StatusReporter {
  readonly #ports: UplinkPorts;
  /** The newest unacknowledged status of each task: bounded by the node's tasks. */
  readonly #pending = new Map<string, TaskStatus>();
  /** The timers that repeat notes, by task. */
  readonly #noteTimers = new Map<string, number>();
  #hasSession = false;
  /** Whether a pending status should be sent now. */
  #isDue = false;
  /** Whether a request or a pause is active. */
  #isBusy = false;
  /** The timer of the pause after a failure. */
  #retryTimer: number | undefined;
  /** The timer during which statuses are collected, so that they are sent together. */
  #batchTimer: { readonly timer: number; readonly until: number } | undefined;
  #pace = reportPaceOf(0);
  #closed = false;
  #failures = 0;

  constructor(ports: UplinkPorts) {
    this.#ports = ports;
  }

  /** Number of tasks with unacknowledged statuses. */
  get pending(): number {
    return this.#pending.size;
  }

  /** Queues a task's status for the leader. It replaces the task's unacknowledged status, and cancels the repeat of a note. */
  report(taskId: string, status: TaskStatus): void {
    if (this.#closed) return;
    this.#ports.clock.clearTimeout(this.#noteTimers.get(taskId));
    this.#noteTimers.delete(taskId);
    this.#pending.set(taskId, status);
    // States before `running` only show progress, so they have their own batching delay. Both delays grow in large clusters.
    const isIntermediateState = taskStateRank[status.state] < taskStateRank.running;
    this.#scheduleSend(isIntermediateState ? this.#pace.stepMs : this.#pace.resultMs);
  }

  /**
   * Reports a "note": a status that shows what a task waits for. The leader drops a note that follows another status too closely. So the
   * note is sent again after a delay, unless the task has a newer status by then.
   */
  note(taskId: string, status: TaskStatus): void {
    if (this.#closed) return;
    this.report(taskId, status);
    const afterMs = this.#pace.stepMs + 5 * limits.progressEveryMsMin;
    this.#noteTimers.set(
      taskId,
      this.#ports.clock.setTimeout(() => this.report(taskId, status), afterMs),
    );
  }

  /** Schedules a report in `ms`, unless an earlier one is scheduled. */
  #scheduleSend(ms: number): void {
    if (ms === 0) return this.#markDue();
    const { clock } = this.#ports;
    const until = clock.now() + ms;
    if (this.#batchTimer !== undefined && this.#batchTimer.until <= until) return;
    clock.clearTimeout(this.#batchTimer?.timer);
    this.#batchTimer = { timer: clock.setTimeout(() => this.#markDue(), ms), until };
  }

  /** Records that a session has opened or closed. A new session ends the retry pause, because its leader accepts reports. */
  setSession(isOpen: boolean, heartbeatMs = 0): void {
    if (this.#closed) return;
    this.#hasSession = isOpen;
    if (!isOpen) return;
    this.#pace = reportPaceOf(heartbeatMs);
    this.#failures = 0;
    if (this.#retryTimer !== undefined) this.#endPause();
    this.#markDue();
  }

  close(): void {
    this.#closed = true;
    this.#hasSession = false;
    for (const timer of this.#noteTimers.values()) this.#ports.clock.clearTimeout(timer);
    this.#ports.clock.clearTimeout(this.#retryTimer);
    this.#ports.clock.clearTimeout(this.#batchTimer?.timer);
  }

  #endPause(): void {
    this.#ports.clock.clearTimeout(this.#retryTimer);
    this.#retryTimer = undefined;
    this.#isBusy = false;
  }

  #markDue(): void {
    this.#ports.clock.clearTimeout(this.#batchTimer?.timer);
    this.#batchTimer = undefined;
    this.#isDue = true;
    this.#sendIfDue();
  }

  #sendIfDue(): void {
    const canSend = this.#hasSession && !this.#isBusy;
    const hasWork = this.#isDue && this.#pending.size > 0;
    if (!canSend || !hasWork) return;
    this.#isBusy = true;
    // Waits for the end of this turn, so that all statuses of one message or timer form one report.
    const sent = Promise.resolve()
      .then(() => this.#send())
      .catch((error: unknown) => {
        this.#isBusy = false; // the next status tries again
        throw error;
      });
    background(sent, this.#ports.log, 'status_not_sent');
  }

  async #send(): Promise<void> {
    const batch = this.#nextBatch();
    this.#isDue = batch.length < this.#pending.size;
    if (await this.#sendBatch(batch)) this.#onAcknowledged(batch);
    else this.#retryLater();
  }

  #onAcknowledged(batch: Batch): void {
    this.#failures = 0;
    // A task that has got a newer status during the request stays pending.
    for (const [taskId, status] of batch)
      if (this.#pending.get(taskId) === status) this.#pending.delete(taskId);
    this.#isBusy = false;
    this.#sendIfDue();
  }

  #retryLater(): void {
    this.#failures++;
    this.#isDue = true;
    if (this.#closed) return;
    this.#retryTimer = this.#ports.clock.setTimeout(
      () => {
        this.#endPause();
        this.#sendIfDue();
      },
      retryPauseMs(this.#failures, this.#ports.random()),
    );
  }

  /** Returns the oldest pending statuses that fit into one message. */
  #nextBatch(): Batch {
    const batch: BatchEntry[] = [];
    let bytes = 0;
    for (const entry of this.#pending) {
      bytes += packedBytes(entry);
      const full =
        batch.length >= limits.statusReportTasksMax || bytes > limits.statusReportBytesMax;
      if (full && batch.length > 0) break;
      batch.push(entry);
    }
    return batch;
  }

  /** Sends a batch to the leader, and returns whether it was acknowledged. */
  async #sendBatch(batch: Batch): Promise<boolean> {
    const report: StatusReport = {
      updates: batch.map(([taskId, status]) => ({ taskId, status })),
    };
    const result = await sendToLeader(this.#ports, 'status', report, ackLimitMs);
    if (result.ok) return true;
    const fields = { tasks: batch.length, error: shortErrorText(result.error) };
    this.#ports.log('status_not_taken', fields);
    return false;
  }
}
