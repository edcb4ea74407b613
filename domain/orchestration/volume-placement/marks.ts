import type { Task } from '../../model/objects.ts';
import type { MoveMark, VolumeCopy } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import type { Home } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { utcTime } from '../../common/words.ts';
import { ownClaimsOf, presentUsers, volumeNamesOf, writtenVolumesOf } from './claims.ts';
import { hostOfCopy, namesakesOf } from './copies.ts';

/*
 * Detects outdated copies of a volume. If the swarm's state is restored from a backup, the volume's record (`Home`) lacks later moves,
 * and would send tasks to the old node. A move therefore leaves a mark, with its time and target, on its source's disk. The rules:
 *
 * 1. The record has the time of a move (`movedAt`) before any disk has a mark with that time.
 * 2. Only a mark that is later than `movedAt` makes a copy outdated. So a mark never stops a task in a swarm that knows of the move, even
 *    if the marked copy is in use again and its node has not removed the mark.
 * 3. A pinned task does not start on an outdated copy. The task waits until a user chooses the volume's data, or until another task has
 *    written to the outdated copy (`continuingTask`).
 *
 * `domain/volumes/transfers/marking.ts` decides when marks are written and removed.
 */

/**
 * Reports whether a mark is from a move that the record lacks (rule 2). No mark counts if `movedAt` is undefined, as it is in the requests
 * of a leader that runs natswarm 0.7.
 */
export const isUnknownMove = (
  mark: MoveMark | undefined,
  movedAt: number | undefined,
): mark is MoveMark => mark !== undefined && movedAt !== undefined && mark.at > movedAt;

/** Returns the time of the last move that the record knows of, ms, or 0. */
export const lastMoveOf = ({ movedAt = 0 }: Home): number => movedAt;

/** Reports whether the copy is outdated. The record stores a copy's mark only if the mark is from an unknown move. */
export const isOutdatedCopy = (copy: VolumeCopy): copy is VolumeCopy & { mark: MoveMark } =>
  copy.mark !== undefined;

/** Reports whether the slot mounts the volume writable. An anonymous volume is not among the spec's names, and always counts as written. */
export const writesTo = (task: Task, name: string): boolean =>
  writtenVolumesOf(task).includes(name) || !volumeNamesOf(task).includes(name);

/**
 * Returns a task that has made the marked copy live again by writing to it, as under the policy `prefer` or on a 0.7 node. A task
 * that is not pinned cannot decide that for the pinned replicas of another service.
 */
export function continuingTask(
  view: View,
  { id }: Home,
  copy: VolumeCopy,
  { at }: MoveMark,
): Task | undefined {
  const pinned = presentUsers(view, id, copy).filter((slot) =>
    ownClaimsOf(view, slot).some(({ name, isPinned }) => name === id && isPinned),
  );
  const hasWritten = (task: Task): boolean =>
    (task.runningAt ?? 0) > at &&
    !backupPlanOf(task.spec) &&
    ownClaimsOf(view, task).some(({ name }) => name === id) &&
    writesTo(task, id);
  // The task was pinned to this data itself, or no other service is.
  const speaksForAll = ({ serviceId, localVolumes = [] }: Task): boolean =>
    localVolumes.some(({ name, isRequired }) => name === id && isRequired) ||
    pinned.every((slot) => slot.serviceId === serviceId);
  return [...view.tasksOfNode(copy.nodeId)].find((task) => hasWritten(task) && speaksForAll(task));
}

/**
 * Returns the first advice for an outdated copy. A node reports this text alone, because it does not know the swarm's other nodes.
 * @param target the name or ID by which a command refers to the move's target
 */
export const outdatedText = (name: string, mark: MoveMark, target = mark.hostname): string =>
  `volume ${name} was moved to node ${mark.hostname} at ${utcTime(mark.at)}, and the swarm's state is older than that. Use the newer data with "natswarm volume adopt ${shellWord(name)} --node ${shellWord(target)}"`;

/** Returns what names the node in a command. A restored swarm may list its hostname twice, once for a node that is down. */
export function nodeArgumentFor(view: View, place: Pick<MoveMark, 'nodeId' | 'hostname'>): string {
  const host = hostOfCopy(view, place);
  const isAmbiguous = [...view.list('node')].some(
    ({ id, description }) => id !== place.nodeId && description?.hostname === host,
  );
  return isAmbiguous ? place.nodeId : host;
}

/** Explains why a pinned task does not start on this copy, with the ways out. */
export function outdatedProblem(
  view: View,
  name: string,
  copy: VolumeCopy & { mark: MoveMark },
): string {
  const { mark } = copy;
  // The target has a new ID if it has joined again, or is the restored manager.
  const [namesake, other] = isNodeUp(view, mark.nodeId) ? [] : namesakesOf(view, mark);
  const target = { ...mark, nodeId: namesake && !other ? namesake.id : mark.nodeId };
  const advice = outdatedText(name, mark, nodeArgumentFor(view, target));
  const condition = isNodeUp(view, target.nodeId) ? '' : ', when that node is back in the swarm';
  return `${advice}${condition}. Only if that data is lost, return to the outdated copy with "natswarm volume adopt ${shellWord(name)} --node ${shellWord(nodeArgumentFor(view, copy))}"`;
}
