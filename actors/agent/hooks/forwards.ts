import type { Task } from '../../../domain/model/objects.ts';
import {
  listensOnPublishedPorts,
  mayNeedForwards,
  type PortForward,
  portForwards,
} from '../../../domain/orchestration/network/port-forwards.ts';
import { sameData } from '../../../domain/common/same-data.ts';
import { ChangeSignal, pollMs } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { background } from '../../../lib/report.ts';
import { untilDone } from '../../../lib/scopes.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import type { PublishedTask } from '../ports/forwards.ts';
import type { TaskHook } from '../ports/hooks.ts';
import { shortErrorText } from '../task-status.ts';

type ForwardsPorts = Pick<UplinkPorts, 'clock' | 'log'>;

/** Pauses between two checks of a task, which grow with its age. `waiting` applies while a published port has no listener. */
const paces = {
  waiting: { firstMs: 200, maxMs: 60_000 },
  listening: { firstMs: 5_000, maxMs: 300_000 },
} as const;
/** Each check starts a process, so the pauses also grow with the number of tasks: a node repeats about 20 checks per second at most. */
const pausePerTaskMs = 50;

interface Watch {
  readonly end: AbortController;
  readonly wakeUp: ChangeSignal;
  /** When the task or its latest sidecar started. Undefined until then. */
  startedAt?: number;
}

/**
 * Forwards published ports to programs that listen on a single address of their container. It polls each task's listening sockets and
 * sets forwarding rules in its network namespace. It never delays or fails a task.
 */
export class ForwardsHook implements TaskHook {
  readonly #ports: ForwardsPorts;
  readonly #open: (taskId: string) => PublishedTask;
  readonly #watches = new Map<string, Watch>();

  constructor(ports: ForwardsPorts, open: (taskId: string) => PublishedTask) {
    this.#ports = ports;
    this.#open = open;
  }

  async assigned(task: Task): Promise<void> {
    if (task.status.state === 'running' && !this.#watches.has(task.id)) await this.started(task);
  }

  /** Starts watching the task early, because a health check may need the forwarding rules, and clients arrive as soon as it passes. */
  async starting(task: Task): Promise<void> {
    this.#watch(task);
  }

  /** Triggers a check of the task, or of its owner if it is a sidecar, because a sidecar listens in its owner's network namespace. */
  async started(task: Task): Promise<void> {
    this.#watch(task);
    const watch = this.#watches.get(task.owner?.id ?? task.id);
    if (watch === undefined) return;
    watch.startedAt = this.#ports.clock.now();
    watch.wakeUp.notify();
  }

  stopping({ id }: Task): Promise<void> {
    return this.removed(id);
  }

  async removed(taskId: string): Promise<void> {
    this.#watches.get(taskId)?.end.abort();
    this.#watches.delete(taskId);
  }

  close(): void {
    for (const { end } of this.#watches.values()) end.abort();
  }

  #watch(task: Task): void {
    if (this.#watches.has(task.id) || !mayNeedForwards(task)) return;
    const watch = { end: new AbortController(), wakeUp: new ChangeSignal() };
    this.#watches.set(task.id, watch);
    background(this.#run(task, watch), this.#ports.log, 'task_hook_failed');
  }

  async #pause({ end, wakeUp }: Watch, leastMs: number): Promise<void> {
    const ms = Math.max(leastMs, this.#watches.size * pausePerTaskMs);
    await untilDone(end.signal, (own) =>
      Promise.race([wakeUp.next(own), pause(this.#ports.clock, ms, own)]),
    );
  }

  /** Polls the task's listening sockets and updates its forwarding rules, until the watch ends. */
  async #run(task: Task, watch: Watch): Promise<void> {
    const { clock, log } = this.#ports;
    const namespace = this.#open(task.id);
    const createdAt = clock.now();
    let applied: readonly PortForward[] = [];
    let pace: keyof typeof paces = 'waiting';
    let lastError = '';
    let startedAt: number | undefined;
    for (;;) {
      // The pause is skipped if the task or a sidecar has started during the previous check, so that the next check follows at once.
      if (startedAt === watch.startedAt)
        await this.#pause(watch, pollMs(paces[pace], clock.now() - (startedAt ?? createdAt)));
      if (watch.end.signal.aborted) return;
      ({ startedAt } = watch);
      try {
        const listeners = await namespace.listeners();
        // Undefined means that no container runs. If the task had started, its container has exited, so the watch ends.
        if (listeners === undefined && startedAt !== undefined) return await this.removed(task.id);
        const forwards = portForwards(task, listeners ?? []);
        // Rules outlast their listeners, so that a program that restarts in its container is reachable at once.
        if (forwards.length > 0 && !sameData(forwards, applied)) {
          await namespace.forward(forwards);
          applied = forwards;
        }
        pace = listensOnPublishedPorts(task, listeners ?? []) ? 'listening' : 'waiting';
      } catch (cause) {
        const error = shortErrorText(cause);
        if (error !== lastError) log('sockets_not_read', { task: task.id, error }, 'warn');
        lastError = error;
      }
    }
  }
}
