import { limits } from '../limits.ts';
import type {
  CopyState,
  ErasureProof,
  MoveMark,
  Observation,
  VolumeCopy,
  VolumeTransfer,
} from '../model/volume-home.ts';
import { type Home, homesOf, isHome, isSameCopy } from '../store/homes.ts';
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
 * Every transition of a volume's copies. The rules:
 *
 * 1. A node erases a copy only after the state log has marked it (`erasingAt`).
 * 2. The mark needs proof from the disks, obtained in the same decision: a complete, newer copy on a reachable node. If the user has
 *    accepted the loss of that particular copy, any home with data is enough. Only a volume that the user has given up needs none.
 * 3. A home is never erased. One that has vanished from its disk is `missing`, and proves nothing.
 * 4. `moved` means that a home continues this data. When the volume gets any other data, that ceases to be true: such copies are
 *    relabelled, and pending erasures are withdrawn, because they were requested on other grounds.
 * 5. Incoming data is written to a spare volume, and exchanged with the target when it is complete. The files that it displaces stay
 *    in the spare. A failed transfer changes neither the home nor the target.
 */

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

const leftover = (copy: VolumeCopy, state: CopyState): VolumeCopy => ({
  ...copy,
  state,
  users: [],
  scaledAway: undefined,
  firstTasks: undefined,
  leftBy: undefined,
});

const doomed = (copy: VolumeCopy, proof: ErasureProof): VolumeCopy => ({
  ...copy,
  isPruned: true,
  proof,
  error: undefined,
});

/** Withdraws the request to erase a copy. One whose erasure may have begun no longer counts as complete. */
const spared = (copy: VolumeCopy, error?: string): VolumeCopy => ({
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
 * Rule 4: the volume is about to get other data.
 * @param leftBy the slot that continues without its data, if no user has chosen that
 */
function superseded(home: Home, leftBy?: string): Home {
  const copies = home.copies.map((copy): VolumeCopy => {
    const isPending = copy.isPruned && copy.proof !== 'none';
    const rest = isPending ? spared(copy, mayBeOnlyCopy(home)) : copy;
    if (rest.state !== 'moved') return rest;
    return leftBy ? { ...rest, state: 'abandoned', leftBy } : { ...rest, state: 'replaced' };
  });
  // earlier versions did not record whose backup it was
  const backup = { dataId: homesOf(home)[0]?.dataId ?? '', ...home.backup };
  return {
    ...home,
    copies,
    newHistoryAt: undefined,
    ...(home.lastBackupAt !== undefined && { backup }),
  };
}

/** Turns these copies into leftovers. A missing one leaves nothing. */
const retired = (home: Home, former: readonly VolumeCopy[], state: CopyState): Home => ({
  ...home,
  copies: home.copies.flatMap((copy) => {
    if (!former.some((one) => isSameCopy(one, copy))) return copy;
    return copy.state === 'missing' ? [] : leftover(copy, state);
  }),
});

/** Makes a node the home in place of the `former` copies, whose users follow. */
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

/** A slot uses the volume on the node of `own` from now on. `users` are all of that copy's users. */
export function bound(home: Home, own: VolumeCopy, user: string, users: readonly string[]): Home {
  const leavesData = home.copies.some((copy) => copy.users.includes(user));
  const base = leavesData || homesOf(home).length === 0 ? superseded(home) : home;
  const copies = base.copies.map((copy): VolumeCopy => {
    if (!copy.users.includes(user)) return copy;
    const others = copy.users.filter((other) => other !== user);
    // No data is left behind in an empty volume.
    if (seemsBlank(copy) && others.length === 0) return leftover(copy, 'found');
    return {
      ...copy,
      users: others,
      leftBy: user,
      state: others.length > 0 ? copy.state : 'abandoned',
    };
  });
  // only the disk can show that a missing volume is back
  const state = own.state === 'missing' ? 'missing' : 'live';
  return withCopy({ ...base, copies }, { ...spared(own), state, users, leftBy: undefined });
}

/** A new task may write to this copy, so earlier reports no longer prove that it is empty. */
export const reused = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, blank: 'new' });

