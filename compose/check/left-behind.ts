// Warns about project directories, and the volumes that replace them, which a service has written to and no longer mounts. That is easy
// to miss: the same Compose file refers to another location in another checkout, or over SSH.
// A "user" of a volume or directory is a service that mounts it. Its "live" copy is the one on the node that holds its current data.
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { shellWord } from '../../domain/common/shell.ts';
import {
  changedMounts,
  changedMountText,
  type MountChange,
} from '../../domain/volumes/discovery/directory-checks.ts';
import {
  directoriesIn,
  isSystemPath,
  isWithin,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { type ComposeMount, pathOfMount } from '../read/project-path.ts';
import type { ComposeService, ComposeServices } from '../translate/service.ts';
import type { ComposeProject } from '../translate/stack-file.ts';

/** The stack and the swarm's volumes before a deploy. */
export interface PreDeployState {
  readonly stack: string;
  readonly services: readonly ApiService[];
  /** The swarm's records of local volumes and directories. Only a directory has a `Path`. Each of the `Copies` is the data on one node. */
  readonly tracked: readonly LocalVolume[];
  /** Follows symbolic links, if this machine is a node. */
  readonly resolve: (source: string) => string;
}

/** One service of the Compose file, and what it is compared with. */
interface Comparison {
  /** The service's name without the stack's prefix. */
  readonly name: string;
  readonly service: ComposeService;
  readonly deployed: ApiService | undefined;
  /** All services of the Compose file. */
  readonly wanted: ComposeServices;
  /** The records of tracked directories, and of the volumes that replace project directories. */
  readonly directories: readonly LocalVolume[];
}

/** Returns each service's warnings: first about mounts whose source has changed, and then about data that it no longer mounts at all. */
export function leftBehindWarnings(
  { services: wanted = {} }: ComposeProject,
  before: PreDeployState,
): readonly string[] {
  const { stack, services, tracked } = before;
  // The volumes that replace project directories are named `STACK_dir-…`.
  const directories = tracked.filter(
    ({ ID, Path }) => Path !== undefined || ID.startsWith(`${stack}_dir-`),
  );
  return Object.entries(wanted).flatMap(([name, service]) => {
    const deployed = services.find(({ Spec }) => Spec.Name === `${stack}_${name}`);
    const comparison = { name, service, deployed, wanted, directories };
    const changes = changedPaths(service, deployed, before);
    const changedWarnings = changes.map((change) => changedSourceWarning(change, comparison));
    const unmounted = unmountedDirectories(comparison, changes, before);
    return [
      ...changedWarnings,
      ...unmounted.flatMap((directory) => unmountedWarnings(directory, comparison, stack)),
    ];
  });
}

function changedSourceWarning(change: MountChange, { name, directories }: Comparison): string {
  const oldDirectory = directories.find(({ Path }) => Path === change.from);
  const liveCopy = oldDirectory?.Copies.find(({ State }) => State === 'live');
  return `Warning: ${changedMountText(name, change, liveCopy && ` on node ${liveCopy.Hostname}`)}.`;
}

/**
 * Returns the directories that none of the service's mounts leads to, not even through a symbolic link or a parent directory. For a
 * deployed service, only those that it writes to now are returned. The old sources in `changes` are left out: they have their own warning.
 */
function unmountedDirectories(
  { service, deployed, directories }: Comparison,
  changes: readonly MountChange[],
  { stack, resolve }: PreDeployState,
): readonly LocalVolume[] {
  const sources = sourcesOf(stack, service);
  const resolvedSources = sources.map(resolve);
  return directories.filter((directory) => {
    const { ID, Path: place = ID } = directory;
    if (changes.some(({ from }) => from === place)) return false;
    const isMounted = resolvedSources.includes(resolve(place)) || isReached(directory, sources);
    if (isMounted) return false;
    return deployed === undefined || isReached(directory, writtenBy(deployed));
  });
}

/** Returns a warning for each live copy of the directory that the service has used, under its present name or possibly an earlier one. */
function unmountedWarnings(
  directory: LocalVolume,
  { name, service, deployed, wanted }: Comparison,
  stack: string,
): readonly string[] {
  // A new service with a writable mount may be a removed service under a new name. It counts as the successor of the directory's removed
  // users, unless a service in the Compose file still mounts the directory.
  const mayBeRenamed = !deployed && service.volumes?.some(({ read_only }) => !read_only);
  const allSources = Object.values(wanted).flatMap((one) => sourcesOf(stack, one));
  const mayBeSuccessor = mayBeRenamed && !isReached(directory, allSources);
  const isRemovedFromFile = (user: string): boolean =>
    user.startsWith(`${stack}_`) && !Object.hasOwn(wanted, user.slice(stack.length + 1));

  const { ID, Path = ID, Copies } = directory;
  return Copies.flatMap(({ State, Hostname, Users, FormerUsers = [] }) => {
    const user = [...Users, ...FormerUsers].find(
      (one) => one === `${stack}_${name}` || (mayBeSuccessor && isRemovedFromFile(one)),
    );
    return State === 'live' && user ? startsWithoutText(name, Path, Hostname, user) : [];
  });
}

/** Reports whether any of these mount sources gives access to the tracked volume or directory. */
const isReached = ({ ID, Path }: LocalVolume, sources: readonly string[]): boolean =>
  sources.some((source) =>
    Path === undefined
      ? source === ID
      : isWithin(source, Path) || (!isSystemPath(source) && isWithin(Path, source)),
  );

/** Returns the sources of a deployed service's writable mounts. */
const writtenBy = ({ Spec }: ApiService): readonly string[] =>
  (Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Source = '', ReadOnly }) =>
    ReadOnly ? [] : Source,
  );

const sourceOf = (stack: string, mount: ComposeMount): string =>
  mount.type === 'bind' ? pathOfMount(mount) : `${stack}_${mount.source}`;

const sourcesOf = (stack: string, { volumes = [] }: ComposeService): readonly string[] =>
  volumes.map((mount) => sourceOf(stack, mount));

/** Returns the bind mounts, tracked or not, whose source differs from that of the deployed service. */
function changedPaths(
  { volumes = [], deploy }: ComposeService,
  deployed: ApiService | undefined,
  { stack, resolve }: PreDeployState,
): readonly MountChange[] {
  const excluded = directoriesIn(deploy?.labels).filter(({ method }) => method === 'none');
  const wanted = volumes.flatMap((mount) =>
    mount.source && mount.target ? { Source: sourceOf(stack, mount), Target: mount.target } : [],
  );
  return changedMounts(deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? [], wanted)
    .filter(({ from, to }) => from.startsWith('/') && resolve(from) !== resolve(to))
    .filter(({ to }) => !excluded.some(({ path }) => isWithin(to, path)));
}

/** Returns the warning that a service starts without its earlier data. `place` is a volume's name or a directory's path. */
export const startsWithoutText = (
  service: string,
  place: string,
  node: string,
  user: string,
): string =>
  `Warning: ${service} starts without ${place} on node ${node}, which ${user} has used so far. Any data there is kept, and "natswarm volume export ${shellWord(place)}" reads it.`;
