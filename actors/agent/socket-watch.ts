import { relayReplyFrom, socketsReplyFrom } from '../../bus/proxy-bodies.ts';
import { subjects } from '../../bus/subjects.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { PortResponse, ProbeResult, TaskSockets } from '../../domain/model/sockets.ts';
import { hasSettled } from '../../domain/proxy/listeners.ts';
import type { SocketsVerdict } from '../../domain/proxy/socket-reports.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { ChangeSignal, pollMs } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { untilDone } from '../../lib/scopes.ts';
import { Supervisor } from '../../supervisors/supervisor.ts';
import type { UplinkPorts } from './ports/agent.ts';
import { abortedError } from './ports/executor.ts';
import type { RoutedTask } from './ports/proxy.ts';
import { probeMachine } from './probe.machine.ts';
import { shortErrorText } from './task-status.ts';

/** Pauses between two checks. They grow while nothing changes. */
const paces = {
  starting: { firstMs: 200, maxMs: 5_000 },
  ready: { firstMs: 2_000, maxMs: 300_000 },
} as const;
const requestTimeoutMs = 5_000;
/** An unchanged report is repeated after this time, because the labels may have changed, ms. */
const repeatMs = 5_000;
/** The verdict that is assumed if the leader rejects a report as invalid or does not know the task, so that nothing waits for it. */
const fallbackVerdict: SocketsVerdict = { isReady: true, mustWait: false };

/**
 * Tells the leader whether one routed task (a backend of the HTTPS proxy) can take requests. It repeats this check:
 * 1. List the ports on which the task's container listens.
 * 2. Report them to the leader, together with the latest probe results.
 * 3. Apply the leader's "verdict": whether the task is ready (`isReady`), whether a rollout must wait for it (`mustWait`), and which
 *    ports to probe.
 *
 * A "probe" is an HTTP request that a proxy sends to the task. Each probed port has its own actor, which runs between checks too.
 * A task is "silent" while a probed port does not respond.
 */
export class SocketWatch {
  readonly task: Task;
  readonly #ports: UplinkPorts;
  readonly #open: () => Promise<RoutedTask>;
  readonly #onListed: () => unknown;
  #routed: RoutedTask | undefined;
  readonly #probes: Supervisor;
  /** The probe result of each port. `state` is `awaited` until the port responds, and then `given`. `isNew` means no result yet. */
  #probeResults: readonly PortResponse[];
  /**
   * The fields `probes` and `hasSuccessor` of the previous verdict. When either changes, all ports are probed again at once.
   * `hasSuccessor` means that an update depends on whether this task is still silent.
   */
  #probeSettings: unknown;
  #reportedAt = -Infinity;
  readonly #end = new AbortController();
  readonly #checked = new ChangeSignal();
  readonly #wakeUp = new ChangeSignal();
  /** The last report to the leader. Initially the report that came with the task's assignment. */
  #lastReport: TaskSockets | undefined;
  /** When the sockets last changed, or were last reported as closed (`closeFor`), on the clock, ms. */
  #changedAt: number;
  /** The leader's response to `#lastReport`. Undefined until the leader has accepted that report. */
  #verdict: SocketsVerdict | undefined;
  /** Whether any verdict so far has found the task ready. */
  #wasReady = false;
  /** Whether the leader's latest verdict made the rollout wait for the task. */
  #wasRolloutWaiting: boolean;
  /** The latest error, and since when the checks have been failing. */
  #failure: { readonly error: string; readonly since: number } | undefined;
  #hasExited = false;
  /** Until when the task is reported as having no listeners (`closeFor`), on the clock, ms. */
  #closedUntil = -Infinity;

  constructor(
    ports: UplinkPorts,
    task: Task,
    open: () => Promise<RoutedTask>,
    onListed: () => unknown,
  ) {
    this.#onListed = onListed;
    this.#ports = ports;
    this.task = task;
    this.#open = open;
    this.#lastReport = task.sockets;
    this.#probeResults = task.sockets?.responses ?? [];
    const address = `agent/${ports.nodeId}/probes/${task.id}`;
    this.#probes = new Supervisor({ clock: ports.clock, report: ports.log, address });
    this.#wasRolloutWaiting = task.awaitsResponse === true;
    this.#changedAt = ports.clock.now();
  }