/** A task has started on its home. */
export const confirmed = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(home, { ...copy, confirmedAt: now });

/**
 * Updates the tasks that may yet be the first to start on a new home. Without any left, it is unused, and its slots may run elsewhere.
 * @param firstTasks undefined if a container may have started on it
 */
export function awaiting(
  home: Home,
  copy: VolumeCopy,
  firstTasks: readonly string[] | undefined,
): Home {
  if (firstTasks?.length !== 0) return withCopy(home, { ...copy, firstTasks });
  return withCopy(home, { ...leftover(copy, 'found'), firstTasks, bytes: undefined });
}

/** A task that ignores homes has started on a leftover, which the home therefore no longer continues. */
export const diverged = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...spared(copy), state: copy.state === 'moved' ? 'found' : copy.state });

// ---- Reports from the disks

/** A search has found a volume of this name. */
export const discovered = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(home, { ...copy, state: home.isReleased ? 'replaced' : 'found', confirmedAt: now });

/** The nodes mount it from network storage, so it needs no home. */
export const shared = (home: Home): Home => ({
  ...home,
  isShared: true,
  copies: copiesIn(home, 'live').map((copy) => leftover(copy, 'found')),
});

/** A copy that no service needs is gone. No new service can use an anonymous volume, so that leaves no mark. */
export function deleted(home: Home, copy: VolumeCopy): Home {
  const hadData = isHome(copy) && copy.confirmedAt !== undefined;
  return { ...forgotten(home, copy), ...(hadData && !home.anonymousOf && { wasDeleted: true }) };
}

export const vanished = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, state: 'missing', bytes: undefined });

/** The home's server has joined again as another node. Slots that were placed there meanwhile use the same data. */
export function rejoined(home: Home, copy: VolumeCopy, nodeId: string): Home {
  const users = [...copy.users, ...(copyOn(home, nodeId)?.users ?? [])];
  const fields = { nodeId, users: users.slice(0, limits.volumeUsersMax), scaledAway: undefined };
  return withCopy(forgotten(home, copy), { ...copy, ...fields, firstTasks: undefined });
}

/** Smaller changes of a size are not worth a record in the log. */
const sizeChangeMin = 0.02;

/** The copy's volume exists. Another ID than the recorded one means that it was deleted and created again. */
export function seen(
  home: Home,
  copy: VolumeCopy,
  { size, dataId = copy.dataId, isEmpty, realPath, isOnNetwork }: Observation,
  now: number,
): Home {
  const isOther = copy.dataId !== undefined && dataId !== copy.dataId;
  const wasMissing = copy.state === 'missing';
  const { bytes = -1 } = copy;
  const isResized = typeof size === 'number' && Math.abs(size - bytes) > bytes * sizeChangeMin;
  const next: VolumeCopy = {
    ...copy,
    dataId,
    // a node that could not look at the files reports none of these
    ...(isEmpty !== undefined && { realPath, isOnNetwork }),
    // someone else has written to an unused copy
    ...(isUnused(copy) && (isOther || (isResized && bytes >= 0)) && { firstTasks: undefined }),
    state: wasMissing ? 'live' : copy.state,
    ...(isResized && { bytes: size, confirmedAt: copy.confirmedAt ?? now }),
  };
  const isReplaced = isOther || (wasMissing && copy.dataId === undefined);
  // nothing keeps a released volume's tasks from an empty one
  const isBlank =
    home.isReleased && isEmpty && next.state === 'replaced' && !copy.volume && !copy.isPruned;
  if (isBlank) return withCopy(home, { ...next, state: 'found' });
  if (!isReplaced) return withCopy(home, next);
  if (!isHome(copy))
    return withCopy(home, { ...spared(next, 'it has other data now'), state: 'found' });
  const fresh = { ...next, confirmedAt: now, isChosen: undefined };
  return withCopy(superseded(home, copy.users[0]), fresh);
}

