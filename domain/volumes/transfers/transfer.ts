import { limits } from '../../common/limits.ts';
import { isDown } from '../../model/node-state.ts';
import type { Task } from '../../model/objects.ts';
import {
  type Observation,
  transferSteps,
  type VolumeCopy,
  type VolumeFacts,
  type VolumeHome,
  type VolumeTransfer,
} from '../../model/volume-home.ts';
import { quorumsUsing, stopObstacle, usesAnyOf } from '../../orchestration/replicas/quorum.ts';
import { compact } from '../../common/compact.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, isHome } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { lastBackupOf } from '../../orchestration/volume-placement/backup-terms.ts';
import {
  type Claimant,
  evictions,
  presentUsers,
  slotNameOf,
  tasksUsing,
} from '../../orchestration/volume-placement/claims.ts';
import { copyOn, newCopy, putHome } from '../../orchestration/volume-placement/copies.ts';
import {
  aborted,
  arrived,
  firstPassDone,
  withObservation,
  staging,
} from '../../orchestration/volume-placement/lifecycle.ts';
import { lastMoveOf } from '../../orchestration/volume-placement/marks.ts';
import { fitObstacle } from './fit.ts';
import { pinsFollowing } from './pins.ts';

/**
 * Advances transfers: moves, imports, restores and adoptions of a spare. A spare is a second Docker volume that receives the data and is
 * then exchanged with the target volume. The steps are `inspect`, `prepare`, `copy`, `stop` (the volume's tasks), `finish` and, for a move
 * with a spare, `activate`. The last one makes the exchange. Each step is recorded before the next begins, so any leader can continue.
 */

/** The record of a volume that is being transferred. The record lists its copies; a copy that tasks use is called a home. */
export type Transferred = VolumeHome & { readonly transfer: VolumeTransfer };

/** What a node reports about one volume's step. */
export interface StepReport {
  readonly isDone: boolean;
  readonly copiedBytes?: number;
  readonly facts?: VolumeFacts;
  /** After `prepare` and after the exchange: the target has no data. */
  readonly isEmpty?: boolean;
  /** After the exchange: the identity of the target's data, and what is now in the spare. */
  readonly dataId?: string;
  readonly displaced?: Pick<Observation, 'dataId' | 'isEmpty'>;
  readonly warning?: string;
}

/**
 * Returns the next changes of a transfer, for one transaction. Its volumes advance together:
 * - An obstacle for any volume fails the whole transfer.
 * - The step `stop` waits until a move may stop the tasks. It then evicts them, and waits until they have ended.
 * - Any other step waits until it is reported as done for every volume. Meanwhile only the progress is recorded.
 * - Then every volume goes on to the next step. After the last step, services that are pinned to a directory follow it to the new node.
 * @param reports the nodes' reports on the current step, by volume name
 */
export function advanceTransfer(
  view: View,
  { id, step, source, to }: VolumeTransfer,
  reports: ReadonlyMap<string, StepReport>,
  now: number,
): readonly Change[] {
  const homes = volumesOfTransfer(view, id).filter(({ transfer }) => transfer.step === step);
  const obstacle = homes
    .map((home) => transferObstacle(view, home) ?? recreatedSourceError(home, reports.get(home.id)))
    .find(Boolean);
  if (obstacle !== undefined) return transferFailed(view, id, obstacle);
  if (step === 'stop') {
    const reason = source.kind === 'move' ? moveObstacle(view, homes, to, now) : undefined;
    if (reason !== undefined) return postponeStop(view, homes, reason, now);
    const users = homes.flatMap((home) => usersOf(view, home));
    // A task on a node that is down cannot report its end, so it is enough that it was told to stop.
    const mustWaitFor = ({ desired, nodeId }: Task): boolean =>
      isWanted(desired) || !isDown(view.node(nodeId));
    if (users.some(mustWaitFor)) return evictions(users);
  } else {
    const isStepDone = homes.every((home) => reports.get(home.id)?.isDone);
    if (!isStepDone) return homes.flatMap((home) => progressOf(home, reports.get(home.id), now));
  }
  return homes.flatMap((home) => {
    const report = reports.get(home.id);
    const isLastStep = step === lastStepOf(home.transfer);
    if (!isLastStep) return [putHome(afterStep(view, home, report, now))];
    return [
      putHome(afterLastStep(view, home, report, now)),
      ...pinsFollowing(view, home.id, home.transfer.to, now),
    ];
  });
}

