import { limits } from '../../common/limits.ts';
import type {
  CopyState,
  ErasureProof,
  MoveMark,
  Observation,
  VolumeCopy,
  VolumeTransfer,
} from '../../model/volume-home.ts';
import { type Home, homesOf, isHome, isSameCopy } from '../../store/homes.ts';
import {
  copiesIn,
  copyOn,
  isUnfinished,
  isUnused,
  replacedSets,
  seemsBlank,
  spareOf,
} from './copies.ts';
import { continuationsOf } from './lost-homes.ts';

/*
 * The state transitions of a local volume's copies. Each function returns the updated record (`Home`) or copy. A home is a copy that tasks
 * use; other copies are leftovers. A spare is a second Docker volume for incoming or replaced files. The rules:
 *
 * 1. A node erases a copy only after the state log has marked it (`erasingAt`).
 * 2. Setting `erasingAt` needs proof from the disks, obtained in the same decision: a complete, newer copy on a reachable node. If the user
 *    has accepted the loss of that particular copy, any home with data is enough. No proof is needed if the user has given up the volume.
 * 3. A home is never erased. One that has vanished from its disk is `missing`, and proves nothing.
 * 4. The state `moved` means that a home "continues" the copy's data: the home has the same data or a newer version. That ceases to be true
 *    when the volume gets unrelated data. `moved` copies then get another state, and pending erasures that rely on proof are withdrawn.
 * 5. Incoming data is written to a spare volume, and exchanged with the target when it is complete. The files that it displaces stay
 *    in the spare. A failed transfer changes neither the home nor the target.
 *
 * The removal of a whole stack is the only deletion outside these rules. It drops the record: see `domain/volumes/removal/cleanup.ts`.
 *
 * A copy's `users` are the slots (replicas, as `service.slot`) that belong to it. A home is `live` or `missing`. A leftover is:
 * - `found`: it exists on a node, but is not known to be related to the home. It may predate natswarm, or have never been used.
 * - `moved`: the source of a completed move.
 * - `abandoned`: a slot (`leftBy`) has continued elsewhere without this data.
 * - `replaced`: a user has chosen other data.
 * - `partial` or `staged`: incoming data, before or after the transfer's first full pass.
 *
 * Other fields of a copy:
 * - `isPruned` requests an erasure, and `proof` is what rule 2 requires for it: a `newer` copy, any `home` with data, or `none`.
 * - `isChosen` marks data that a user has restored or imported, and that may therefore begin a new backup history.
 * - `blank` marks an anonymous volume without files; with the value `new`, that still has to be confirmed.
 * - `dataId` identifies the data in a copy, and changes if the Docker volume is deleted and created again.
 * - `volume` is the name of the spare that holds a copy, and is undefined for a copy in the volume itself.
 * - `firstTasks` lists the tasks that were placed on a new home, until a container has started there.
 * - `mark` is a "move mark": a note on the copy's disk that the data was moved to another node. It is unrelated to `erasingAt`.
 *
 * A "transfer" is a move, restore, import or adoption. Its "exchange" swaps the files of the spare and the target (rule 5).
 *
 * Functions are named after the event that they apply: `vanished(home, copy)` returns the record after the copy has vanished.
 */

/** Returns the record with this copy added, or in place of the copy's earlier version. */
const withCopy = (home: Home, copy: VolumeCopy): Home => ({
  ...home,
  copies: home.copies.some((one) => isSameCopy(one, copy))
    ? home.copies.map((one) => (isSameCopy(one, copy) ? copy : one))
    : [...home.copies, copy],
});

/** Drops the record of a copy that no longer exists, or whose node was removed. */
export const forgotten = (home: Home, copy: VolumeCopy): Home => ({
  ...home,
  copies: home.copies.filter((one) => !isSameCopy(one, copy)),
});

/** Returns the copy as a leftover in this state, without the fields that tie slots to it. */
const leftover = (copy: VolumeCopy, state: CopyState): VolumeCopy => ({
  ...copy,
  state,
  users: [],
  scaledAway: undefined,
  firstTasks: undefined,
  leftBy: undefined,
});

const withErasureRequested = (copy: VolumeCopy, proof: ErasureProof): VolumeCopy => ({
  ...copy,
  isPruned: true,
  proof,
  error: undefined,
});

