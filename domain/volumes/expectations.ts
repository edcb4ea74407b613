import type { Task } from '../model/objects.ts';
import type { View } from '../store/view.ts';
import { slotNameOf, type VolumeClaim } from './claims.ts';
import { copyOn, type Home } from './copies.ts';

/** What the leader expects of a task's volumes. The task's node compares it with the disk. */
export type Expectations = Pick<Task, 'localVolumes'>;

/** A volume that a user has removed together with its service may start empty, with a warning. */
export function expectationsOf(
  view: View,
  task: Task,
  needs: readonly (VolumeClaim & { readonly home: Home })[],
  nodeId: string,
): Expectations {
  const createdAt = view.service(task.serviceId)?.meta.createdAt ?? 0;
  const localVolumes = needs.flatMap(({ name, home, user, isPinned }) => {
    const { confirmedAt } = copyOn(home, nodeId) ?? {};
    if (confirmedAt === undefined || user !== slotNameOf(task)) return [];
    return { name, isRequired: isPinned && confirmedAt >= createdAt };
  });
  return localVolumes.length > 0 ? { localVolumes } : {};
}