/** Returns the records of all volumes in the transfer with this ID. One transfer may carry several volumes. */
export const volumesOfTransfer = (view: View, id: string): readonly Transferred[] =>
  [...view.where('home', 'transfer', id)] as Transferred[];

/** Returns the copies that the transfer supersedes. */
function formerCopies({ copies, transfer: { source } }: Transferred): readonly VolumeCopy[] {
  if (source.kind === 'move')
    return copies.filter((copy) => copy.state === 'live' && copy.nodeId === source.from);
  // New data supersedes all homes, and the copies that a search has found, except spares, which have their own `volume` name.
  return copies.filter((copy) => isHome(copy) || (copy.state === 'found' && !copy.volume));
}

const lastStepOf = ({ source, spare }: VolumeTransfer): VolumeTransfer['step'] =>
  source.kind === 'move' && spare !== undefined ? 'activate' : 'finish';

/**
 * Reports whether the transfer can no longer be cancelled, because the target is exchanging the old files for the new ones. Until it
 * reports the result, tasks may use neither the old files nor the new ones. `to` is the ID of the target node.
 */
export function isIrreversible(view: View, { source, step, to }: VolumeTransfer): boolean {
  // A move can still be cancelled if its target is down, because the source has the same data.
  if (source.kind === 'move') return step === 'activate' && !isDown(view.node(to));
  return step === 'finish' && view.node(to) !== undefined;
}

/** Returns why the state shows that the transfer cannot continue, or undefined if it can. */
export function transferObstacle(view: View, home: Transferred): string | undefined {
  const { source, to } = home.transfer;
  if (isIrreversible(view, home.transfer)) return undefined;
  const nodeIds = source.kind === 'move' ? [to, source.from] : [to];
  const downNodeId = nodeIds.find((id) => isDown(view.node(id)));
  if (downNodeId !== undefined) return `node ${hostOfNode(view, downNodeId)} is down`;
  const hasLeft =
    source.kind === 'move' &&
    (formerCopies(home).length === 0 || copyOn(home, to)?.state === 'live');
  return hasLeft ? `the tasks of volume ${home.id} have changed their node` : undefined;
}

/**
 * Returns why a move of these volumes may not stop the members of a replicated database that use them, or undefined if it may.
 * @param isLastCheck whether the stop would follow at once, so that the members' due reports must have arrived
 */
export function memberObstacle(
  view: View,
  homes: readonly Home[],
  now: number,
  isLastCheck = false,
): string | undefined {
  const names = homes.map(({ id }) => id);
  return stopObstacle(
    view,
    quorumsUsing(view, names),
    (one) => usesAnyOf(view, one, names),
    now,
    isLastCheck,
  );
}

/** Returns the tasks that use the copies which the transfer supersedes. */
const usersOf = (view: View, home: Transferred): readonly Task[] =>
  formerCopies(home).flatMap(({ nodeId }) => tasksUsing(view, home.id, nodeId));

const isServing = ({ desired, displaced }: Task): boolean => desired === 'running' && !displaced;

/** Returns the replicas that moves have already stopped, and that will need capacity on this node. */
const arrivingOn = (view: View, nodeId: string): readonly Claimant[] =>
  [...view.list('home')]
    .filter((home): home is Home & Transferred => home.transfer?.to === nodeId)
    .filter(({ transfer }) => transferSteps.indexOf(transfer.step) >= transferSteps.indexOf('stop'))
    .filter((home) => home.transfer.source.kind === 'move' && !usersOf(view, home).some(isServing))
    .flatMap((home) => formerCopies(home).flatMap((copy) => presentUsers(view, home.id, copy)));

/**
 * Returns why a move may not stop the volumes' tasks now. During the copy, another database member may have stopped, or the target may have
 * filled up.
 */
function moveObstacle(
  view: View,
  homes: readonly Transferred[],
  to: string,
  now: number,
): string | undefined {
  const quorumObstacle = memberObstacle(view, homes, now, true);
  const serving = homes.flatMap((home) => usersOf(view, home)).filter(isServing);
  if (quorumObstacle !== undefined || serving.length === 0) return quorumObstacle;
  const bySlot = new Map(
    [...arrivingOn(view, to), ...serving].map((one) => [slotNameOf(one), one]),
  );
  return fitObstacle(view, [...bySlot.values()], to, now);
}

/** Records why the `stop` step waits. It fails the transfer after a time limit, because the volume's backups wait for the move. */
function postponeStop(
  view: View,
  homes: readonly Transferred[],
  reason: string,
  now: number,
): readonly Change[] {
  const { id = '', waiting } = homes[0]?.transfer ?? {};
  const since = waiting?.since ?? now;
  if (now - since >= limits.memberWaitMs) return transferFailed(view, id, reason);
  if (waiting?.reason === reason) return [];
  return homes.map((home) =>
    putHome({ ...home, transfer: { ...home.transfer, waiting: { since, reason } } }),
  );
}