/** Records the mark of a move that the record did not know of, or that the copy has none (`marks.ts`). */
export const marked = (home: Home, copy: VolumeCopy, mark: MoveMark | undefined): Home =>
  withCopy(home, { ...copy, mark });

/** The marks of these copies, and all that were written until `at`, no longer keep a task from starting. */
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
 * The slot `user` has continued on an outdated copy, and so has left the newer data behind.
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
  return withCopy(next, { ...spared(target), state: 'abandoned', leftBy: user });
}

// ---- Commands

/** The volume on the node of `target` becomes the home in place of its contenders. */
export function adopted(home: Home, target: VolumeCopy, now: number): Home {
  const former = contendersOf(home, target);
  const own = copyOn(home, target.nodeId);
  const { state, dataId, isChosen } = own ?? {};
  const isHomeAlready = state === 'live' && homesOf(home).length === 1;
  const base = isHomeAlready ? home : superseded(home);
  const known = state !== 'missing' && { dataId, isChosen };
  // The user cannot know of a mark on a copy that the record lacks, so that one still counts.
  const chosen = own ? acknowledged(base, [own, ...former], now) : acknowledged(base, former);
  return rehomed(chosen, { ...target, ...known, confirmedAt: now }, former, 'replaced');
}

/**
 * Returns the copies that the adoption of `target` replaces: those that the volume's tasks use, or could have used. A choice between
 * a home and the target of its unrecorded move leaves the other homes of a split volume alone.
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

/** The users of these homes may start on an empty volume. */
export function givenUp(home: Home, homes: readonly VolumeCopy[]): Home {
  const former = [...homes, ...copiesIn(home, 'found')];
  const base = acknowledged(superseded(home), former);
  return { ...retired(base, former, 'replaced'), isReleased: true, survey: undefined };
}

/** These users of a home do not wait for its node, which is being removed. */
export const dispensed = (home: Home, copy: VolumeCopy, scaledAway: readonly string[]): Home =>
  withCopy(home, { ...copy, scaledAway });

/** The home's data has begun its backup history. */
export const historyBegun = (home: Home, copy: VolumeCopy): Home =>
  withCopy(home, { ...copy, isChosen: undefined });

/**
 * A user wants the copy deleted. For a home in use, that only acknowledges the data which a slot has left in it.
 * @param isGivenUp the user has removed or released the whole volume
 */
export function pruned(home: Home, copy: VolumeCopy, isGivenUp: boolean): Home {
  if (isHome(copy) && !isGivenUp) return withCopy(home, { ...copy, leftBy: undefined });
  const old = leftover(copy, isHome(copy) ? 'replaced' : copy.state);
  // whoever deletes a moved copy relies on the newer one
  const proof = copy.state === 'moved' ? 'newer' : 'home';
  return withCopy(home, doomed(old, isGivenUp ? 'none' : proof));
}

// ---- Erasure

/** Rule 2 is met. */
export const erasing = (home: Home, copy: VolumeCopy, now: number): Home =>
  withCopy(
    { ...home, copies: home.copies.map((one) => (isHome(one) ? { ...one, seenAt: now } : one)) },
    { ...copy, erasingAt: now },
  );

/** Rule 2 is not met. */
export const kept = (home: Home, copy: VolumeCopy, why: string): Home =>
  withCopy(home, spared(copy, why));

/** Something has written to a moved copy, which the home therefore does not continue. */
export const modified = (home: Home, copy: VolumeCopy, why: string): Home =>
  untouched(home, { ...copy, state: copy.volume ? 'replaced' : 'found' }, why);

/** The node has refused before it touched the copy. */
export const untouched = (home: Home, copy: VolumeCopy, why: string): Home =>
  kept(home, { ...copy, erasingAt: undefined }, why);

