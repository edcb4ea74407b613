import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import type { Observation, VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
import { sameData } from '../../common/same-data.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf, isHome, isSameCopy } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { withBlanks } from './blank.ts';
import { ownClaimsOf, presentUsers, slotsMounting, tasksUsing, userNameOf } from './claims.ts';
import { copiesIn, copyOn, newCopy, putHome, recordOf } from './copies.ts';
import { isRequired } from './expectations.ts';
import {
  acknowledged,
  continued,
  deleted,
  marked,
  withObservation,
  shared,
  vanished,
} from './lifecycle.ts';
import { continuingTask, isUnknownMove, lastMoveOf } from './marks.ts';

/**
 * Updates a volume's record (`Home`) from the nodes' reports on its copies: their size, identity and existence. A copy that tasks use is a
 * home, and its `users` are the replicas that are recorded on it. `dataId` identifies the data in a copy, and `confirmedAt` is set once
 * the copy is known to have existed on disk. `deleted`, `vanished`, `marked` and the like (lifecycle.ts) return the updated record.
 */

/** Returns the current report on a copy, or undefined if its node has not responded. */
export type Reports = (copy: VolumeCopy) => Observation | undefined;

/** Applies the nodes' reports on a volume, and forgets a record that has long been without copies. */
export function planMeasurement(
  view: View,
  home: VolumeHome,
  reportOf: Reports,
  now: number,
): readonly Change[] {
  if (home.transfer) return [];
  const live = copiesIn(home, 'live');
  if (live.length > 0 && live.every((copy) => reportOf(copy)?.size === 'shared'))
    return [putHome(shared(home))];
  const updated = withBlanks(view, withReports(view, home, reportOf, now), reportOf, now);
  const ageMs = now - home.meta.updatedAt;
  const isStillKept = updated.copies.length > 0 || ageMs <= limits.emptyHomeRetentionMs;
  if (isStillKept) return updated === home ? [] : [putHome(updated)];
  return planExpiry(view, home, updated, ageMs);
}

/**
 * Deletes a record that has long been without copies, or reduces it to a tombstone.
 * @param updated the stored record `home` with the latest reports applied
 */
function planExpiry(view: View, home: VolumeHome, updated: Home, ageMs: number): readonly Change[] {
  const removal: readonly Change[] = [{ op: 'delete', kind: 'home', id: home.id }];
  // A record with `wasDeleted` stays longer, as a tombstone that warns the volume's next user. Tombstones go when half of the record
  // limit is used, so that they do not keep new volumes from being tracked.
  if (!updated.wasDeleted || view.count('home') > limits.volumeHomesMax / 2) return removal;
  // A tombstone drops all other fields, or the results of the volume's backups and verifications would still be reported.
  const tombstone: Home = { id: home.id, copies: [], wasDeleted: true };
  if (!sameData(recordOf(home), tombstone)) return [putHome(tombstone)];
  return ageMs > limits.deletedHomeRetentionMs ? removal : [];
}

/** Returns the record with the reports applied, or the same object if they change nothing. */
export function withReports(view: View, before: Home, reportOf: Reports, now: number): Home {
  let home = before;
  for (const old of before.copies) {
    const copy = home.copies.find((one) => isSameCopy(one, old)) ?? old;
    home = withReport(view, home, copy, reportOf(copy), now);
  }
  return sameData(recordOf(home), recordOf(before)) ? before : home;
}

/**
 * Applies the report on one copy:
 * - The copy exists: its size, data ID and move mark are updated.
 * - There is no report: nothing changes, unless the copy's node was removed.
 * - The copy is gone and not needed: the copy is dropped from the record.
 * - The copy is reported gone, is needed, and has existed before: the copy becomes `missing`.
 */
function withReport(
  view: View,
  home: Home,
  copy: VolumeCopy,
  report: Observation | undefined,
  now: number,
): Home {
  if (report !== undefined && !isAbsent(view, home, copy, report, now))
    return withMark(view, withObservation(home, copy, report, now), copy, report);
  // The copy is gone from its disk, or there is no report. Without a report, the copy is given up only if its node was removed. The home
  // of a named volume is never given up without a report.
  const isNamedHome = isHome(copy) && home.anonymousOf === undefined;
  const isGoneWithNode = !view.node(copy.nodeId) && !isNamedHome;
  if (report === undefined && !isGoneWithNode) return home;
  if (!isNeeded(view, home, copy)) return deleted(home, copy);
  return report && copy.confirmedAt !== undefined ? vanished(home, copy) : home;
}

/** Applies a node's report on a move mark: a note on the disk that a move has taken the copy's data to another node (`marks.ts`). */
function withMark(
  view: View,
  home: Home,
  { nodeId, volume }: VolumeCopy,
  report: Observation,
): Home {
  const copy = copyOn(home, nodeId);
  if (copy === undefined || volume !== undefined || report.dataId === undefined) return home;
  // A leader with natswarm 0.7 did not record the time of a move. That time must be recorded before the move's source can be marked.
  if (copy.state === 'moved' && home.movedAt === undefined && !report.mark)
    return acknowledged(home, [], homesOf(home)[0]?.confirmedAt);
  // A later move of another home of this volume does not make an outdated copy current.
  const wasOutdated = isHome(copy) && copy.mark !== undefined;
  const isOutdated = wasOutdated || isUnknownMove(report.mark, lastMoveOf(home));
  const mark = isOutdated ? report.mark : undefined;
  if (!mark || !isHome(copy)) return marked(home, copy, mark);
  const task = continuingTask(view, home, copy, mark);
  if (!task) return marked(home, copy, mark);
  // A task has written to the outdated copy since the move, so it stays in use, and the move's target counts as abandoned.
  const target =
    view.node(mark.nodeId) && (copyOn(home, mark.nodeId) ?? newCopy(view, mark.nodeId, 'found'));
  return continued(home, { ...copy, mark }, userNameOf(view, task), target);
}

/** How long after its start a task counts as having accepted an empty volume, because a job may exit before the volume is measured. */
const justStartedMs = 60_000;

/** Reports whether the copy is gone. An empty volume with another data ID also counts as gone, unless a task was meant to start on it. */
function isAbsent(
  view: View,
  { id }: Home,
  copy: VolumeCopy,
  { size, dataId, isEmpty }: Observation,
  now: number,
): boolean {
  if (size === 'missing') return true;
  if (!isHome(copy)) return false;
  const wasMissing = copy.state === 'missing';
  // Without a recorded data ID, the volume counts as the same unless it has been missing in between.
  const hasSameData = copy.dataId === undefined ? !wasMissing : copy.dataId === dataId;
  // If the node could not inspect the files, a volume that has reappeared is assumed to be empty.
  const seemsEmpty = isEmpty ?? wasMissing;
  if (hasSameData || !seemsEmpty) return false;
  // An empty volume of the same name has taken the place of the recorded one.
  return ![...view.tasksOfNode(copy.nodeId)].some((task) => hasAcceptedVolume(task, id, now));
}

/** Reports whether a task has accepted the volume as it is now: the task runs on it, or has just started and does not require its data. */
function hasAcceptedVolume(task: Task, volume: string, now: number): boolean {
  const { spec, status, runningAt = 0, localVolumes = [] } = task;
  const expected = localVolumes.find(({ name }) => name === volume);
  if (expected === undefined || backupPlanOf(spec)) return false;
  if (status.state === 'running') return true;
  return !expected.isRequired && now - runningAt < justStartedMs;
}

/** Reports whether a copy must stay in the record although it is gone from the disk, because replicas or `moved` copies rely on it. */
function isNeeded(view: View, home: Home, copy: VolumeCopy): boolean {
  if (!isHome(copy)) return false;
  if (copy.confirmedAt === undefined) {
    // An anonymous volume is recorded only once it exists, so it may still have the engine's name.
    if (home.anonymousOf && presentUsers(view, home.id, copy).length > 0) return true;
    // A home whose tasks were all rejected before they created the volume does not bind later ones.
    return tasksUsing(view, home.id, copy.nodeId).length > 0;
  }
  return (
    presentUsers(view, home.id, copy).length > 0 ||
    copiesIn(home, 'moved').length > 0 ||
    awaitsFirstUser(view, home, copy)
  );
}

/** Reports whether the data was adopted, restored or imported for a pinned service that has had no task since. */
const awaitsFirstUser = (view: View, { id }: Home, copy: VolumeCopy): boolean =>
  copy.users.length === 0 &&
  slotsMounting(view, id).some((slot) =>
    ownClaimsOf(view, slot).some(
      (claim) => claim.name === id && isRequired(view, slot, claim, copy),
    ),
  );