  /** Checks and reports the sockets repeatedly, until `stop` is called or the container has exited. */
  async run(): Promise<void> {
    const { clock, log } = this.#ports;
    const { signal } = this.#end;
    while (!signal.aborted) {
      try {
        await this.#check();
        this.#failure = undefined;
      } catch (cause) {
        const error = shortErrorText(cause);
        log('sockets_not_read', { task: this.task.id, error }, 'warn');
        this.#failure = { error, since: this.#failure?.since ?? clock.now() };
      }
      this.#checked.notify();
      const ms = pollMs(this.#pace(), clock.now() - this.#changedAt);
      if (!this.#skipsPause())
        await untilDone(signal, (own) =>
          Promise.race([this.#wakeUp.next(own), pause(clock, ms, own)]),
        );
    }
  }

  /** Chooses the pauses between checks: long ones only for a task that is ready and responds. */
  #pace(): (typeof paces)[keyof typeof paces] {
    // A silent task is polled faster, because this node learns of the task's successor or of a changed label only from a verdict.
    const isSilent = this.#probeResults.some(({ state, isNew }) => state !== 'given' && !isNew);
    const { isReady, mustWait } = this.#verdict ?? {};
    return isReady && !mustWait && !isSilent ? paces.ready : paces.starting;
  }

  /** Reports whether the next check follows at once, so that the leader gets a new probe result without delay. */
  #skipsPause(): boolean {
    // After a failed check or a rejected report, skipping the pause would cause a busy loop.
    if (this.#failure !== undefined || this.#verdict === fallbackVerdict) return false;
    return this.#hasUnreportedProbeResults();
  }

  #hasUnreportedProbeResults(): boolean {
    return !sameData(this.#probeResults, this.#lastReport?.responses);
  }

  /**
   * Resolves with `passed` when no rollout has to wait for the task, or with `exited` when its container has exited. Resolves with the
   * error if its sockets cannot be listed for `timeoutMs`, unless the leader has already made the rollout wait for the task.
   */
  async waitUntilPassed(
    timeoutMs: number,
    scope: AbortSignal,
  ): Promise<'passed' | 'exited' | { readonly error: string }> {
    while (!this.#hasExited && this.#verdict?.mustWait !== false) {
      const failure = this.#wasRolloutWaiting ? undefined : this.#failure;
      if (failure && this.#ports.clock.now() - failure.since >= timeoutMs) return failure;
      await this.#checked.next(scope);
      if (scope.aborted) throw abortedError();
    }
    return this.#hasExited ? 'exited' : 'passed';
  }

  /** Checks the sockets and reports them at once. */
  refresh(): void {
    this.#verdict = undefined;
    this.#wakeUp.notify();
  }

  get isClosed(): boolean {
    return this.#ports.clock.now() < this.#closedUntil;
  }

  /** Reports the task as having no listeners for the next `ms`. Passing 0 resumes normal reports. */
  closeFor(ms: number): void {
    this.#closedUntil = this.#ports.clock.now() + ms;
    this.#changedAt = this.#ports.clock.now();
    this.refresh();
  }

  stop(): void {
    this.#end.abort();
    background(this.#probes.stopAll(), this.#ports.log, 'task_hook_failed');
  }

  /** Lists the task's sockets once, reports them to the leader if necessary, and applies its verdict. */
  async #check(): Promise<void> {
    this.#routed ??= await this.#open();
    const listed = await this.#routed.sockets();
    this.#hasExited = listed === undefined;
    if (listed === undefined || this.#end.signal.aborted) return this.stop();
    this.#onListed();
    const now = this.#ports.clock.now();
    const { isClosed } = this;
    const reportable = isClosed ? { ...listed, open: [], unreachable: [] } : listed;
    const previouslyListed = { ...this.#lastReport, isSettled: undefined, responses: undefined };
    const isUnchanged = sameData(previouslyListed, reportable);
    if (!isUnchanged || isClosed) this.#changedAt = now;
    // "Settled" means that the ports have been unchanged for so long that the application has probably finished starting.
    const staysSettled = isUnchanged && this.#lastReport?.isSettled;
    const isSettled = staysSettled || hasSettled(reportable, now - this.#changedAt, this.#wasReady);
    const sockets = {
      ...reportable,
      ...(isSettled && { isSettled }),
      responses: this.#probeResults,
    };
    if (!this.#mustReport(sockets, now)) return;
    this.#lastReport = sockets;
    this.#reportedAt = now;
    this.#applyVerdict(await this.#report(sockets));
  }

  /** Until the leader lets the rollout continue, every check is reported. After that, only changes and periodic repeats are. */
  #mustReport(sockets: TaskSockets, now: number): boolean {
    const hasPassed = this.#verdict?.mustWait === false;
    const isRepeatDue = now - this.#reportedAt >= repeatMs;
    return !hasPassed || isRepeatDue || !sameData(sockets, this.#lastReport);
  }

  #applyVerdict(verdict: SocketsVerdict | undefined): void {
    this.#verdict = verdict;
    if (verdict === undefined) return;
    this.#wasRolloutWaiting = verdict.mustWait;
    this.#wasReady ||= verdict.isReady === true;
    this.#syncProbes(verdict);
  }

  /**
   * Runs one probe actor for each port in the verdict, and stops the actors of other ports. Until a verdict lists the ports, `#probeResults`
   * keeps the results that an earlier agent has reported.
   */
  #syncProbes({ probes, hasSuccessor }: SocketsVerdict): void {
    if (probes === undefined) return;
    const { clock, log } = this.#ports;
    const haveSettingsChanged = !sameData([probes, hasSuccessor], this.#probeSettings);
    this.#probeSettings = [probes, hasSuccessor];
    for (const [id, probe] of this.#probes.list()) {
      const isStillWanted = probes.some(({ port }) => `${port}` === id);
      if (!isStillWanted) background(this.#probes.stop(id), log, 'task_hook_failed');
      else if (haveSettingsChanged) probe.send({ type: 'again' });
    }
    const resultByPort = new Map(this.#probeResults.map((result) => [result.port, result]));
    this.#probeResults = probes.map(
      ({ port }) => resultByPort.get(port) ?? { port, state: 'awaited', isNew: true },
    );
    const withoutActor = this.#probeResults.filter(({ port }) => !this.#probes.has(`${port}`));
    for (const response of withoutActor)
      this.#probes.start(`${response.port}`, probeMachine, () => ({
        clock,
        response,
        sendProbe: this.#sendProbe.bind(this, response.port),
        onResponse: this.#onProbeResult.bind(this),
      }));
  }

  #onProbeResult(result: PortResponse): void {
    this.#probeResults = this.#probeResults.map((old) => (old.port === result.port ? result : old));
    if (this.#hasUnreportedProbeResults()) this.#wakeUp.notify();
  }

  async #sendProbe(port: number, isMalformed: boolean): Promise<ProbeResult> {
    const { bus, nodeId } = this.#ports;
    const request = { taskId: this.task.id, port, isMalformed };
    const reply = relayReplyFrom(
      await bus.request(
        subjects.agent(nodeId, 'serve'),
        request,
        limits.routeProbeMs + requestTimeoutMs,
      ),
    );
    if (reply === undefined) throw new Error('no proxy has sent the probe');
    if (reply.isClosed) return 'closed';
    return reply.isSilent ? 'silence' : 'response';
  }

  /** Sends the sockets to the leader and returns its verdict. Returns undefined without a reply, or after an error that may pass. */
  async #report(sockets: TaskSockets): Promise<SocketsVerdict | undefined> {
    const { bus, nodeId } = this.#ports;
    const reply = await bus
      .request(subjects.agent(nodeId, 'serve'), { taskId: this.task.id, sockets }, requestTimeoutMs)
      .then(socketsReplyFrom, () => undefined);
    if (reply?.ok !== false) return reply;
    return ['InvalidArgument', 'NotFound'].includes(reply.error.code) ? fallbackVerdict : undefined;
  }
}
