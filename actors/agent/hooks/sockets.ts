import type { Task } from '../../../domain/model/objects.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import { pause } from '../../../lib/clock.ts';
import { background } from '../../../lib/report.ts';
import { drain } from '../drain.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import { EngineError } from '../ports/executor.ts';
import type { TaskHook } from '../ports/hooks.ts';
import type { ProxyHost } from '../ports/proxy.ts';
import { SocketWatch } from '../socket-watch.ts';
import { dropMs } from './networks.ts';

/** How long a sidecar's stop is assumed to last, unless its replacement starts earlier, ms. */
const sidecarStopMs = 15_000;
/**
 * How long a starting task waits while its sockets cannot be listed, ms. Afterwards a `guarded` task (see `started`) fails, and any
 * other task counts as running.
 */
const unlistedMs = { guarded: 30_000, others: 3_000 } as const;

/**
 * Reports the listening ports of routed tasks (the HTTPS proxy's backends) to the leader, and drains these tasks before they stop.
 * During a rollout, such a task stays in `starting` until it responds on its routes' ports.
 */
export class SocketsHook implements TaskHook {
  readonly #ports: UplinkPorts;
  readonly #host: () => Promise<ProxyHost>;
  readonly #watches = new Map<string, SocketWatch>();
  /** Whether listing sockets has ever succeeded on this node. */
  #hasListed = false;

  constructor(ports: UplinkPorts, host: () => Promise<ProxyHost>) {
    this.#ports = ports;
    this.#host = host;
  }

  /** Reports a running task's sockets again, because the leader may have lost them. */
  async assigned(task: Task): Promise<void> {
    const isRunning = task.status.state === 'running' && isWanted(task.desired);
    if (task.proxyRole === 'backend' && isRunning) this.#watchOf(task).refresh();
  }

  async started(task: Task, scope: AbortSignal): Promise<void> {
    // A sidecar shares the network of its `owner` task. Now that the sidecar runs, the owner's ports are reported as open again.
    this.#watches.get(task.owner?.id ?? '')?.closeFor(0);
    if (task.proxyRole !== 'backend') return;
    // A task that a rolling update has created (`byUpdate`) is "guarded": it must not replace a working task while its own ports are
    // unknown. But on a node that has never been able to list sockets, updates continue without that check.
    const isGuarded = task.byUpdate === true && this.#hasListed;
    const timeoutMs = isGuarded ? unlistedMs.guarded : unlistedMs.others;
    const outcome = await this.#watchOf(task).waitUntilPassed(timeoutMs, scope);
    if (outcome === 'exited' && task.byUpdate)
      throw new EngineError('the container exited before it listened on its route’s port', false);
    if (typeof outcome === 'object' && isGuarded)
      throw new EngineError(
        `its node cannot list the container’s sockets: ${outcome.error}`,
        false,
      );
  }

  /** Stops watching the task. A stopping sidecar also takes its owner out of the proxies, because the sidecar may be what listens. */
  async stopping({ id, owner }: Task, scope: AbortSignal): Promise<void> {
    this.#watches.get(id)?.stop();
    const ownerWatch = this.#watches.get(owner?.id ?? '');
    const wasOpen = ownerWatch?.isClosed === false;
    ownerWatch?.closeFor(sidecarStopMs);
    if (wasOpen) await pause(this.#ports.clock, dropMs, scope);
  }

  /** Waits for the task's open requests. A sidecar drains its owner instead, whose ports are reported as closed meanwhile. */
  async draining(task: Task, scope: AbortSignal): Promise<void> {
    const ownerWatch = this.#watches.get(task.owner?.id ?? '');
    const routed = ownerWatch?.task ?? task;
    if (routed.proxyRole !== 'backend') return;
    ownerWatch?.closeFor(Infinity);
    try {
      await drain(this.#ports, routed, (await this.#host()).routed(routed), !ownerWatch, scope);
    } finally {
      ownerWatch?.closeFor(sidecarStopMs);
    }
  }

  async removed(taskId: string): Promise<void> {
    this.#watches.get(taskId)?.stop();
    this.#watches.delete(taskId);
  }

  close(): void {
    for (const watch of this.#watches.values()) watch.stop();
  }

  /** Returns the task's socket watch. Creates and starts the watch if the task has none. */
  #watchOf(task: Task): SocketWatch {
    const known = this.#watches.get(task.id);
    if (known !== undefined) return known;
    const watch = new SocketWatch(
      this.#ports,
      task,
      async () => (await this.#host()).routed(task),
      () => (this.#hasListed = true),
    );
    this.#watches.set(task.id, watch);
    background(watch.run(), this.#ports.log, 'task_hook_failed');
    return watch;
  }
}
