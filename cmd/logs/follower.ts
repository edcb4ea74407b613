import type { WholeLines } from '../../api/logs/whole-lines.ts';
import { progress } from '../../client/progress.ts';
import { poolSize } from '../../client/tunnel.ts';
import type { Lines, TaskLine } from '../../domain/monitoring/logs/merge.ts';
import {
  linesDeletedText,
  linesInDoubtText,
  nodeAwayText,
} from '../../domain/monitoring/logs/notices.ts';
import { SeenLines } from '../../domain/monitoring/logs/seen.ts';
import { setNewest } from '../../domain/common/maps.ts';
import { filtered, withoutEvidence } from '../../domain/model/docker-api.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { Queue, Rounds } from '../../lib/async.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { linesOf } from '../../lib/lines.ts';
import { type Catalog, hasEnded, hasLog, type LogTask } from './catalog.ts';
import { type Format, labelOf, print } from './output.ts';
import { chunksOf, type LogSource } from './source.ts';

/**
 * The `tail` of the first streams, in the engine's log entries ("pieces"; a long line has several). Starting that far back covers the
 * lines that are written before a node has opened its log.
 */
const overlapPieces = 200;
/** The shortest and the longest time between refreshes, ms. A running task becomes unhealthy without an event. */
const refreshMs = { least: 250, most: 10_000 } as const;
/** How many deleted tasks are remembered, to label their lines that are still in transit. */
const deletedTasksMax = 1_000;

/** An open log stream. `log` is undefined if the service or task was removed. Aborting `closing` ends the stream on purpose. */
interface Stream {
  readonly log: WholeLines | undefined;
  readonly closing: AbortController;
}

/**
 * Implements `natswarm logs --follow`: prints lines as they arrive. It opens one stream per service, because the daemon limits the number
 * of streams, and a service's stream includes new tasks. A service without active tasks, such as a completed job, needs no stream.
 *
 * A task is "active" until it reaches a terminal state, when it has "ended". It is "finished" once its log has also been read to the end.
 * The `Catalog` lists the services and tasks that the user has selected, and a "refresh" reads that list again.
 */
export class Follower {
  /** The lines that were already read. It removes duplicates, because every stream overlaps what was read before. */
  readonly seen = new SeenLines();
  readonly #source: LogSource;
  readonly #catalog: Catalog;
  readonly #end = Promise.withResolvers<void>();
  readonly #stopping = new AbortController();
  /** Reads the services and tasks again on request, one refresh at a time. */
  readonly #refreshes: Rounds<void>;
  readonly #reads = new Queue(poolSize);
  /** The open streams by service ID. */
  readonly #streams = new Map<string, Stream>();
  /** The IDs of the services that `#followService` runs for. */
  readonly #followed = new Set<string>();
  /** The IDs of the tasks that have ended and were read to their end. */
  #finished = new Set<string>();
  /** The IDs of the tasks whose failed health check was shown. */
  #healthCheckShown = new Set<string>();
  /** The recently deleted tasks by ID. */
  readonly #deleted = new Map<string, LogTask>();
  /** The IDs of the nodes that were reported as unreachable, and have sent nothing since. */
  readonly #unreachableNodes = new Set<string>();
  #format: Format = () => '';

  constructor(source: LogSource, catalog: Catalog) {
    this.#source = source;
    this.#catalog = catalog;
    this.#refreshes = new Rounds(
      () => this.#refresh(),
      () => pause(systemClock, refreshMs.least, this.#stopping.signal),
    );
  }

