import type { BackupTerms } from '../../model/backup-terms.ts';
import { textDigest } from '../../orchestration/network/table-digest.ts';
import { shellWord } from '../../common/shell.ts';
import { sizeText } from '../../orchestration/volume-placement/overwrite.ts';
import { utcTime } from '../../common/words.ts';

/*
 * Decisions about the snapshots in one volume's repository.
 *
 * - A "run" is one execution of a backup. All snapshots that the run stores have the same tag `run`.
 * - An "identity" (`dataId`, the tag `data`) identifies a volume's data, and changes when the volume is deleted and created again.
 * - A "history" is the series of snapshots of the same data. Retention applies to each history separately.
 * - Data without snapshots begins a history only if the repository has no data, or with a user's consent.
 * - A node of version 60a07b41 stores snapshots without an identity (`initialHistory`), and a volume that moves through such a node loses
 *   its identity. If the swarm knows that the data is still the same, the data inherits the old history. Its new snapshots then carry
 *   "claims": tags that name the identities which they continue.
 * - A snapshot counts only if it is complete, which is known only after restic has stored the snapshot. The tag `complete` is then added.
 *   Adding tags needs an exclusive lock. Where that is impossible, the tags go on a "receipt": a tiny extra snapshot of the same run.
 * - A run's "first pass" is a snapshot that is read while the volume's containers still run. The latest backup's first pass is kept as
 *   the parent snapshot for the next run. The first passes of runs that have failed since then are kept as a last resort, and are
 *   restored only if a user names their ID.
 */

/** A snapshot as restic lists it. */
export interface StoredSnapshot {
  readonly id: string;
  /** The creation time, in ms since the epoch. */
  readonly at: number;
  readonly tags: readonly string[];
  /** The size. It is unknown for snapshots of restic before 0.17. */
  readonly bytes?: number | undefined;
  /** The number of files, without directories. It is unknown if the size is. */
  readonly files?: number | undefined;
}

/** A complete backup. */
export interface Snapshot extends StoredSnapshot {
  readonly history: string;
  /** The IDs of all snapshots that its run stored, including a receipt and a first pass. */
  readonly parts: readonly string[];
  /** Set if the snapshot is only the first pass of a failed run. */
  readonly isInconsistent?: true;
}

/** The identity and history of snapshots that have no tag `data`. */
export const initialHistory = 'initial';
export const snapshotTags = {
  complete: 'complete',
  receipt: 'receipt',
  empty: 'empty',
  firstPass: 'first-pass',
  singleFile: 'single-file',
} as const;

/** Returns the value of the tag `name=value`, '' for a bare tag, or undefined if the tag is absent. */
export const tagOf = ({ tags }: Pick<StoredSnapshot, 'tags'>, name: string): string | undefined =>
  tags.find((tag) => tag.split('=')[0] === name)?.slice(name.length + 1);

export const hasTag = (snapshot: Pick<StoredSnapshot, 'tags'>, name: string): boolean =>
  tagOf(snapshot, name) !== undefined;

const identityOf = (snapshot: StoredSnapshot): string => tagOf(snapshot, 'data') ?? initialHistory;

/** The tag `inherits=ID` is a claim: it says that the snapshot continues the history of the data with that identity. */
const claimPrefix = 'inherits=';
const claimsOf = ({ tags }: StoredSnapshot): readonly string[] =>
  tags.filter((tag) => tag.startsWith(claimPrefix)).map((tag) => tag.slice(claimPrefix.length));

/** Returns the complete backups among the stored snapshots, oldest first, each with its history. */
export function completeSnapshots(stored: readonly StoredSnapshot[]): readonly Snapshot[] {
  const runs = Map.groupBy(stored, (one) => tagOf(one, 'run') ?? one.id);
  const complete = [...runs.values()].flatMap((parts) => {
    const snapshot = completeSnapshotOfRun(parts);
    return snapshot ? { ...snapshot, parts: parts.map(({ id }) => id) } : [];
  });
  complete.sort((a, b) => a.at - b.at);
  // This maps each claimed identity to the identity that continues it, so that the snapshots of both identities form one history.
  const heirs = new Map(
    complete.flatMap((one) => claimsOf(one).map((old) => [old, identityOf(one)])),
  );
  return complete.map((one) => {
    const history = heirs.get(identityOf(one)) ?? identityOf(one);
    return hasTag(one, snapshotTags.empty) ? { ...one, history, bytes: 0 } : { ...one, history };
  });
}