// ---- Transfers

/** The transfer writes to this copy, or will make it the home. */
export const staging = (home: Home, copy: VolumeCopy): Home => withCopy(home, spared(copy));

function stagedCopy(home: Home, { to, spare }: VolumeTransfer): VolumeCopy | undefined {
  const copy = spareOf(home, to, spare);
  return spare !== undefined || (copy && isUnfinished(copy)) ? copy : undefined;
}

/** All files have arrived once. */
export function passed(home: Home, transfer: VolumeTransfer): Home {
  const copy = stagedCopy(home, transfer);
  // a restore that an earlier version has begun has no spare, and its files are out of reach
  const isReachable = transfer.spare !== undefined || transfer.source.kind === 'move';
  return copy && isReachable ? withCopy(home, { ...copy, state: 'staged' }) : home;
}

/** Requests the erasure of what a failed transfer has received, unless the volume has got other data meanwhile (rule 4). */
function discarded(home: Home, { source, facts }: VolumeTransfer, copy: VolumeCopy): VolumeCopy {
  // an archive or a snapshot is still where it came from
  if (source.kind !== 'move') return doomed(copy, 'none');
  const origin = homesOf(home).find(({ nodeId }) => nodeId === source.from);
  const isContinued = origin && (facts?.dataId ?? origin.dataId) === origin.dataId;
  return isContinued ? doomed(copy, 'newer') : spared(copy, mayBeOnlyCopy(home));
}

/** @param target the target's own volume, if the transfer has ended during the exchange, which the node may yet complete */
export function aborted(home: Home, transfer: VolumeTransfer, target?: VolumeCopy): Home {
  const copy = stagedCopy(home, transfer);
  if (copy === undefined || transfer.source.kind === 'adopt') return home;
  if (target === undefined) return withCopy(home, discarded(home, transfer, copy));
  // either volume may have the data of the other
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

/** The target has the data, and becomes the home in place of the `former` copies. */
export function arrived(
  home: Home,
  transfer: VolumeTransfer,
  target: VolumeCopy,
  former: readonly VolumeCopy[],
  { isEmpty, displaced = {} }: Arrival = {},
): Home {
  const { kind } = transfer.source;
  // a restore also answers for the data that tasks have left behind
  const answered = kind === 'restore' ? copiesIn(home, 'abandoned') : [];
  const base =
    kind === 'move' ? home : retired(acknowledged(superseded(home), former), answered, 'replaced');
  const isBlank = transfer.source.kind === 'import' && transfer.source.isImplicit && isEmpty;
  const isChosen =
    kind === 'move' ? former[0]?.isChosen : (kind !== 'adopt' && !isBlank) || undefined;
  const next = rehomed(
    kind === 'import' ? { ...base, seed: undefined } : base,
    { ...target, isChosen },
    former,
    kind === 'move' ? 'moved' : 'replaced',
  );
  const staged = transfer.spare === undefined ? undefined : stagedCopy(home, transfer);
  if (staged === undefined) return next;
  const { state, bytes, dataId = displaced.dataId } = copyOn(base, transfer.to) ?? {};
  const spare = { ...staged, bytes, dataId: displaced.dataId, confirmedAt: target.confirmedAt };
  const isOutdated = state === 'moved' && dataId === displaced.dataId;
  if (isOutdated) return withCopy(next, doomed(leftover(spare, 'moved'), 'newer'));
  const replaced = leftover(spare, 'replaced');
  return displaced.isEmpty
    ? withCopy(next, doomed(replaced, 'none'))
    : trimmed(withCopy(next, replaced));
}

/** Bounds the files that `--overwrite` has displaced. The oldest stay, because they are what a series of attempts began with. */
function trimmed(home: Home): Home {
  const sets = replacedSets(home);
  const [, second] = sets;
  return second && sets.length > limits.replacedCopiesMax
    ? withCopy(home, doomed(second, 'home'))
    : home;
}
