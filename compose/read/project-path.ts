import { realpathSync } from 'node:fs';
import { dirname, relative } from 'node:path';
import type { ComposeService } from '../translate/service.ts';

export type ComposeMount = NonNullable<ComposeService['volumes']>[number];

export const pathOfMount = ({ source = '' }: ComposeMount): string => source.replaceAll('$$', '$');

/** Resolves symbolic links, if the path exists on this machine. */
export function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

/** Returns a bind mount's source relative to `dir`, or undefined if it is outside. Either path may go through a symbolic link. */
export function pathWithin(dir: string, mount: ComposeMount): string | undefined {
  if (mount.type !== 'bind') return undefined;
  const path = pathOfMount(mount);
  const real = realPath(dir);
  for (let parent = path; parent !== dirname(parent); parent = dirname(parent))
    if (realPath(parent) === real) return relative(parent, path);
  return undefined;
}