/** Returns the complete snapshot among those of one run, or undefined if the run has none. A receipt's tags count as the snapshot's. */
function completeSnapshotOfRun(parts: readonly StoredSnapshot[]): StoredSnapshot | undefined {
  const tagged = parts.find((one) => hasTag(one, snapshotTags.complete));
  if (tagged) return tagged;
  const receipt = parts.find((one) => hasTag(one, snapshotTags.receipt));
  if (!receipt) return undefined;
  // A receipt's tag has the start of the ID of the snapshot that it declares complete. '-' matches no ID.
  const idPrefix = tagOf(receipt, snapshotTags.receipt) || '-';
  const declared = parts.find(({ id }) => id.startsWith(idPrefix));
  return declared && { ...declared, tags: [...declared.tags, ...receipt.tags] };
}

/** Returns the first pass of the run that made this backup, if the repository still has that first pass. */
export const firstPassOf = (
  stored: readonly StoredSnapshot[],
  { parts }: Snapshot,
): StoredSnapshot | undefined =>
  stored.find((one) => parts.includes(one.id) && hasTag(one, snapshotTags.firstPass));

/** Returns the snapshots that incomplete runs left behind, oldest first. */
function leftoversIn(stored: readonly StoredSnapshot[]): readonly StoredSnapshot[] {
  const completed = new Set(completeSnapshots(stored).flatMap(({ parts }) => parts));
  return stored
    .filter((one) => hasTag(one, 'run') && !completed.has(one.id))
    .sort((a, b) => a.at - b.at);
}

/** Returns the complete snapshots and the first passes of failed runs, oldest first. */
export function listedSnapshots(stored: readonly StoredSnapshot[]): readonly Snapshot[] {
  const inconsistent = leftoversIn(stored)
    .filter((one) => hasTag(one, snapshotTags.firstPass))
    .map(
      (one): Snapshot => ({
        ...one,
        history: identityOf(one),
        parts: [one.id],
        isInconsistent: true,
      }),
    );
  return [...completeSnapshots(stored), ...inconsistent].sort((a, b) => a.at - b.at);
}

const inconsistentRetained = 3;

/** Returns the IDs of failed runs' snapshots to forget before a run, so that repeated failures do not fill the repository. */
export function surplusLeftovers(
  stored: readonly StoredSnapshot[],
  dataId: string,
): readonly string[] {
  const leftovers = leftoversIn(stored).filter((one) => identityOf(one) === dataId);
  const firstPasses = leftovers.filter((one) => hasTag(one, snapshotTags.firstPass));
  // The newest first passes stay, and so does everything after the oldest of them.
  const retainedSince = firstPasses.at(-inconsistentRetained)?.at ?? 0;
  return leftovers.filter(({ at }) => at < retainedSince).map(({ id }) => id);
}

/**
 * Returns the tags that assign the next snapshot to a history, and that history's latest snapshot. The first case that applies wins:
 * - The repository is empty, or already has a history of this data: use the data's own history.
 * - The task has no `terms`: continue the newest history if that has no identity, and otherwise begin a new history.
 * - The leader knows of no change of the data (`mayInherit`), and the newest history began without an identity: continue that history.
 * - No snapshot has a file, or the leader allows a new history (`mayBranch`): begin a new history.
 * - Otherwise throw, because the repository holds only backups of other data.
 * @param terms absent in a task stored by version 60a07b41, which had neither data identities nor user consent
 */
