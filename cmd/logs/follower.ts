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
 *
 * An instance is used once:
 * 1. `open` opens the streams. The caller then prints the past lines, and records them in `seen`.
 * 2. `run` starts the loops that work concurrently: `#followService` prints the stream of one service, `#refreshOnEvents` refreshes when
 *    the swarm changes, and `#refreshUntil` refreshes periodically. Each refresh starts and closes streams as needed.
 * 3. `#end` settles when nothing more can arrive, or when a loop fails. `#stopping` then ends the loops.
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
  /** Limits how many requests for logs run at once. */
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
    this.#spawn(client.stream(events, signal).then((response) => this.#refreshOnEvents(response)));
    this.#spawn(this.#refreshUntil(period.until));
    await this.#end.promise.finally(() => this.#stopping.abort());
  }

  /** Lets work continue in the background. Its failure ends the command. */
  #spawn(work: Promise<unknown>): void {
    work.catch(this.#end.reject);
  }

  /** Refreshes the catalog after each task or service event, except those of services that are not selected. */
  async #refreshOnEvents(events: AsyncIterable<Buffer>): Promise<void> {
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
    this.#noteDeletedTasks(previousTasks);
    this.#closeIdleStreams();
    this.#printNewHealthFailures();
    this.#followServices();
  }

  /** Moves the tasks that the catalog no longer lists to `#deleted`, and drops the state that is no longer needed for them. */
  #noteDeletedTasks(previousTasks: ReadonlyMap<string, LogTask>): void {
    const { tasks } = this.#catalog;
    for (const [id, task] of previousTasks)
      if (!tasks.has(id)) setNewest(this.#deleted, id, task, deletedTasksMax);
    this.seen.keep({ has: (id) => tasks.has(id) || this.#deleted.has(id) });
    this.#finished = this.#finished.intersection(tasks);
    this.#healthCheckShown = this.#healthCheckShown.intersection(tasks);
  }

  /**
   * Closes the streams of the services whose tasks have all ended. The stream of a service that is removed or scaled to zero stays open
   * to deliver the last lines of its tasks, because deleted tasks cannot be read again.
   */
  #closeIdleStreams(): void {
    for (const { ID } of this.#catalog.services) {
      // "Evidence" is the failed tasks that the swarm keeps only for their logs.
      const hasNoTasks = withoutEvidence(this.#catalog.tasksOf(ID)).length === 0;
      const isScaledDown = hasNoTasks && !this.#selectsOnlyTasks;
      if (!this.#hasActiveTasks(ID) && !isScaledDown) this.#streams.get(ID)?.closing.abort();
    }
  }

  /** Prints the output of each unhealthy task's health check, once per task. */
  #printNewHealthFailures(): void {
    for (const task of this.#catalog.tasks.values()) {
      if (task.Status.Reason !== 'unhealthy' || this.#healthCheckShown.has(task.ID)) continue;
      this.#healthCheckShown.add(task.ID);
      this.#spawn(this.#reads.run(async () => this.#print(await this.#source.healthLines(task))));
    }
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
    const { tasks } = this.#catalog;
    const unfinished = tasks.values().filter(({ ID }) => !this.#finished.has(ID));
    for (const { ServiceID: id } of unfinished) {
      if (this.#followed.has(id)) continue;
      this.#followed.add(id);
      this.#spawn(this.#followService(id));
    }
    if (this.#followed.size === 0 && !this.#mayGetNewTasks()) this.#end.resolve();
  }

  /** Reports whether the selection can get new tasks: it has a stack, or a service that still exists. */
  #mayGetNewTasks(): boolean {
    const { services, targets } = this.#catalog;
    return targets.some(({ stack, service, task }) => {
      if (stack !== undefined) return true;
      return task === undefined && services.some(({ Spec }) => Spec.Name === service);
    });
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
    const [firstTask, ...otherTasks] = this.#catalog.tasksOf(serviceId);
    const isOneTask = firstTask !== undefined && otherTasks.length === 0 && this.#selectsOnlyTasks;
    const taskOrService = isOneTask ? firstTask : serviceId;
    const log = await this.#source.open({
      of: taskOrService,
      tail,
      follow: true,
      signal: closing.signal,
    });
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
    let lastSeenTime = this.seen.lastTimeOf(task.ID);
    for await (const lines of log) {
      if (lastSeenTime !== undefined && (lines[0]?.time ?? '') > lastSeenTime) warnOfRotation(task);
      // Only the first batch is compared.
      lastSeenTime = undefined;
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
      const newLines: TaskLine[] = [];
      for (const line of lines) {
        const task = this.#taskOf(line.task);
        if (task === undefined) continue;
        if (isNotice(line, task)) {
          this.#showNotice(line, task);
          continue;
        }
        // The task's node is sending lines, so its next outage is reported again.
        this.#unreachableNodes.delete(task.NodeID);
        if (isNew(line)) newLines.push(line);
      }
      await this.#print(newLines);
    }
  }

  #taskOf(id: string): LogTask | undefined {
    return this.#catalog.tasks.get(id) ?? this.#deleted.get(id);
  }

  /** Prints one of the daemon's notices as a warning. An unreachable node is reported only once per outage. */
  #showNotice({ text }: TaskLine, task: LogTask): void {
    if (text === linesDeletedText) warnOfRotation(task, 'has');
    else if (text === linesInDoubtText) warnOfRotation(task, 'may have');
    else if (!this.#unreachableNodes.has(task.NodeID)) {
      progress(printableLine(nodeAwayText(task.host)));
      this.#unreachableNodes.add(task.NodeID);
    }
  }

  async #print(lines: readonly TaskLine[]): Promise<void> {
    const texts = lines.filter(this.#source.isInPeriod).map((line) => {
      const task = this.#taskOf(line.task);
      return task === undefined ? '' : this.#format(line, task);
    });
    await print(texts.join(''));
  }
}

/** Reports whether the daemon, not the task, wrote the line: a notice about deleted lines, or about an unreachable node. */
const isNotice = ({ text }: TaskLine, { NodeID }: LogTask): boolean =>
  text === linesDeletedText || text === linesInDoubtText || text === nodeAwayText(NodeID);

const warnOfRotation = (task: LogTask, verb: 'has' | 'may have' = 'has'): boolean =>
  progress(`Warning: log rotation ${verb} deleted lines of ${labelOf(task)} before they were read`);
