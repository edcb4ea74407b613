/** A container label for the tmpfs options that mounts in Docker's API lack. */
import type { Labels } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { itemsOf } from './read.ts';

export const tmpfsLabel = 'natswarm.tmpfs';

/** The allowed mount options. The engine would also accept flags that make another kind of mount, such as `bind`. */
const optionForm =
  /^(?:defaults|r[ow]|a?sync|dirsync|noswap|(?:no)?(?:exec|suid|dev|mand|(?:dir|rel|strict)?atime)|(?:size|mode|uid|gid|nr_inodes|nr_blocks|huge|mpol)=[\w%]+)$/;

/** Splits `/run:exec,mode=755` into its path and its options. */
export function tmpfsParts(entry: string): readonly [path: string, options: readonly string[]] {
  const [path = '', ...rest] = entry.split(':');
  return [path, rest.join(':').split(',').filter(Boolean)];
}

export function isTmpfsEntry(entry: string): boolean {
  const [path, options] = tmpfsParts(entry);
  return /^\/\S+$/.test(path) && options.every((option) => optionForm.test(option));
}

/** Returns the label's entries. Only spaces separate them, because commas separate the options. */
const entriesIn = (labels: Labels = {}): readonly string[] => itemsOf(labels, tmpfsLabel, /\s+/);

/** Returns the options of each tmpfs mount, by its path. */
export const tmpfsIn = (labels: Labels | undefined): ReadonlyMap<string, readonly string[]> =>
  new Map(entriesIn(labels).map(tmpfsParts));

export function checkTmpfsLabel(labels: Labels | undefined): void {
  const wrong = entriesIn(labels).find((entry) => !isTmpfsEntry(entry));
  if (wrong !== undefined)
    throw invalid(
      `label ${tmpfsLabel}: invalid mount "${wrong}": use PATH or PATH:OPTIONS, such as /run:exec,uid=1000,mode=755`,
    );
}