  /** Opens the streams. Call it before reading the past lines, so that no line falls between the two. */
  async open(): Promise<void> {
    const live = this.#catalog.services.filter(({ ID }) => this.#hasActiveTasks(ID));
    await Promise.all(live.map(({ ID }) => this.#reads.run(() => this.#open(ID, overlapPieces))));
    // a task that has started meanwhile has past lines too
    await this.#catalog.refresh();
  }

  /** Prints new lines until the period is over or no selected service or task can write more. A stack can always get new services. */
  async run(format: Format): Promise<void> {
    const { client, period, unavailable } = this.#source;
    const { signal } = this.#stopping;
    this.#format = format;
    for (const task of this.#catalog.tasks.values()) {
      const isRead = hasEnded(task) && !unavailable.has(task.NodeID);
      if (isRead || this.#source.stoppedBeforePeriod(task)) this.#finished.add(task.ID);
      if (task.Status.Reason === 'unhealthy') this.#healthCheckShown.add(task.ID);
    }
    this.#followServices();
    const events = filtered('/events', { scope: ['swarm'], type: ['task', 'service'] });
    this.#spawn(client.stream(events, signal).then((response) => this.#watch(response)));
    this.#spawn(this.#refreshUntil(period.until));
    await this.#end.promise.finally(() => this.#stopping.abort());
  }

  #spawn(work: Promise<unknown>): void {
    work.catch(this.#end.reject);
  }

  /** Refreshes the catalog after each task or service event, except those of services that are not selected. */
  async #watch(events: AsyncIterable<Buffer>): Promise<void> {
    this.#spawn(this.#refreshes.next());
    for await (const line of linesOf(chunksOf(events))) {
      const { Actor } = JSON.parse(line) as { Actor: { Attributes: Record<string, string> } };
      if (!this.#catalog.otherServices.has(Actor.Attributes['service'] ?? ''))
        this.#spawn(this.#refreshes.next());
    }
    throw new Error('the connection to the daemon was lost');
  }

  /** Refreshes the catalog periodically, and ends the command at the time of `--until`. */
  async #refreshUntil(until: number): Promise<void> {
    const { signal } = this.#stopping;
    // Wait an extra second, because the period's last lines may not be complete yet.
    const leftMs = (): number => until + 1_000 - Date.now();
    while (!signal.aborted && leftMs() > 0) {
      await pause(systemClock, Math.min(leftMs(), refreshMs.most), signal);
      if (!signal.aborted) this.#spawn(this.#refreshes.next());
    }
    this.#end.resolve();
  }

  /**
   * Reads the catalog again, and acts on the changes: remembers deleted tasks, closes the streams of services whose tasks have all ended,
   * prints the output of newly failed health checks, and follows the services that have new tasks.
   */
  async #refresh(): Promise<void> {
    const previousTasks = this.#catalog.tasks;
    await this.#catalog.refresh(Number.POSITIVE_INFINITY);
    const { tasks, services } = this.#catalog;
    for (const [id, task] of previousTasks)
      if (!tasks.has(id)) setNewest(this.#deleted, id, task, deletedTasksMax);
    this.seen.keep({ has: (id) => tasks.has(id) || this.#deleted.has(id) });
    this.#finished = this.#finished.intersection(tasks);
    this.#healthCheckShown = this.#healthCheckShown.intersection(tasks);
    // Deleted tasks cannot be read again, so the stream of a service that is removed or scaled to zero is left to deliver their last lines.
    for (const { ID } of services) {
      // "Evidence" is the failed tasks that the swarm keeps only for their logs.
      const isScaledDown =
        withoutEvidence(this.#catalog.tasksOf(ID)).length === 0 && !this.#selectsOnlyTasks;
      if (!this.#hasActiveTasks(ID) && !isScaledDown) this.#streams.get(ID)?.closing.abort();
    }
    for (const task of tasks.values()) {
      if (task.Status.Reason !== 'unhealthy' || this.#healthCheckShown.has(task.ID)) continue;
      this.#healthCheckShown.add(task.ID);
      this.#spawn(this.#reads.run(async () => this.#print(await this.#source.healthLines(task))));
    }
    this.#followServices();
  }

  /** Reports whether only individual tasks are selected. */
  get #selectsOnlyTasks(): boolean {
    return this.#catalog.targets.every(({ task }) => task !== undefined);
  }

  #hasActiveTasks(serviceId: string): boolean {
    return !this.#catalog.tasksOf(serviceId).every(hasEnded);
  }

  #unfinished(serviceId: string): readonly LogTask[] {
    return this.#catalog.tasksOf(serviceId).filter(({ ID }) => !this.#finished.has(ID));
  }

  /** Starts to follow each service that has unread tasks. Ends the command if none is followed, and the selection cannot get new tasks. */
  #followServices(): void {
    const { services, targets, tasks } = this.#catalog;
    const unfinished = tasks.values().filter(({ ID }) => !this.#finished.has(ID));
    for (const { ServiceID: id } of unfinished) {
      if (this.#followed.has(id)) continue;
      this.#followed.add(id);
      this.#spawn(this.#followService(id));
    }
    const mayGetTasks = targets.some(
      ({ stack, service, task }) =>
        stack !== undefined ||
        (task === undefined && services.some(({ Spec }) => Spec.Name === service)),
    );
    if (this.#followed.size === 0 && !mayGetTasks) this.#end.resolve();
  }

  /** Prints a service's stream while the service has active tasks, reopening it if it ends. Then it finishes the ended tasks' logs. */
  async #followService(id: string): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && this.#hasActiveTasks(id)) {
      const { log, closing } = this.#streams.get(id) ?? (await this.#open(id));
      await this.#relay(log).catch((error: unknown) => {
        if (!closing.signal.aborted) throw error;
      });
      this.#streams.delete(id);
      if (!closing.signal.aborted) await this.#refreshes.next();
    }
    // Read each finished task's log once more: the closed stream may have missed its last lines, or a short task entirely.
    for (const task of this.#unfinished(id).filter(hasEnded)) {
      if (hasLog(task)) await this.#reads.run(() => this.#finish(task));
      this.#finished.add(task.ID);
    }
    this.#followed.delete(id);
    this.#followServices();
  }

  /** Opens a service's stream. If the user has selected just one of its tasks by ID, only that task's log is streamed. */
  async #open(serviceId: string, tail = Number.POSITIVE_INFINITY): Promise<Stream> {
    const closing = new AbortController();
    const [only, ...others] = this.#catalog.tasksOf(serviceId);
    const isOneTask = others.length === 0 && this.#selectsOnlyTasks;
    const of = (isOneTask && only) || serviceId;
    const log = await this.#source.open({ of, tail, follow: true, signal: closing.signal });
    this.#streams.set(serviceId, { log, closing });
    return { log, closing };
  }

  /** Reads an ended task's whole log, and prints the lines that were not printed before. */
  async #finish(task: LogTask): Promise<void> {
    const { signal } = this.#stopping;
    const log = await this.#source.open({ of: task, tail: Number.POSITIVE_INFINITY, signal });
    await this.#relay(log && this.#checkingOverlap(log, task));
    if (log?.failure !== undefined) this.#source.noteFailure(task, log.failure);
  }