export function nextHistory(
  snapshots: readonly Snapshot[],
  volume: string,
  dataId: string,
  terms: BackupTerms | undefined,
): { readonly tags: readonly string[]; readonly previous: Snapshot | undefined } {
  const continuing = (history: string) => {
    const inHistory = snapshots.filter((one) => one.history === history);
    // Every snapshot repeats the claims, because the snapshot that made them first will expire.
    const claims = new Set(inHistory.map(identityOf).filter((id) => id !== dataId));
    return {
      tags: [`data=${dataId}`, ...[...claims].map((id) => claimPrefix + id)],
      previous: inHistory.at(-1),
    };
  };
  const newest = snapshots.at(-1);
  if (newest === undefined || snapshots.some(({ history }) => history === dataId))
    return continuing(dataId);
  if (terms === undefined)
    return continuing(newest.history === initialHistory ? initialHistory : dataId);
  // The repository has only snapshots of other identities. The leader's permissions apply only to the data that it expected here.
  const isExpected = (terms.dataId ?? dataId) === dataId;
  // The leader misses a change before its first measurement of a volume, so a history that has always had an identity is never inherited.
  const beganUnidentified = snapshots.some(
    (one) => one.history === newest.history && identityOf(one) === initialHistory,
  );
  if (isExpected && terms.mayInherit && beganUnidentified) return continuing(newest.history);
  const hasNoData = snapshots.every((one) => one.files === 0 || hasTag(one, snapshotTags.empty));
  if (hasNoData || (isExpected && terms.mayBranch)) return continuing(dataId);
  throw new Error(
    `the repository has backups of other data than volume ${volume} holds now, the latest from ${utcTime(newest.at)} (${sizeText(newest.bytes)}). Get that data back with "natswarm volume restore ${shellWord(volume)} --overwrite", or keep both the volume and those backups, and begin others with "natswarm volume backup ${shellWord(volume)} --new-history"`,
  );
}

const dayMs = 86_400_000;
/** For each retention rule, maps a snapshot to its period in UTC. Weeks begin on Monday; 1 January 1970 was a Thursday. */
const periods: Readonly<Record<string, (snapshot: Snapshot) => string | number>> = {
  last: ({ id }) => id,
  hourly: ({ at }) => Math.floor(at / 3_600_000),
  daily: ({ at }) => Math.floor(at / dayMs),
  weekly: ({ at }) => Math.floor((at / dayMs + 3) / 7),
  monthly: ({ at }) => new Date(at).toISOString().slice(0, 7),
  yearly: ({ at }) => new Date(at).getUTCFullYear(),
};

/**
 * Returns the snapshots that the rules retain. As in restic, `daily=7` retains the newest snapshot of each of the last seven days that have
 * a snapshot.
 */
function retained(snapshots: readonly Snapshot[], keep: readonly string[]): readonly Snapshot[] {
  return keep.flatMap((rule) => {
    const [period = '', count] = rule.split('=');
    const newest = new Map(snapshots.map((one) => [periods[period]?.(one), one]));
    return [...newest.values()].slice(-Number(count));
  });
}

/**
 * Returns the snapshot's retention group. Groups are retained separately, so that snapshots of an emptied volume, and dumps (which cannot
 * replace its files), never push out restorable snapshots.
 */
function retentionGroupOf(snapshot: Snapshot): string {
  if (hasTag(snapshot, snapshotTags.empty)) return 'empty';
  return tagOf(snapshot, 'method') === 'dump' ? 'dump' : 'files';
}

/**
 * Returns the IDs to forget after the backup `run`: the expired snapshots of its history, and the leftovers of that history's failed runs.
 * The snapshot `verified` is retained.
 */
