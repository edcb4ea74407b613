import type { VolumeJob } from '../../../../bus/storage-bodies.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import type { StepReport } from '../../../../domain/volumes/transfers/transfer.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import { requestStorage } from '../../remote/storage.ts';
import type { StoragePorts } from './volume-homes.ts';

/** Work is given up after `max` errors, each within `forgetMs` of the one before. A node keeps its job for 30 s without a request. */
export const jobRetries = { max: 6, pauseMs: 1_000, forgetMs: 180_000 } as const;
export const jobPollMs = 50;

interface NodeJob {
  readonly volume: string;
  /** A request with the same key continues the job. */
  readonly key: string;
  readonly job: VolumeJob;
}

/** Reports whether an error is final, so that repeating the job would not help. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof Fault && error.code === 'FailedPrecondition';

/** Runs long jobs on nodes, for volume transfers and image backups. Errors are counted by the ID of the work that they belong to. */
export class NodeJobs {
  readonly #ports: StoragePorts;
  readonly #failures = new Map<string, { readonly count: number; readonly at: number }>();

  constructor(ports: StoragePorts) {
    this.#ports = ports;
  }

  /** Starts the job, or returns its progress if it is already running. */
  step(nodeId: string, job: NodeJob): Promise<StepReport> {
    const { bus, term } = this.#ports;
    return requestStorage(bus, nodeId, { ask: 'run', term, ...job });
  }

  /** Repeats `step` until the job is done, for work whose progress is not stored. */
  async finish(nodeId: string, job: NodeJob, clock: Clock, scope: AbortSignal): Promise<void> {
    const id = `${job.volume} ${job.key}`;
    for (; ; await pause(clock, jobPollMs, scope)) {
      scope.throwIfAborted();
      if (this.isBackingOff(id)) continue;
      try {
        const { isDone } = await this.step(nodeId, job);
        // a node that is busy with this very job misses a request now and then
        this.#failures.delete(id);
        if (isDone) return;
      } catch (error) {
        if (isRefusal(error) || this.countFailure(id) > jobRetries.max) throw error;
      }
    }
  }

  isBackingOff(id: string): boolean {
    const last = this.#failures.get(id);
    return last !== undefined && this.#ports.now() < last.at + jobRetries.pauseMs;
  }

  /** Returns the number of recent errors, including this one. */
  countFailure(id: string): number {
    const now = this.#ports.now();
    const { count: before = 0, at = 0 } = this.#failures.get(id) ?? {};
    const count = now - at > jobRetries.forgetMs ? 1 : before + 1;
    this.#failures.set(id, { count, at: now });
    return count;
  }

  forgetAllBut(open: ReadonlyMap<string, unknown>): void {
    for (const id of this.#failures.keys()) if (!open.has(id)) this.#failures.delete(id);
  }
}
