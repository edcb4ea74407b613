// Records which containers were stopped by a machine's shutdown or by their engine. Such a container has not finished its work,
// whatever its exit code is.
import type { Task } from '../../model/objects.ts';

/** `interrupted`: the container ran when its engine or its machine began to stop it. `exited`: it had already exited. */
export type ExitKind = 'interrupted' | 'exited';

export interface RecordedExit {
  readonly containerId: string;
  readonly kind: ExitKind;
}

/**
 * Returns the record for an engine that is about to stop its containers. It has only containers that still exist, which bounds it. An
 * earlier interruption stays, because the node may shut down again before it has reported that.
 */
export function recordExits(
  earlier: readonly RecordedExit[],
  containers: readonly { readonly id: string; readonly state: string }[],
): readonly RecordedExit[] {
  const known = new Map(earlier.map(({ containerId, kind }) => [containerId, kind]));
  return containers.flatMap(({ id, state }): RecordedExit[] => {
    if (state === 'running' || state === 'paused')
      return [{ containerId: id, kind: 'interrupted' }];
    return state === 'exited' ? [{ containerId: id, kind: known.get(id) ?? 'exited' }] : [];
  });
}

/** The most entries to keep. Without the engine, nothing shows which entries are obsolete, so the oldest ones are dropped. */
const recordedExitsMax = 10_000;

/** Returns the record for containers that are stopped without their engine. Earlier entries stay, as in `recordExits`. */
export function addInterruptions(
  earlier: readonly RecordedExit[],
  containerIds: readonly string[],
): readonly RecordedExit[] {
  const others = earlier.filter(({ containerId }) => !containerIds.includes(containerId));
  const added = containerIds.map((containerId) => ({ containerId, kind: 'interrupted' as const }));
  return [...others, ...added].slice(-recordedExitsMax);
}

/**
 * Reports whether an interrupted task gets the state `shutdown`, which leaders of all versions replace like a lost task. A service
 * that is never restarted shows its exit code instead. A job's task (it has `run`) must not, because the code 0 would complete it.
 */
export const reportsInterruption = ({ spec, run }: Pick<Task, 'spec' | 'run'>): boolean =>
  run !== undefined || spec.RestartPolicy?.Condition !== 'none';