/** Withdraws the request to erase a copy. If the erasure may have begun, the copy no longer counts as complete. */
const withErasureWithdrawn = (copy: VolumeCopy, error?: string): VolumeCopy => ({
  ...copy,
  state: copy.erasingAt === undefined || copy.state === 'partial' ? copy.state : 'staged',
  isPruned: undefined,
  proof: undefined,
  erasingAt: undefined,
  error,
});

const mayBeOnlyCopy = ({ id }: Home): string =>
  `the home of volume ${id} has other data now, so this copy may be the only one of its data`;

/**
 * Applies rule 4, because the volume is about to get other data.
 * @param leftBy the slot that continues without its data, if no user has chosen that
 */
function superseded(home: Home, leftBy?: string): Home {
  const copies = home.copies.map((copy): VolumeCopy => {
    const erasureReliesOnHome = copy.isPruned && copy.proof !== 'none';
    const kept = erasureReliesOnHome ? withErasureWithdrawn(copy, mayBeOnlyCopy(home)) : copy;
    if (kept.state !== 'moved') return kept;
    return leftBy ? { ...kept, state: 'abandoned', leftBy } : { ...kept, state: 'replaced' };
  });
  // Earlier versions did not record which data the last backup was of, so the outgoing data's ID is stored for it now.
  const backup = { dataId: homesOf(home)[0]?.dataId ?? '', ...home.backup };
  return {
    ...home,
    copies,
    newHistoryAt: undefined,
    ...(home.lastBackupAt !== undefined && { backup }),
  };
}

/** Turns the `former` copies into leftovers with this state. A `missing` copy has no files, so it is dropped from the record. */
const retired = (home: Home, former: readonly VolumeCopy[], state: CopyState): Home => ({
  ...home,
  copies: home.copies.flatMap((copy) => {
    if (!former.some((one) => isSameCopy(one, copy))) return copy;
    return copy.state === 'missing' ? [] : leftover(copy, state);
  }),
});

/** Makes `target` the home, and gives it the users of the `former` copies. The `former` copies become leftovers with this state. */
const rehomed = (
  home: Home,
  target: VolumeCopy,
  former: readonly VolumeCopy[],
  state: CopyState,
): Home =>
  withCopy(
    { ...retired(home, former, state), isShared: undefined },
    {
      ...target,
      state: 'live',
      users: former.flatMap(({ users }) => users),
      blank: state === 'moved' && former[0]?.blank ? 'new' : undefined,
    },
  );

// ---- Tasks

/**
 * Records that the slot `user` uses `target` from now on, and takes the slot off the copy that it used before.
 * @param users the complete new list of users of `target`
 */
export function bound(
  home: Home,
  target: VolumeCopy,
  user: string,
  users: readonly string[],
): Home {
  const leavesData = home.copies.some((copy) => copy.users.includes(user));
  // A slot that leaves another copy behind, or that gives the volume its only home, starts on other data (rule 4).
  const base = leavesData || homesOf(home).length === 0 ? superseded(home) : home;
  const copies = base.copies.map((copy) => withoutUser(copy, user));
  // Only a report from the disk can show that a missing volume is back.
  const state = target.state === 'missing' ? 'missing' : 'live';
  return withCopy(
    { ...base, copies },
    { ...withErasureWithdrawn(target), state, users, leftBy: undefined },
  );
}

/** Takes a slot off a copy. A copy that loses its last user is `abandoned`, or only `found` if it has no files to leave behind. */
function withoutUser(copy: VolumeCopy, user: string): VolumeCopy {
  if (!copy.users.includes(user)) return copy;
  const remainingUsers = copy.users.filter((other) => other !== user);
  if (seemsBlank(copy) && remainingUsers.length === 0) return leftover(copy, 'found');
  const state = remainingUsers.length > 0 ? copy.state : 'abandoned';
  return { ...copy, users: remainingUsers, leftBy: user, state };
}

/** Records that a new task may write to this copy, so that earlier reports cease to prove that it is empty. */
export const reused = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, blank: 'new' });

/** Records that a task has started on its home. */
export const confirmed = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(home, { ...copy, confirmedAt: now });

/**
 * Updates the tasks that may yet be the first to start on a new home. If the list is empty, the home becomes an unused `found` copy, and
 * its slots may run on other nodes.
 * @param firstTasks undefined if a container may have started on it
 */
