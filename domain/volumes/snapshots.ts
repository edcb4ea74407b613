import type { BackupTerms } from '../model/objects.ts';

/*
 * Decisions about the snapshots in one volume's repository.
 *
 * - A history is the snapshots of one piece of data, whose identity each of them carries. Retention never crosses histories.
 * - Data without snapshots begins a history only in an empty repository, or with a user's consent.
 * - Snapshots of 60a07b41 carry no identity. They belong to the data that has inherited them, or else to `initialHistory`.
 * - A snapshot counts only when it is complete, which is known after restic has stored it. The tags that say so are added to it. Where
 *   that is impossible (restic needs an exclusive lock for it), a receipt carries them: a tiny snapshot of the same run.
 */

/** As restic lists it. */
export interface StoredSnapshot {
  readonly id: string;
  /** ms. */
  readonly at: number;
  readonly tags: readonly string[];
  /** Unknown for those of restic before 0.17. */
  readonly bytes?: number | undefined;
}

/** A complete backup. */
export interface Snapshot extends StoredSnapshot {
  readonly history: string;
  /** Everything that its run has stored, including a receipt and a first pass. */
  readonly parts: readonly string[];
}

export const initialHistory = 'initial';
export const snapshotTags = {
  complete: 'complete',
  receipt: 'receipt',
  inherits: 'inherits',
  empty: 'empty',
} as const;

/** The value of `name=value`; '' for a bare tag. */
export const tagOf = ({ tags }: Pick<StoredSnapshot, 'tags'>, name: string): string | undefined =>
  tags.find((tag) => tag.split('=')[0] === name)?.slice(name.length + 1);

export const hasTag = (snapshot: Pick<StoredSnapshot, 'tags'>, name: string): boolean =>
  tagOf(snapshot, name) !== undefined;

/** The oldest first. */
export function completeSnapshots(stored: readonly StoredSnapshot[]): readonly Snapshot[] {
  const runs = new Map<string, StoredSnapshot[]>();
  for (const one of stored) {
    const run = tagOf(one, 'run') ?? one.id;
    runs.set(run, [...(runs.get(run) ?? []), one]);
  }
  const complete = [...runs.values()].flatMap((parts) => {
    const tagged = parts.find((one) => hasTag(one, snapshotTags.complete));
    const receipt = parts.find((one) => hasTag(one, snapshotTags.receipt));
    const proven =
      receipt && parts.find(({ id }) => id.startsWith(tagOf(receipt, snapshotTags.receipt) || '-'));
    const data = tagged ?? (proven && { ...proven, tags: [...proven.tags, ...receipt.tags] });
    return data ? { ...data, parts: parts.map(({ id }) => id) } : [];
  });
  const heir = complete.find((one) => hasTag(one, snapshotTags.inherits));
  const unnamed = (heir && tagOf(heir, 'data')) ?? initialHistory;
  return complete
    .map((one) => ({ ...one, history: tagOf(one, 'data') ?? unnamed }))
    .sort((a, b) => a.at - b.at);
}

/** Nodes get no terms from a leader of an earlier version, which could not pass on a user's consent either. */
const earlierTerms: BackupTerms = { isRepositoryUsed: false, mayInherit: true, mayBranch: true };

/** The tags that give the next snapshot its history. Throws if the repository holds only other data. */
export function historyTags(
  snapshots: readonly Snapshot[],
  volume: string,
  dataId: string,
  terms: BackupTerms = earlierTerms,
): readonly string[] {
  const own = snapshots.filter(({ history }) => history === dataId);
  const newest = snapshots.at(-1);
  const tags = [`data=${dataId}`];
  // the claim is repeated, because the snapshot that made it first will expire
  if (own.some((one) => !hasTag(one, 'data'))) return [...tags, snapshotTags.inherits];
  if (own.length > 0 || newest === undefined) return tags;
  const isExpected = (terms.dataId ?? dataId) === dataId;
  const isUnclaimed = newest.history === initialHistory && !hasTag(newest, 'data');
  if (isExpected && terms.mayInherit && isUnclaimed) return [...tags, snapshotTags.inherits];
  if (isExpected && terms.mayBranch) return tags;
  const time = new Date(newest.at).toISOString().slice(0, 16).replace('T', ' ');
  throw new Error(
    `the repository has backups of other data than volume ${volume} holds now, the latest from ${time} UTC. Get that data back with "natswarm volume restore ${volume} --overwrite", or keep those backups and begin others with "natswarm volume backup ${volume} --new-history"`,
  );
}

const dayMs = 86_400_000;
/** In UTC. Weeks begin on Monday; 1 January 1970 was a Thursday. */
const periods: Readonly<Record<string, (snapshot: Snapshot) => string | number>> = {
  last: ({ id }) => id,
  hourly: ({ at }) => Math.floor(at / 3_600_000),
  daily: ({ at }) => Math.floor(at / dayMs),
  weekly: ({ at }) => Math.floor((at / dayMs + 3) / 7),
  monthly: ({ at }) => new Date(at).toISOString().slice(0, 7),
  yearly: ({ at }) => new Date(at).getUTCFullYear(),
};

/** As in restic, `daily=7` retains the newest snapshot of each of the last seven days that have one. */
function retained(snapshots: readonly Snapshot[], keep: readonly string[]): readonly Snapshot[] {
  return keep.flatMap((rule) => {
    const [period = '', count] = rule.split('=');
    const newest = new Map(snapshots.map((one) => [periods[period]?.(one), one]));
    return [...newest.values()].slice(-Number(count));
  });
}

/** What to forget after the backup `run`: the expired snapshots of its history, and the remains of that history's failed runs. */
export function expiredSnapshots(
  stored: readonly StoredSnapshot[],
  run: string,
  keep: readonly string[],
): readonly string[] {
  const all = completeSnapshots(stored);
  const latest = all.find((one) => tagOf(one, 'run') === run);
  if (latest === undefined) return [];
  const own = all.filter(({ history }) => history === latest.history);
  // a volume that someone has emptied must not push out the backups of its contents
  const groups = [true, false].map((is) =>
    own.filter((one) => hasTag(one, snapshotTags.empty) === is),
  );
  const kept = [latest, ...groups.flatMap((group) => retained(group, keep))];
  const needed = new Set(kept.map(({ id }) => id));
  const byId = new Map(stored.map((one) => [one.id, one]));
  for (const { id, parts } of kept)
    if (!hasTag(byId.get(id) ?? latest, snapshotTags.complete))
      for (const part of parts)
        if (hasTag(byId.get(part) ?? latest, snapshotTags.receipt)) needed.add(part);
  const isHeir = hasTag(latest, snapshotTags.inherits);
  const isOwn = (one: StoredSnapshot): boolean =>
    hasTag(one, 'data') ? tagOf(one, 'data') === latest.history : isHeir && hasTag(one, 'run');
  return stored.filter((one) => isOwn(one) && !needed.has(one.id)).map(({ id }) => id);
}

/**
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
  const see = `see "natswarm volume snapshots ${volume}"`;
  if (id !== '' && matches.length > 1)
    throw new Error(`several snapshots begin with ${id}: ${see}`);
  const chosen = matches.findLast(({ history }) => history === dataId) ?? matches.at(-1);
  if (chosen !== undefined) return chosen;
  throw new Error(`volume ${volume} has no complete backup${id && ` ${id}: ${see}`}`);
}
