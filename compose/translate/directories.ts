import { resolve } from 'node:path';
import { limits } from '../../domain/common/limits.ts';
import { directoriesLabel } from '../../domain/spec/labels/volume.ts';
import {
  cleanPath,
  directoriesIn,
  entryText,
  isSystemPath,
  isTrackable,
  isWithin,
  type ListedDirectory,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { HttpError } from '../../lib/http-error.ts';
import { mapped } from './supported-fields.ts';
import { type ComposeMount, pathOfMount, realPath } from '../read/project-path.ts';
import type { ComposeService, ComposeServices } from './service.ts';

/*
 * A pinned service is constrained to the node that has its project directory. This module lists the directories that such a service mounts
 * in its label `natswarm.directories`, so that the swarm tracks them and backs them up. An entry is `PATH` or `PATH=BACKUP_METHOD`.
 */

const isListable = (path: string): boolean =>
  isTrackable(path) && !path.includes(',') && !isSystemPath(realPath(path));
const sourceOf = ({ source = '' }: ComposeMount): string => cleanPath(source);
/** Returns a pinned service's mounts of project paths. An earlier step gave them `x-project-path`, the source relative to the project. */
const pinnedMountsOf = ({ volumes = [] }: ComposeService): readonly ComposeMount[] =>
  volumes.filter((mount) => mount['x-project-path'] !== undefined);

/** Returns the entries that the user put in the label. A project-relative entry is resolved to its path on the pinned node. */
function userEntriesOf(service: ComposeService, projectDir: string): readonly ListedDirectory[] {
  return directoriesIn(service.deploy?.labels).map(({ path: given, method }) => {
    const path = resolve(projectDir, given);
    const [innermost] = pinnedMountsOf(service)
      .map((mount) => ({ mount, dir: resolve(projectDir, mount['x-project-path'] ?? '') }))
      .filter(({ dir }) => isWithin(path, dir))
      .sort((a, b) => b.dir.length - a.dir.length);
    if (innermost === undefined) return { path, method };
    return { path: sourceOf(innermost.mount) + path.slice(innermost.dir.length), method };
  });
}

/** Adds the project directories that each pinned service mounts to its directories label. */
export function withDirectoriesListed(
  services: ComposeServices,
  projectDir: string,
): ComposeServices {
  const userEntries = mapped(services, (service) => userEntriesOf(service, projectDir));
  // An entry `PATH=none` in any service excludes that directory from tracking and backups.
  const excluded = Object.values(userEntries)
    .flat()
    .flatMap(({ path, method }) => (method === 'none' ? path : []));
  const listableDirs = Object.values(services)
    .flatMap(pinnedMountsOf)
    .map(sourceOf)
    .filter((path) => isListable(path) && !excluded.includes(path));
  // Only the outermost mounted directory is listed, because its backup includes the directories inside it.
  const outermost = (path: string): readonly string[] =>
    listableDirs
      .filter((dir) => isWithin(path, dir))
      .sort((a, b) => a.length - b.length)
      .slice(0, 1);
  return mapped(services, (service, name) => {
    const given = userEntries[name] ?? [];
    const added = pinnedMountsOf(service)
      .map(sourceOf)
      .filter((source) => !given.some(({ path }) => isWithin(source, path)))
      .flatMap((source) => (excluded.includes(source) ? `${source}=none` : outermost(source)));
    const entries = [...given.map(entryText), ...new Set(added)];
    if (entries.length === 0) return service;
    // Added entries beyond the limit are dropped. The user's own entries are always kept.
    const labels = {
      ...service.deploy?.labels,
      [directoriesLabel]: entries.slice(0, Math.max(given.length, limits.directoriesMax)).join(),
    };
    return { ...service, deploy: { ...service.deploy, labels } };
  });
}

/** Rewrites node paths in a request's error as project-relative paths, because the label that it suggests should not name a checkout. */
export const withProjectPaths = <T>(request: Promise<T>, services: ComposeServices): Promise<T> =>
  request.catch((error: unknown) => {
    if (!(error instanceof HttpError)) throw error;
    for (const mount of Object.values(services).flatMap(pinnedMountsOf))
      error.message = error.message.replaceAll(
        `"${pathOfMount(mount)}=none"`,
        () => `"./${mount['x-project-path']}=none"`,
      );
    throw error;
  });

/** Returns warnings about bind mounts that a service writes to, but that the swarm does not track or back up. */
export function untrackedWarnings(
  name: string,
  { volumes = [], deploy }: ComposeService,
): readonly string[] {
  const listed = directoriesIn(deploy?.labels);
  const unlistedWritable = volumes.filter(
    (mount) => !mount.read_only && !listed.some(({ path }) => isWithin(sourceOf(mount), path)),
  );
  // A path outside the project is listed only if the user adds it to the label.
  const hostPaths = unlistedWritable
    .filter((mount) => mount.type === 'bind' && mount['x-project-path'] === undefined)
    .map((mount) => cleanPath(pathOfMount(mount)))
    .filter((path) => !isSystemPath(path));
  // A project path is listed automatically, so one that is still missing could not be listed.
  const unlistable = unlistedWritable
    .filter((mount) => mount['x-project-path'] !== undefined)
    .map(pathOfMount);
  return [
    ...hostPaths.map(
      (path) =>
        `Warning: ${name} writes to ${path} on its node. That is not backed up. Add "${directoriesLabel}: ${path}" to its deploy.labels to back it up, or "${path}=none" if it is shared storage.`,
    ),
    ...unlistable.map(
      (path) =>
        `Warning: ${name} writes to ${path}, which cannot be backed up: it leads to a system directory, or its path has a comma or is too long.`,
    ),
  ];
}
