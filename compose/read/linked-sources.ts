import { existsSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { isWithin } from '../../domain/orchestration/volume-placement/directories.ts';
import { pathOfMount, realPath } from './project-path.ts';
import type { ComposeService } from '../translate/service.ts';

/*
 * Each checkout may have its own symbolic link to one data directory. A tracked directory and its backups are named after a path, so the
 * stack keeps mounting the link that is already tracked. The node remembers the link's target, in case its checkout is deleted.
 */

export interface KnownDirectory {
  readonly path: string;
  readonly real: string;
}

/** Returns the stack's tracked directories on this machine, those in use first. */
export function knownDirectories(
  tracked: readonly LocalVolume[],
  stack: string,
  hereId: string | undefined,
): readonly KnownDirectory[] {
  return tracked
    .flatMap(({ Path: path, Copies }) => {
      const copy = Copies.find(({ NodeID, State }) => NodeID === hereId && State === 'live');
      if (path === undefined || copy === undefined) return [];
      const { RealPath: real = path, Users, FormerUsers = [] } = copy;
      const isOwn = [...Users, ...FormerUsers].some((user) => user.startsWith(`${stack}_`));
      // the link has changed since the node's report
      const isOutdated = existsSync(path) && realPath(path) !== real;
      return isOwn && !isOutdated ? { path, real, users: Users.length } : [];
    })
    .sort((a, b) => b.users - a.users);
}

/** Resolves the symbolic links in a local path, even if the path does not exist yet, or is a tracked link that was deleted. */
export function resolvedPath(path: string, known: readonly KnownDirectory[]): string {
  if (existsSync(path)) return realPath(path);
  const remembered = known.find((one) => one.path === path)?.real;
  return remembered ?? join(resolvedPath(dirname(path), known), basename(path));
}

/** Replaces a mount's source with the tracked link, if both are links to the same directory. */
export function withKnownSources(
  service: ComposeService,
  deployed: ApiService | undefined,
  known: readonly KnownDirectory[],
): ComposeService {
  const deployedSources = (deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).map(
    ({ Source }) => Source,
  );
  const volumes = service.volumes?.map((mount) => {
    const given = pathOfMount(mount);
    // Only a pinned service's project directory on this machine is considered. `x-on-pinned-node` marks a source that need not exist here.
    const isHere = mount['x-project-path'] !== undefined && !mount['x-on-pinned-node'];
    if (!isHere) return mount;
    const real = resolvedPath(given, []);
    const trackedDir = known.find((one) => isWithin(real, one.real));
    // The mount stays if it leads to no tracked directory, already uses the tracked path, or is deployed with this source.
    if (
      trackedDir === undefined ||
      isWithin(given, trackedDir.path) ||
      deployedSources.includes(given)
    )
      return mount;
    // A real path is left alone, because the tracked link may later point elsewhere.
    if (real === given) return mount;
    const source = join(trackedDir.path, relative(trackedDir.real, real)).replaceAll(
      '$',
      () => '$$',
    );
    return { ...mount, source, 'x-on-pinned-node': true };
  });
  return volumes ? { ...service, volumes } : service;
}