export function expiredSnapshots(
  stored: readonly StoredSnapshot[],
  run: string,
  keep: readonly string[],
  verified?: string,
): readonly string[] {
  const all = completeSnapshots(stored);
  const latest = all.find((one) => tagOf(one, 'run') === run);
  if (latest === undefined) return [];
  const inHistory = all.filter(({ history }) => history === latest.history);
  const groups = [...Map.groupBy(inHistory, retentionGroupOf).values()];
  const retainedSnapshots = [
    latest,
    ...inHistory.filter(({ id }) => id === verified),
    ...groups.flatMap((group) => retained(group, keep)),
  ];
  const neededIds = new Set(retainedSnapshots.map(({ id }) => id));
  const firstPass = firstPassOf(stored, latest);
  if (firstPass) neededIds.add(firstPass.id);
  // A retained snapshot without its own tag `complete` needs its receipt, or it would count as the leftover of a failed run.
  const byId = new Map(stored.map((one) => [one.id, one]));
  const isStoredWithTag = (id: string, tag: string): boolean => hasTag(byId.get(id) ?? latest, tag);
  for (const { id, parts } of retainedSnapshots) {
    if (isStoredWithTag(id, snapshotTags.complete)) continue;
    for (const part of parts) if (isStoredWithTag(part, snapshotTags.receipt)) neededIds.add(part);
  }
  const identities = [latest.history, ...claimsOf(latest)];
  const belongsToHistory = (one: StoredSnapshot): boolean =>
    hasTag(one, 'run') && identities.includes(identityOf(one));
  const expired = stored.filter((one) => belongsToHistory(one) && !neededIds.has(one.id));
  return expired.map(({ id }) => id);
}

/**
 * Returns the snapshot to restore. Throws if there is none, or if the ID is ambiguous.
 * @param id the start of a snapshot's ID; '' for the latest
 * @param dataId the volume's present data, whose history is preferred
 */
export function chooseSnapshot(
  snapshots: readonly Snapshot[],
  volume: string,
  id: string,
  dataId?: string,
): Snapshot {
  const matches = snapshots.filter((one) => one.id.startsWith(id));
  const see = `see "natswarm volume snapshots ${shellWord(volume)}"`;
  if (id !== '' && matches.length > 1)
    throw new Error(`several snapshots begin with ${id}: ${see}`);
  const chosen = matches.findLast(({ history }) => history === dataId) ?? matches.at(-1);
  if (chosen !== undefined) return chosen;
  throw new Error(`volume ${volume} has no complete backup${id && ` ${id}: ${see}`}`);
}

/** Returns the snapshots that can replace a volume's files, which dumps cannot. If the history `dataId` has any, only those count. */
export function restorable<T extends { readonly history: string; readonly method: string }>(
  snapshots: readonly T[],
  dataId: string | undefined,
): readonly T[] {
  const files = snapshots.filter(({ method }) => method !== 'dump');
  const inHistory = files.filter(({ history }) => history === dataId);
  return inHistory.length > 0 ? inHistory : files;
}

/** Returns the ID of a backup run. All runs with the same volumes share its prefix. */
export const runIdOf = (volumes: readonly string[], unique: string): string =>
  `${textDigest(volumes.toSorted().join())}.${unique}`;

/**
 * Returns each volume's latest snapshot, such that volumes which were backed up together are restored from the same run. A run can fail
 * after it has completed the snapshots of only some volumes. A database whose log is in a separate volume would not survive a restore from
 * different moments, so the latest run that all of these volumes have is chosen.
 * @param lists the snapshots of each volume, the oldest first
 */
export function latestTogether<T extends { readonly run?: string | undefined }>(
  lists: readonly (readonly T[])[],
): readonly (T | undefined)[] {
  // A run's ID begins with a digest of its volumes, so this is equal for the volumes that were last backed up together.
  const groupOf = (list: readonly T[]): string | undefined => list.at(-1)?.run?.split('.')[0];
  return lists.map((list) => {
    const peers = lists.filter((other) => groupOf(other) === groupOf(list));
    const isCommon = (run: T['run']): boolean =>
      peers.every((peer) => peer.some((one) => one.run === run));
    const common = peers.map((peer) => peer.at(-1)?.run).find((run) => run && isCommon(run));
    return list.findLast(({ run }) => common === undefined || run === common);
  });
}
