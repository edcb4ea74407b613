/** Finds out which logs of a period are gone, because their tasks were deleted. */
import type { DataOf } from '../../domain/interface/events/schemas.ts';
import { type ApiService, type ApiTask, withoutEvidence } from '../../domain/model/docker-api.ts';
import { jobSuffix } from '../../domain/spec/job-template.ts';
import { coversTask, type LogTarget, slotOf } from './selection.ts';

export interface TaskEvent {
  readonly type: string;
  readonly time: string;
  readonly data: DataOf<'task'>;
}

/** The actions that show when a task had a container. */
export const lifeActions = ['starting', 'complete', 'failed', 'shutdown', 'removed'] as const;

/** Counts the deleted tasks that ran within a period, from the events since its start. */
export class DeletedTasks {
  /** The number of deleted tasks, by the name of their service or its job template. */
  readonly counts = new Map<string, number>();
  readonly #targets: readonly LogTarget[];
  readonly #untilMs: number;
  readonly #listed: ReadonlySet<string>;
  /** By task ID, whether the task ran within the period. A task is entered when it starts or ends, and dropped when it is deleted. */
  readonly #ran = new Map<string, boolean>();

  /**
   * Starts a count for the period that ends at `untilMs`.
   * @param listed The IDs of the tasks that the API still lists. They are not counted even if an event reports their removal, because the
   * swarm keeps some failed tasks for their logs.
   */
  constructor(targets: readonly LogTarget[], untilMs: number, listed: ReadonlySet<string>) {
    this.#listed = listed;
    this.#targets = targets;
    this.#untilMs = untilMs;
  }

  /** Processes one event whose action is in `lifeActions`. Callers pass the oldest first. */
  add({ type, time, data }: TaskEvent): void {
    const { id, state } = data;
    // The output of a `natswarm run` goes to its client, so no log is missing.
    if (data.isCommand || this.#listed.has(id) || !this.#isSelected(data)) return;
    if (type === 'natswarm.task.removed') this.#countRemoval(data);
    else if (state === 'starting')
      this.#ran.getOrInsertComputed(id, () => Date.parse(time) < this.#untilMs);
    else if (endsRun(data)) this.#ran.getOrInsertComputed(id, () => true);
  }

  #isSelected(data: DataOf<'task'>): boolean {
    const { id, service, stack, slot, node = '' } = data;
    const scope = { service: service.name, stack, template: ownerOf(data) };
    const task = { ...scope, id, slot: slotOf({ Slot: slot, NodeID: node }) };
    return this.#targets.some((target) => coversTask(target, task));
  }

  #countRemoval(data: DataOf<'task'>): void {
    const owner = ownerOf(data);
    // A task without an earlier event counts if it was still running when it was deleted.
    const ranInPeriod = this.#ran.get(data.id) ?? data.state === 'running';
    if (ranInPeriod) this.counts.set(owner, (this.counts.get(owner) ?? 0) + 1);
    this.#ran.delete(data.id);
  }
}

/** Returns the name under which a task is counted: that of its service, or of its job's template. */
const ownerOf = ({ service }: DataOf<'task'>): string => service.name.replace(jobSuffix, '');

/** Reports whether an event, which is neither a start nor a removal, marks the end of a task that has run. */
function endsRun({ state, previousState }: DataOf<'task'>): boolean {
  // A shutdown request repeats the state of a task that may have ended long before.
  if (state === previousState) return false;
  if (state !== 'shutdown') return true;
  // A task that was stopped before its start has no log.
  return previousState === 'running' || previousState === 'starting';
}

/** A service's first tasks are created within this time, ms. */
const firstTasksMs = 60_000;

/**
 * Guesses without events whether a service had earlier tasks in a period: the oldest task of a slot is clearly younger than the service.
 * @param unknown the part of the period for which there are no events, ms
 */
export function mayHaveLostTasks(
  service: Pick<ApiService, 'CreatedAt'>,
  tasks: readonly ApiTask[],
  unknown: { readonly from: number; readonly to: number },
): boolean {
  const from = Math.max(unknown.from, Date.parse(service.CreatedAt ?? '') + firstTasksMs);
  // "Evidence" is the failed tasks that the swarm keeps for their logs. They outlive later tasks, so they would hide a deletion.
  return Map.groupBy(withoutEvidence(tasks), slotOf)
    .values()
    .map((slot) => Math.min(...slot.map(({ CreatedAt }) => Date.parse(CreatedAt))))
    .some((oldest) => oldest > from && oldest < unknown.to);
}