export function withFirstTasks(
  home: Home,
  copy: VolumeCopy,
  firstTasks: readonly string[] | undefined,
): Home {
  if (firstTasks?.length !== 0) return withCopy(home, { ...copy, firstTasks });
  return withCopy(home, { ...leftover(copy, 'found'), firstTasks, bytes: undefined });
}

/** Records that a task which ignores homes has started on a leftover. The task may write to it, so the home no longer has all its data. */
export const diverged = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, {
    ...withErasureWithdrawn(copy),
    state: copy.state === 'moved' ? 'found' : copy.state,
  });

// ---- Reports from the disks

/** Records that a search has found a volume of this name. */
export const discovered = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(home, { ...copy, state: home.isReleased ? 'replaced' : 'found', confirmedAt: now });

/** Records that the nodes mount the volume from network storage, so that it needs no home. */
export const shared = (home: Home): Home => ({
  ...home,
  isShared: true,
  copies: copiesIn(home, 'live').map((copy) => leftover(copy, 'found')),
});

/** Records that a copy which no service needs is gone. `wasDeleted` is not set for an anonymous volume, which no new service can use. */
export function deleted(home: Home, copy: VolumeCopy): Home {
  const hadData = isHome(copy) && copy.confirmedAt !== undefined;
  return { ...forgotten(home, copy), ...(hadData && !home.anonymousOf && { wasDeleted: true }) };
}

/** Records that a home is gone from its node's disk, although its data is still needed. */
export const vanished = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, state: 'missing', bytes: undefined });

/** Records that the home's server has rejoined as another node. Slots that were placed there meanwhile use the same data. */
export function rejoined(home: Home, copy: VolumeCopy, nodeId: string): Home {
  const users = [...copy.users, ...(copyOn(home, nodeId)?.users ?? [])];
  const fields = { nodeId, users: users.slice(0, limits.volumeUsersMax), scaledAway: undefined };
  return withCopy(forgotten(home, copy), { ...copy, ...fields, firstTasks: undefined });
}

/** Smaller changes of a size are not worth a record in the log. */
const sizeChangeMin = 0.02;

/** Applies a node's report that the copy exists. A different data ID than the recorded one means that it was deleted and created again. */
export function withObservation(
  home: Home,
  copy: VolumeCopy,
  report: Observation,
  now: number,
): Home {
  const observed = observedCopy(copy, report, now);
  // After `volume release`, an empty copy has no old data to protect, so it becomes `found`, which tasks may mount again.
  const isEmptyAfterRelease = home.isReleased && report.isEmpty && observed.state === 'replaced';
  if (isEmptyAfterRelease && !copy.volume && !copy.isPruned)
    return withCopy(home, { ...observed, state: 'found' });
  const isBackWithUnknownData = copy.state === 'missing' && copy.dataId === undefined;
  const wasRecreated = hasOtherData(copy, report) || isBackWithUnknownData;
  if (!wasRecreated) return withCopy(home, observed);
  // The volume was deleted and created again. A leftover loses its relation to the home, and a home now has other data (rule 4).
  if (!isHome(copy))
    return withCopy(home, {
      ...withErasureWithdrawn(observed, 'it has other data now'),
      state: 'found',
    });
  const recreated = { ...observed, confirmedAt: now, isChosen: undefined };
  return withCopy(superseded(home, copy.users[0]), recreated);
}

/** Reports whether the node has reported a different data ID than the recorded one. */
const hasOtherData = (copy: VolumeCopy, { dataId = copy.dataId }: Observation): boolean =>
  copy.dataId !== undefined && dataId !== copy.dataId;

/** Returns the copy with the reported facts. A `missing` copy is `live` again. */
function observedCopy(copy: VolumeCopy, report: Observation, now: number): VolumeCopy {
  const { size, dataId = copy.dataId, creator, isEmpty, realPath, isOnNetwork } = report;
  const { bytes = -1 } = copy;
  const wasMeasured = bytes >= 0;
  const isResized = typeof size === 'number' && Math.abs(size - bytes) > bytes * sizeChangeMin;
  const wasWritten = hasOtherData(copy, report) || (isResized && wasMeasured);
  // A node that could not inspect the files reports neither `isEmpty` nor their location.
  const wasInspected = isEmpty !== undefined;
  return {
    ...copy,
    dataId,
    ...(report.dataId !== undefined && { creator }),
    ...(wasInspected && { realPath, isOnNetwork }),
    // A copy on which no task has started ceases to count as unused when another program writes to it.
    ...(isUnused(copy) && wasWritten && { firstTasks: undefined }),
    state: copy.state === 'missing' ? 'live' : copy.state,
    ...(isResized && { bytes: size, confirmedAt: copy.confirmedAt ?? now }),
  };
}