/** Ends a transfer as failed, and records the error for each of its volumes. The volumes keep their present homes. */
export const transferFailed = (view: View, id: string, error: string): readonly Change[] =>
  volumesOfTransfer(view, id).map((home) => {
    const { transfer } = home;
    // In the last step, this volume may already have been exchanged although another volume of the transfer has failed.
    const mayBeExchanged = transfer.step === 'activate';
    const target = copyOn(home, transfer.to) ?? newCopy(view, transfer.to, 'replaced');
    return putHome({
      ...aborted(home, transfer, mayBeExchanged ? target : undefined),
      transfer: undefined,
      lastTransfer: { id, error: error.slice(0, limits.statusTextLengthMax) },
    });
  });

/**
 * Returns an error if the source has a different data ID than recorded. Only a measurement can determine whether such a volume has new
 * data, or is merely an empty replacement of the missing one.
 */
function recreatedSourceError(
  home: Transferred,
  report: StepReport | undefined,
): string | undefined {
  const recorded = formerCopies(home)[0]?.dataId;
  const found = report?.facts?.dataId;
  return recorded && found && found !== recorded
    ? `volume ${home.id} was deleted and created again: check it with "natswarm volume ls"`
    : undefined;
}

function progressOf(
  home: Transferred,
  report: StepReport | undefined,
  now: number,
): readonly Change[] {
  const { copiedBytes = 0 } = report ?? {};
  const isDue =
    copiedBytes > (home.transfer.copiedBytes ?? 0) &&
    now - home.meta.updatedAt >= limits.progressEveryMsMin;
  return isDue ? [putHome({ ...home, transfer: { ...home.transfer, copiedBytes } })] : [];
}

/** Reports whether the recorded backup belongs to the data that the transfer delivers. */
function keepsBackups(home: Transferred): boolean {
  const { source } = home.transfer;
  if (source.kind === 'move') return lastBackupOf(home) !== undefined;
  return source.kind === 'restore' && source.volume === home.id && home.lastBackupAt !== undefined;
}

/** Returns the volume's record after a successful transfer: the target's copy is now its home. */
function afterLastStep(
  view: View,
  home: Transferred,
  report: StepReport | undefined,
  now: number,
): Home {
  const { transfer } = home;
  const { dataId, warning } = report ?? {};
  const target = { ...newCopy(view, transfer.to, 'live'), confirmedAt: now, dataId };
  const record = arrived(home, transfer, target, formerCopies(home), report);
  const backupFields = keepsBackups(home) ? { backup: { ...home.backup, dataId } } : {};
  return {
    ...record,
    ...backupFields,
    transfer: undefined,
    lastTransfer: compact({ id: transfer.id, warning: warning ?? transfer.warning }),
  };
}

/** Returns the volume's record with its transfer advanced to the next step, and with what the completed step has shown. */
function afterStep(
  view: View,
  home: Transferred,
  report: StepReport | undefined,
  now: number,
): Home {
  const { transfer } = home;
  const { step, to } = transfer;
  const { facts, isEmpty, warning } = report ?? {};
  const nextStep = transferSteps[transferSteps.indexOf(step) + 1] ?? step;
  const inspected = facts && step === 'inspect' ? { facts } : {};
  const warned = warning ? { warning } : {};
  const after = { ...home, transfer: { ...transfer, step: nextStep, ...inspected, ...warned } };
  const [source] = formerCopies(home);
  if (step === 'inspect' && source)
    return withObservation(after, source, { size: 'unknown', dataId: facts?.dataId }, now);
  if (step === 'copy') return firstPassDone(after, transfer);
  // In the next step the source's disk gets a mark that says its data has moved away, so the record must know of the move first.
  if (nextStep === 'activate') return { ...after, movedAt: Math.max(now, lastMoveOf(home) + 1) };
  // A transfer that an earlier version began has no spare, so the target's own volume receives the data. If that was empty and is no
  // home, it is recorded as a `partial` copy.
  const targetCopy = copyOn(home, to);
  const isTargetHome = targetCopy !== undefined && isHome(targetCopy);
  const fillsTargetDirectly =
    step === 'prepare' && transfer.spare === undefined && isEmpty && !isTargetHome;
  return fillsTargetDirectly ? staging(after, newCopy(view, to, 'partial')) : after;
}
