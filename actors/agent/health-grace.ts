import { limits } from '../../domain/common/limits.ts';
import type { Task, TaskStatus } from '../../domain/model/objects.ts';
import { isUnhealthy } from '../../domain/model/task-status.ts';
import { compact } from '../../domain/common/compact.ts';
import type { AgentPartPorts } from './ports/agent.ts';

export interface HealthGracePorts extends Pick<AgentPartPorts, 'clock' | 'wallNow'> {
  /** Returns the task's newest assignment and its most advanced status. */
  readonly current: () => { readonly task: Task; readonly status: TaskStatus };
  readonly report: (status: TaskStatus) => void;
}

const unhealthyText = `its health check fails; it gets no clients, and is replaced unless it recovers within ${limits.unhealthyGraceMs / 60_000} minutes`;

/**
 * Keeps a member of a replicated database running while its health check fails, and reports each change. Many checks fail on all members
 * without a quorum, and stopping those would prolong the outage. A member that has not yet run for its update's monitor period
 * (`--update-monitor`) gets no grace, so a bad version still fails its update.
 */
export class HealthGrace {
  readonly #ports: HealthGracePorts;
  /** When the task first became healthy, and when it became unhealthy, on the monotonic clock, ms. */
  readonly #runningAt: number;
  #unhealthyAt: number | undefined;
  /** The warning from the task's start, which is reported again after a recovery. */
  readonly #warning: string | undefined;

  /** The task must be running. Its status may be that of an earlier agent, whose grace period then continues. */
  constructor(ports: HealthGracePorts) {
    const { task, status } = ports.current();
    const toMonotonic = (at: number): number =>
      ports.clock.now() - Math.max(0, ports.wallNow() - at);
    this.#ports = ports;
    // `runningAt` is the leader's record of the start, and may be missing. The status is this node's; the earlier time counts.
    this.#runningAt = toMonotonic(Math.min(task.runningAt ?? status.at, status.at));
    this.#unhealthyAt = isUnhealthy({ status }) ? toMonotonic(status.at) : undefined;
    this.#warning = isUnhealthy({ status }) ? undefined : status.err;
  }

  /** Takes the result of the health check, and returns whether the container may keep running. */
  tolerates(isHealthy: boolean): boolean {
    const now = this.#ports.clock.now();
    if (isHealthy) {
      if (this.#unhealthyAt !== undefined) this.#report(undefined, this.#warning);
      this.#unhealthyAt = undefined;
      return true;
    }
    if (this.#unhealthyAt === undefined) {
      // Only members have `memberMonitorMs`, so other tasks never get a grace period.
      const { memberMonitorMs = Infinity } = this.#ports.current().task;
      if (now - this.#runningAt <= memberMonitorMs) return false;
      this.#unhealthyAt = now;
      this.#report('unhealthy', unhealthyText);
    }
    return now - this.#unhealthyAt < limits.unhealthyGraceMs;
  }

  #report(reason: TaskStatus['reason'], err: string | undefined): void {
    const { status } = this.#ports.current();
    // the leader orders these reports by their times, so a clock that was set back must not reverse them
    const at = Math.max(this.#ports.wallNow(), status.at + 1);
    this.#ports.report(compact({ ...status, at, reason, err }));
  }
}