/** Stores or clears a copy's move mark: a note on its disk that a move, unknown to the record, took the data elsewhere (`marks.ts`). */
export const marked = (home: Home, copy: VolumeCopy, mark: MoveMark | undefined): Home =>
  withCopy(home, { ...copy, mark });

/** Acknowledges the move marks of these copies, and all marks written until `at`, so that they do not keep a task from starting. */
export function acknowledged(home: Home, copies: readonly VolumeCopy[], at = 0): Home {
  const movedAt = Math.max(home.movedAt ?? 0, at, ...copies.map(({ mark }) => mark?.at ?? 0));
  const isAmong = (copy: VolumeCopy): boolean => copies.some((one) => isSameCopy(one, copy));
  return {
    ...home,
    movedAt: movedAt || undefined,
    copies: home.copies.map((copy) => (isAmong(copy) ? { ...copy, mark: undefined } : copy)),
  };
}

/**
 * Records that the slot `user` has continued on an outdated copy, and so has left the newer data behind.
 * @param target the copy that the move has created, if the swarm has its node
 */
export function continued(
  home: Home,
  copy: VolumeCopy,
  user: string,
  target: VolumeCopy | undefined,
): Home {
  const next = acknowledged(superseded(home), [copy]);
  if (target === undefined || isHome(target)) return next;
  return withCopy(next, { ...withErasureWithdrawn(target), state: 'abandoned', leftBy: user });
}

// ---- Commands

/** Applies `volume adopt`: makes the volume on the node of `target` the home, in place of the copies that `contendersOf` returns. */
export function adopted(home: Home, target: VolumeCopy, now: number): Home {
  const former = contendersOf(home, target);
  const recorded = copyOn(home, target.nodeId);
  const { state, dataId, isChosen } = recorded ?? {};
  const isHomeAlready = state === 'live' && homesOf(home).length === 1;
  const base = isHomeAlready ? home : superseded(home);
  const dataIdentity = state !== 'missing' && { dataId, isChosen };
  // Adopting a recorded copy overrides all move marks so far. If the record lacks the copy, the user was never shown its mark, so
  // that mark still counts.
  const withMarksCleared = recorded
    ? acknowledged(base, [recorded, ...former], now)
    : acknowledged(base, former);
  return rehomed(
    withMarksCleared,
    { ...target, ...dataIdentity, confirmedAt: now },
    former,
    'replaced',
  );
}

/**
 * Returns the copies that the adoption of `target` replaces: all copies that the volume's tasks use, or could have used. There is one
 * exception for a volume with several homes. If `target` is the source or destination of a move that the record lacks, the user only
 * chooses between that source and that destination, and the other homes stay.
 */
export function contendersOf(home: Home, target: VolumeCopy): readonly VolumeCopy[] {
  const homes = homesOf(home);
  const isChoiceFor = ({ mark, nodeId }: VolumeCopy): boolean =>
    mark !== undefined &&
    ([nodeId, mark.nodeId].includes(target.nodeId) || mark.hostname === target.hostname);
  const isContinued = (copy: VolumeCopy): boolean =>
    continuationsOf(home, copy).some((one) => isSameCopy(one, target));
  const outdated =
    homes.length > 1 ? (homes.find(isChoiceFor) ?? homes.find(isContinued)) : undefined;
  if (outdated) return homes.filter((copy) => copy === outdated || isSameCopy(copy, target));
  return home.copies.filter(
    (copy) => !copy.volume && (isHome(copy) || ['found', 'abandoned'].includes(copy.state)),
  );
}

/** Applies `volume release`: gives up the data of these homes, so that their users may start on an empty volume. */
export function givenUp(home: Home, homes: readonly VolumeCopy[]): Home {
  const former = [...homes, ...copiesIn(home, 'found')];
  const base = acknowledged(superseded(home), former);
  return { ...retired(base, former, 'replaced'), isReleased: true, survey: undefined };
}

