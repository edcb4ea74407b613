import { lstatSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { isCommitted, isInUnreadableClone } from '../read/git-files.ts';

/**
 * Reports whether the path is a README or a licence that every clone has, and therefore not data. One that the user has changed, or that
 * Git does not track, is data. In a clone that Git cannot read, the name decides, because a database would otherwise start empty.
 */
export async function isPlaceholder(path: string): Promise<boolean> {
  if (!/^(?:README|LICENSE)/i.test(basename(path))) return false;
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) return false;
  return isCommitted(path).catch(() => isInUnreadableClone(dirname(path)));
}
