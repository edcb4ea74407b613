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
import type { ComposeService } from '../translate/service.ts';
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

/**
 * Warns about project directories, and the volumes that replace them, which a service has written to and no longer mounts. That is easy
 * to miss: the same Compose file refers to another location in another checkout, or over SSH.
 */
export function leftBehindWarnings(
  { services: wanted = {} }: ComposeProject,
  before: PreDeployState,
): readonly string[] {
  const { stack, services, tracked, resolve } = before;
  const sourcesOf = ({ volumes = [] }: ComposeService): readonly string[] =>
    volumes.map((mount) => sourceOf(stack, mount));
  // Tracked directories have a `Path`. The volumes that replace project directories are named `STACK_dir-…`.
  const trackedDirectories = tracked.filter(
    ({ ID, Path }) => Path !== undefined || ID.startsWith(`${stack}_dir-`),
  );
  // A "user" of a volume or directory is a service that mounts it. A user is "dropped" if it belongs to this stack, but is no longer in
  // the Compose file.
  const isDropped = (user: string): boolean =>
    user.startsWith(`${stack}_`) && !Object.hasOwn(wanted, user.slice(stack.length + 1));
  return Object.entries(wanted).flatMap(([name, service]) => {
    const fullName = `${stack}_${name}`;
    const deployed = services.find(({ Spec }) => Spec.Name === fullName);
    // A new service with a writable mount may be a dropped service under a new name.
    const mayBeRenamed = !deployed && service.volumes?.some(({ read_only }) => !read_only);
    // The first kind of warning: the service has another source at the same target.
    const changed = changedPaths(service, deployed, before);
    const changedWarnings = changed.map((change) => {
      const home = trackedDirectories
        .find(({ Path }) => Path === change.from)
        ?.Copies.find(({ State }) => State === 'live');
      return `Warning: ${changedMountText(name, change, home && ` on node ${home.Hostname}`)}.`;
    });
    // The second kind of warning: none of the service's mounts leads to the data any more, not even through a symbolic link or a parent
    // directory. The warning is given in two cases:
    // - This service has used the data.
    // - A dropped service has used the data, this service may be its renamed successor, and no service in the file mounts the data.
    const resolved = sourcesOf(service).map(resolve);
    const unmountedWarnings = trackedDirectories
      .filter(
        ({ ID, Path = ID }) =>
          !changed.some(({ from }) => from === Path) && !resolved.includes(resolve(Path)),
      )
      .filter(
        (place) =>
          !isReached(place, sourcesOf(service)) &&
          (!deployed || isReached(place, writtenBy(deployed))),
      )
      .flatMap((place) => {
        const isUnused = !isReached(place, Object.values(wanted).flatMap(sourcesOf));
        const { ID, Path = ID, Copies } = place;
        return Copies.flatMap(({ State, Hostname, Users, FormerUsers = [] }) => {
          const user = [...Users, ...FormerUsers].find(
            (one) => one === fullName || (mayBeRenamed && isUnused && isDropped(one)),
          );
          return State === 'live' && user ? startsWithoutText(name, Path, Hostname, user) : [];
        });
      });
    return [...changedWarnings, ...unmountedWarnings];
  });
}