/** Records that these users of a home do not wait for its node, which is being removed. */
export const withScaledAway = (home: Home, copy: VolumeCopy, scaledAway: readonly string[]): Home =>
  withCopy(home, { ...copy, scaledAway });

/** Records that the home's data has begun its backup history. */
export const historyBegun = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, isChosen: undefined });

/**
 * Records a user's request to delete the copy. A home in use is not deleted: only its `leftBy` is cleared, which acknowledges that a slot
 * has left data behind in that home.
 * @param isGivenUp the user has removed or released the whole volume
 */
export function pruned(home: Home, copy: VolumeCopy, isGivenUp: boolean): Home {
  if (isHome(copy) && !isGivenUp) return withCopy(home, { ...copy, leftBy: undefined });
  const old = leftover(copy, isHome(copy) ? 'replaced' : copy.state);
  // A user who deletes a `moved` copy relies on the newer copy at the move's destination, so that newer copy must be proven.
  const proof = copy.state === 'moved' ? 'newer' : 'home';
  return withCopy(home, withErasureRequested(old, isGivenUp ? 'none' : proof));
}

// ---- Erasure

/** Marks the copy for erasure, once rule 2 is met. */
export const erasing = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(
    { ...home, copies: home.copies.map((one) => (isHome(one) ? { ...one, seenAt: now } : one)) },
    { ...copy, erasingAt: now },
  );

/** Withdraws the erasure of a copy for which rule 2 is not met, and records why. */
export const erasureWithdrawn = (home: Home, copy: VolumeCopy, why: string): Home =>
  withCopy(home, withErasureWithdrawn(copy, why));

/** Records that something has written to a moved copy, whose data the home therefore does not continue. */
export const modified = (home: Home, copy: VolumeCopy, why: string): Home =>
  erasureRefused(home, { ...copy, state: copy.volume ? 'replaced' : 'found' }, why);

/** Withdraws an erasure that the node refused before it touched the copy. */
export const erasureRefused = (home: Home, copy: VolumeCopy, why: string): Home =>
  erasureWithdrawn(home, { ...copy, erasingAt: undefined }, why);

// ---- Transfers

/** Records that a transfer writes to this copy, or will make it the home. */
export const staging = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, withErasureWithdrawn(copy));

/** Returns the copy that receives a transfer's data: its spare or, without one, the target's own volume while that is unfinished. */
function stagedCopy(home: Home, { to, spare }: VolumeTransfer): VolumeCopy | undefined {
  const copy = spareOf(home, to, spare);
  return spare !== undefined || (copy && isUnfinished(copy)) ? copy : undefined;
}

/** Records that a transfer's first pass has delivered all files. */
export function firstPassDone(home: Home, transfer: VolumeTransfer): Home {
  const copy = stagedCopy(home, transfer);
  // A restore that an earlier version has begun has no spare. Its files cannot be reached, so its copy does not become `staged`.
  const isReachable = transfer.spare !== undefined || transfer.source.kind === 'move';
  return copy && isReachable ? withCopy(home, { ...copy, state: 'staged' }) : home;
}

/** Requests the erasure of what a failed transfer has received, unless the volume has got other data meanwhile (rule 4). */
function discarded(home: Home, { source, facts }: VolumeTransfer, copy: VolumeCopy): VolumeCopy {
  // The archive of an import and the snapshot of a restore still exist, so erasing the received data needs no proof.
  if (source.kind !== 'move') return withErasureRequested(copy, 'none');
  const origin = homesOf(home).find(({ nodeId }) => nodeId === source.from);
  const isContinued = origin && (facts?.dataId ?? origin.dataId) === origin.dataId;
  return isContinued
    ? withErasureRequested(copy, 'newer')
    : withErasureWithdrawn(copy, mayBeOnlyCopy(home));
}

/**
 * Updates the copies after a transfer has failed. Before the exchange, the received data is discarded. During the exchange, either volume
 * may hold the target's old files. The spare is then kept as `replaced`, unless those old files were only a `moved` copy.
 * @param target the target's own volume, if the transfer has ended during the exchange, which the node may yet complete
 */
