/*
 * A database's image also serves as its client, for example in a loop of dumps. Its `VOLUME` then stays empty, and must not pin the replica.
 * A server fills its volume when it starts, so the volume counts as blank only if it is still empty well after the slot's last start.
 */
import type { Observation, VolumeCopy } from '../model/volume-home.ts';
import { type Home, homesOf } from '../store/homes.ts';
import type { View } from '../store/view.ts';

const initializationMs = 60_000;

/** Whether each container of the volume's slot on this node had had the time to fill it at `at`. */
const wasInitializedAt = (view: View, home: Home, copy: VolumeCopy, at: number): boolean =>
  [...view.tasksOfNode(copy.nodeId)].every(
    ({ serviceId, slot, status, runningAt, meta }) =>
      `${serviceId}.${slot}` !== home.anonymousOf ||
      status.container === undefined ||
      (runningAt ?? meta.updatedAt) + initializationMs <= at,
  );

const isBlankCopy = (view: View, home: Home, copy: VolumeCopy): boolean =>
  copy.emptyAt !== undefined && wasInitializedAt(view, home, copy, copy.emptyAt);

export function isBlank(view: View, home: Home): boolean {
  const [copy, other] = homesOf(home);
  return copy?.state === 'live' && other === undefined && isBlankCopy(view, home, copy);
}

/** Applies a report to the copy of an anonymous volume. `emptyAt` changes only when the verdict does, because each change is a record in the log. */
export function withEmptiness(
  view: View,
  home: Home,
  copy: VolumeCopy,
  { isEmpty, noFilesIn }: Observation,
  now: number,
): VolumeCopy {
  if (home.anonymousOf === undefined || isEmpty === undefined) return copy;
  // The mount point of another volume is an empty directory in this one.
  if (!isEmpty && noFilesIn !== 'all') return { ...copy, isEmpty: undefined, emptyAt: undefined };
  const isNews = !isBlankCopy(view, home, copy) && wasInitializedAt(view, home, copy, now);
  return { ...copy, isEmpty: true, emptyAt: isNews ? now : copy.emptyAt };
}