  /** Passes on a task's whole log. If the log begins after the last line seen before, it warns that log rotation has deleted lines. */
  async *#checkingOverlap(log: WholeLines, task: LogTask): AsyncGenerator<readonly TaskLine[]> {
    let last = this.seen.lastTimeOf(task.ID);
    for await (const lines of log) {
      if (last !== undefined && (lines[0]?.time ?? '') > last) warnOfRotation(task);
      last = undefined;
      yield lines;
    }
  }

  /** Prints a log's new lines. A line of an unknown task causes a refresh, because its label needs the task. */
  async #relay(log: Lines | undefined): Promise<void> {
    const isNew = this.seen.filter();
    /** Tasks that were deleted before they could be listed. */
    const ignored = new Map<string, true>();
    const isUnknown = ({ task }: TaskLine): boolean =>
      !this.#taskOf(task) && !this.#catalog.otherTasks.has(task) && !ignored.has(task);
    for await (const lines of log ?? []) {
      if (lines.some(isUnknown)) await this.#refreshes.next();
      for (const { task } of lines.filter(isUnknown))
        setNewest(ignored, task, true, deletedTasksMax);
      await this.#print(lines.filter((line) => this.#isContainerLine(line) && isNew(line)));
    }
  }

  #taskOf(id: string): LogTask | undefined {
    return this.#catalog.tasks.get(id) ?? this.#deleted.get(id);
  }

  /**
   * Reports whether a selected task wrote the line. The daemon also inserts notices into a stream, about deleted lines or an unreachable
   * node. For such a notice, this prints a warning and returns false. It updates `#unreachableNodes`, to warn only once per outage.
   */
  #isContainerLine({ task: id, text }: TaskLine): boolean {
    const task = this.#taskOf(id);
    if (task === undefined) return false;
    if (text === linesDeletedText || text === linesInDoubtText) {
      warnOfRotation(task, text === linesDeletedText ? 'has' : 'may have');
      return false;
    }
    const { NodeID, host } = task;
    if (text !== nodeAwayText(NodeID)) {
      this.#unreachableNodes.delete(NodeID);
      return true;
    }
    if (!this.#unreachableNodes.has(NodeID)) progress(printableLine(nodeAwayText(host)));
    this.#unreachableNodes.add(NodeID);
    return false;
  }

  async #print(lines: readonly TaskLine[]): Promise<void> {
    const texts = lines.filter(this.#source.isInPeriod).map((line) => {
      const task = this.#taskOf(line.task);
      return task === undefined ? '' : this.#format(line, task);
    });
    await print(texts.join(''));
  }
}

const warnOfRotation = (task: LogTask, verb: 'has' | 'may have' = 'has'): boolean =>
  progress(`Warning: log rotation ${verb} deleted lines of ${labelOf(task)} before they were read`);