export function aborted(home: Home, transfer: VolumeTransfer, target?: VolumeCopy): Home {
  const copy = stagedCopy(home, transfer);
  if (copy === undefined || transfer.source.kind === 'adopt') return home;
  if (target === undefined) return withCopy(home, discarded(home, transfer, copy));
  // The exchange may or may not have happened, so it is unknown which of the two volumes has which data.
  const unknown = { dataId: undefined, bytes: undefined };
  const spare = { ...copy, ...unknown };
  return withCopy(
    withCopy(home, { ...target, ...unknown }),
    target.state === 'moved' ? discarded(home, transfer, spare) : leftover(spare, 'replaced'),
  );
}

interface Arrival extends Pick<Observation, 'isEmpty'> {
  /** What the target had before, which is now in the spare. */
  readonly displaced?: Pick<Observation, 'dataId' | 'isEmpty'>;
}

/**
 * Completes a transfer: the target has the data, and becomes the home in place of the `former` copies.
 * - After a move, the `former` copies become `moved`. After any other transfer, they become `replaced`, and rule 4 applies.
 * - If the transfer used a spare, the spare now holds the target's old files, which are erased or kept (`withDisplacedFiles`).
 */
export function arrived(
  home: Home,
  transfer: VolumeTransfer,
  target: VolumeCopy,
  former: readonly VolumeCopy[],
  { isEmpty, displaced = {} }: Arrival = {},
): Home {
  const { kind } = transfer.source;
  // A restore also settles the data that tasks have left behind.
  const settled = kind === 'restore' ? copiesIn(home, 'abandoned') : [];
  const base =
    kind === 'move' ? home : retired(acknowledged(superseded(home), former), settled, 'replaced');
  const withNewHome = rehomed(
    kind === 'import' ? { ...base, seed: undefined } : base,
    { ...target, isChosen: isChosenAfter(transfer, former, isEmpty) },
    former,
    kind === 'move' ? 'moved' : 'replaced',
  );
  const staged = transfer.spare === undefined ? undefined : stagedCopy(home, transfer);
  if (staged === undefined) return withNewHome;
  const oldTarget = copyOn(base, transfer.to);
  const spare = {
    ...staged,
    bytes: oldTarget?.bytes,
    dataId: displaced.dataId,
    confirmedAt: target.confirmedAt,
  };
  return withDisplacedFiles(withNewHome, spare, oldTarget, displaced);
}

/** Returns the new home's `isChosen`. A move passes it on, and restored or imported data gets it. */
function isChosenAfter(
  { source }: VolumeTransfer,
  former: readonly VolumeCopy[],
  isEmpty: Observation['isEmpty'],
): VolumeCopy['isChosen'] {
  if (source.kind === 'move') return former[0]?.isChosen;
  if (source.kind === 'adopt') return undefined;
  // A deploy's empty import only sets the volume's owner.
  const isEmptyImplicitImport = source.kind === 'import' && source.isImplicit && isEmpty;
  return isEmptyImplicitImport ? undefined : true;
}

/**
 * Records the spare, which holds the target's old files after the exchange. They are erased if they are the unchanged source of an earlier
 * move, or empty. Otherwise they are kept as a `replaced` copy.
 * @param oldTarget the target's copy as it was recorded before the exchange
 */
function withDisplacedFiles(
  home: Home,
  spare: VolumeCopy,
  oldTarget: VolumeCopy | undefined,
  displaced: NonNullable<Arrival['displaced']>,
): Home {
  const { state, dataId = displaced.dataId } = oldTarget ?? {};
  const isUnchangedMoveSource = state === 'moved' && dataId === displaced.dataId;
  if (isUnchangedMoveSource)
    return withCopy(home, withErasureRequested(leftover(spare, 'moved'), 'newer'));
  const replaced = leftover(spare, 'replaced');
  if (displaced.isEmpty) return withCopy(home, withErasureRequested(replaced, 'none'));
  return trimmed(withCopy(home, replaced));
}

/** Limits the spares with files that `--overwrite` has displaced, by erasing the second oldest. The oldest has the original files. */
function trimmed(home: Home): Home {
  const sets = replacedSets(home);
  const [, second] = sets;
  return second && sets.length > limits.replacedCopiesMax
    ? withCopy(home, withErasureRequested(second, 'home'))
    : home;
}
