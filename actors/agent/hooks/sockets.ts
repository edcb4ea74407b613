import { type SocketsReport, socketsReplyFrom } from '../../../bus/proxy-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { TaskSockets } from '../../../domain/model/sockets.ts';
import { hasSettled } from '../../../domain/proxy/listeners.ts';
import type { SocketsVerdict } from '../../../domain/proxy/ports.ts';
import { sameData } from '../../../domain/same-data.ts';
import { isWanted } from '../../../domain/task-state.ts';
import { ChangeSignal, pollMs } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { background } from '../../../lib/report.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import { abortedError, EngineError } from '../ports/executor.ts';
import type { TaskHook } from '../ports/hooks.ts';
import type { ProxyHost } from '../ports/proxy.ts';
import { shortErrorText } from '../task-status.ts';

/** Pauses between two looks at a task's sockets. They grow while nothing changes. */
const paces = {
  starting: { firstMs: 200, maxMs: 5_000 },
  ready: { firstMs: 2_000, maxMs: 300_000 },
} as const;
const answerMs = 5_000;
const accepted: SocketsVerdict = { isReady: true, mustWait: false };

interface Watch {
  readonly end: AbortController;
  readonly changes: ChangeSignal;
  /** What the leader has. */
  recorded: TaskSockets | undefined;
  verdict: SocketsVerdict | 'exited' | undefined;
}

/** Tells the leader where routed tasks listen. During a rollout, a task starts until it listens on the ports of its routes. */
export class SocketsHook implements TaskHook {
  readonly #ports: UplinkPorts;
  readonly #host: () => Promise<ProxyHost>;
  readonly #watches = new Map<string, Watch>();

  constructor(ports: UplinkPorts, host: () => Promise<ProxyHost>) {
    this.#ports = ports;
    this.#host = host;
  }

  /** Starts again, because the leader may have lost what it once recorded. */
  async assigned(task: Task): Promise<void> {
    const isRunning = task.status.state === 'running' && isWanted(task.desired);
    if (task.proxyRole === 'backend' && isRunning) this.#watch(task);
  }

  async started(task: Task, scope: AbortSignal): Promise<void> {
    if (task.proxyRole !== 'backend') return;
    const watch = this.#watch(task);
    while (watch.verdict !== 'exited' && watch.verdict?.mustWait !== false) {
      await watch.changes.next(scope);
      if (scope.aborted) throw abortedError();
    }
    if (watch.verdict === 'exited' && task.byUpdate)
      throw new EngineError('the container exited before it listened on its route’s port', false);
  }

  async stopping({ id }: Task): Promise<void> {
    this.#end(id);
  }

  async removed(taskId: string): Promise<void> {
    this.#end(taskId);
  }

  close(): void {
    for (const id of this.#watches.keys()) this.#end(id);
  }

  #end(taskId: string): void {
    this.#watches.get(taskId)?.end.abort();
    this.#watches.delete(taskId);
  }

  #watch(task: Task): Watch {
    this.#end(task.id);
    const [end, changes] = [new AbortController(), new ChangeSignal()];
    const watch: Watch = { end, changes, recorded: task.sockets, verdict: undefined };
    this.#watches.set(task.id, watch);
    background(this.#follow(task, watch, end.signal), this.#ports.log, 'task_hook_failed');
    return watch;
  }

  async #follow(task: Task, watch: Watch, scope: AbortSignal): Promise<void> {
    const { clock, log } = this.#ports;
    let look: ReturnType<ProxyHost['socketsOf']> | undefined;
    let last = watch.recorded;
    for (let changedAt = clock.now(); !scope.aborted; ) {
      try {
        const found = await (look ??= (await this.#host()).socketsOf(task))();
        if (found === undefined) watch.verdict = 'exited';
        if (found === undefined || scope.aborted) return;
        const isSame = sameData({ ...last, isSettled: undefined }, found);
        if (!isSame) changedAt = clock.now();
        const isSettled = (isSame && last?.isSettled) || hasSettled(found, clock.now() - changedAt);
        last = isSettled ? { ...found, isSettled } : found;
        await this.#report({ taskId: task.id, sockets: last }, watch);
      } catch (error) {
        log('sockets_not_read', { task: task.id, error: shortErrorText(error) }, 'warn');
        // unknown sockets must not block a rollout
        watch.verdict = accepted;
      } finally {
        watch.changes.notify();
      }
      const pace =
        typeof watch.verdict === 'object' && watch.verdict.isReady ? paces.ready : paces.starting;
      await pause(clock, pollMs(pace, clock.now() - changedAt), scope);
    }
  }

  /** A waiting task asks again without news, because its labels may have been corrected. Without a leader there is no verdict. */
  async #report(report: SocketsReport, watch: Watch): Promise<void> {
    const isDecided = typeof watch.verdict === 'object' && !watch.verdict.mustWait;
    if (isDecided && sameData(report.sockets, watch.recorded)) return;
    const { bus, nodeId } = this.#ports;
    const reply = await bus
      .request(subjects.agent(nodeId, 'serve'), report, answerMs)
      .then(socketsReplyFrom, () => undefined);
    const isFinal = reply?.ok === false && /^(InvalidArgument|NotFound)$/.test(reply.error.code);
    watch.verdict = reply?.ok ? reply : isFinal ? accepted : undefined;
    if (watch.verdict !== undefined) watch.recorded = report.sockets;
  }
}
