import { statSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { hostnameOf } from '../../domain/model/api-node.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { hasHome, type LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { directoriesLabel } from '../../domain/spec/labels/volume.ts';
import { changedMounts } from '../../domain/volumes/discovery/directory-checks.ts';
import {
  directoriesIn,
  isWithin,
} from '../../domain/orchestration/volume-placement/directories.ts';
import type { PreDeployState } from './left-behind.ts';
import { lastNodesOf, type PinTarget } from '../translate/pin.ts';
import { isPlaceholder } from './placeholders.ts';
import type { DirectoryVolume } from '../translate/portable-mounts.ts';
import { type ComposeMount, pathOfMount } from '../read/project-path.ts';
import type { StackApi } from '../stack-api.ts';
import type { ComposeProject } from '../translate/stack-file.ts';
import { deployedAs } from '../translate/stateful.ts';

/*
 * `./data` is a different directory in each checkout and on each manager. A deploy is refused if a service would write to a directory
 * without data, while the directory that it used earlier has data. That earlier directory, the mount's "origin", is:
 *
 * 1. the directory that the deployed service mounts at the same target in the container; or else
 * 2. a tracked directory that the stack's services have used as the same project path, such as `/old/data` for `/new/data`; or else
 * 3. the same path on the directory's home (the node that holds its data), if the home is another node.
 *
 * A directory is "tracked" if the swarm keeps a record of it. A copy's `Users` are the services that mount it, and `here` is this node.
 * A "placeholder" is a file that every clone has, such as an unchanged README, and does not count as data.
 */

/** Reports whether a directory on this machine has no data apart from ignored files, by the same rule as the nodes use. */
export type HoldsNothing = (path: string, isIgnored?: typeof isPlaceholder) => Promise<boolean>;

interface Swarm extends PreDeployState, PinTarget {
  readonly holdsNothing: HoldsNothing;
}

/** A tracked directory's data on one node. */
type Copy = LocalVolume['Copies'][number];

/** A writable mount of a project directory on this machine. */
interface ProjectMount {
  readonly service: string;
  readonly target: string;
  readonly path: string;
  /** The path relative to the project. */
  readonly inProject: string;
}

/** A directory that may have a mount's earlier data. */
interface Origin {
  readonly path: string;
  readonly hostname: string;
  readonly isHere: boolean;
  /** The swarm's record of the directory, if the directory is tracked. */
  readonly record?: LocalVolume;
  /** True if a deployed service mounts the directory. `natswarm volume release` cannot be suggested then. */
  readonly isInUse: boolean;
}

/** Throws if a service would start on an empty project directory instead of its data. */
export async function refuseEmptyDirectories(
  api: Pick<StackApi, 'survey'>,
  project: ComposeProject,
  volumes: readonly DirectoryVolume[],
  swarm: Swarm,
): Promise<void> {
  const mounts = projectMounts(project, volumes, swarm);
  const suspects: (readonly [ProjectMount, Origin])[] = [];
  for (const mount of mounts)
    for (const origin of originsOf(mount, mounts, project, swarm))
      if (await leavesDataBehind(mount, origin, swarm)) suspects.push([mount, origin]);
  // Ask the nodes, which can inspect directories that this user cannot read. An origin that they report as absent is no reason to refuse.
  const surveyed = await api.survey(suspects.flatMap(([, { record }]) => record?.ID ?? []));
  const lines = suspects
    .filter(([, { record }]) => !surveyed.some(({ ID, Absent }) => Absent && ID === record?.ID))
    .map(([mount, origin]) => refusalText(mount, origin));
  if (lines.length > 0)
    throw new Error(
      `nothing was deployed, because services would start without their data:\n  ${lines.join('\n  ')}`,
    );
}

/** Reports whether the mount has no data while its origin may have data. An origin on another node is assumed to have data. */
async function leavesDataBehind(
  { path }: ProjectMount,
  origin: Origin,
  swarm: Swarm,
): Promise<boolean> {
  if (!(await lacksData(path, swarm, isPlaceholder))) return false;
  if (!origin.isHere) return true;
  // If the mount has only placeholders such as a README, they are ignored in the origin too, because every clone has them.
  const hasPlaceholders = !(await lacksData(path, swarm));
  const isIgnored = hasPlaceholders ? isPlaceholder : undefined;
  return !(await lacksData(swarm.resolve(origin.path), swarm, isIgnored));
}

function refusalText({ service, path, inProject }: ProjectMount, origin: Origin): string {
  const { hostname, record, isInUse } = origin;
  const startEmpty =
    record && !isInUse
      ? `run "natswarm volume release ${shellWord(record.Path ?? record.ID)}"`
      : `deploy with --allow-unsafe. If it never needs its data or a backup, add "${inProject.startsWith('../') ? '' : './'}${inProject}=none" to the label ${directoriesLabel} in deploy.labels`;
  return `${service}: ${path} is missing or empty, and the data is in ${origin.path} on node ${hostname}. Deploy from that checkout, or copy the data here while the service is stopped. To start empty, ${startEmpty}.`;
}

/** Reports whether the path is absent, an empty file, or a directory without data. An unreadable path counts as having data. */
async function lacksData(
  path: string,
  { holdsNothing }: Swarm,
  isIgnored?: typeof isPlaceholder,
): Promise<boolean> {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return true;
    return stats.isFile() ? stats.size === 0 : await holdsNothing(path, isIgnored);
  } catch {
    return false;
  }
}

/**
 * Returns the writable mounts whose data comes from this machine: bind mounts of services that are pinned to this node, and new volumes
 * that this deploy would fill from a project directory. Directories that the directories label lists as `PATH=none` are left out.
 */
function projectMounts(
  { services = {} }: ComposeProject,
  volumes: readonly DirectoryVolume[],
  swarm: Swarm,
): readonly ProjectMount[] {
  const { projectDir } = swarm;
  const excluded = Object.values(services)
    .flatMap(({ deploy }) => directoriesIn(deploy?.labels))
    .filter(({ method }) => method === 'none')
    .map(({ path }) => resolve(projectDir, path.replaceAll('$$', '$')));
  return Object.entries(services).flatMap(([service, { volumes: mounts = [] }]) =>
    mounts.flatMap((mount) => {
      if (mount.read_only) return [];
      const place = locationOf(mount, volumes, swarm) ?? siblingLocationOf(service, mount, swarm);
      if (place === undefined || excluded.some((dir) => isWithin(place.path, dir))) return [];
      return { ...place, service, target: mount.target ?? '' };
    }),
  );
}

/** Returns the location on this machine of a pinned service's bind mount, or of the directory that will fill a new volume. */
function locationOf(
  mount: ComposeMount,
  volumes: readonly DirectoryVolume[],
  { stack, projectDir, tracked }: Swarm,
): Pick<ProjectMount, 'path' | 'inProject'> | undefined {
  // The translation gives a pinned service's mounts `x-project-path`, the source relative to the project.
  const inProject = mount['x-project-path'];
  if (inProject !== undefined) {
    const isOnAnotherNode = mount['x-on-pinned-node'];
    return isOnAnotherNode ? undefined : { path: pathOfMount(mount), inProject };
  }
  const volume = volumes.find(({ name }) => name === `${stack}_${mount.source}`);
  if (volume === undefined || volume.isExcluded) return undefined;
  const isFilled = hasHome(tracked, volume.name);
  return isFilled ? undefined : { path: volume.dir, inProject: relative(projectDir, volume.dir) };
}

const deployedMounts = (service: ApiService | undefined) =>
  service?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? [];

/**
 * Returns the location of a mount such as `../data`, if the deployed service mounts the same path under another parent: `/v1/data` before,
 * and `/v2/data` now. Such a path is outside the project directory, but it also differs between checkouts.
 */
function siblingLocationOf(
  service: string,
  mount: ComposeMount,
  swarm: Swarm,
): Pick<ProjectMount, 'path' | 'inProject'> | undefined {
  if (mount.type !== 'bind' || swarm.here === undefined) return undefined;
  const path = pathOfMount(mount);
  const inProject = relative(swarm.projectDir, path);
  const [change] = changedMounts(deployedMounts(deployedAs(swarm, service)), [
    { Source: path, Target: mount.target ?? '' },
  ]);
  // For `../data`, the tail is `/data`.
  const tail = inProject.replace(/^(?:\.\.\/)+/, '/');
  const isOutsideProject = tail !== inProject;
  return isOutsideProject && change?.from.endsWith(tail) ? { path, inProject } : undefined;
}

/** Returns the directories that may hold a mount's earlier data, by the rules at the top of this file. */
function originsOf(
  mount: ProjectMount,
  mounts: readonly ProjectMount[],
  project: ComposeProject,
  swarm: Swarm,
): readonly Origin[] {
  const deployed = deployedAs(swarm, mount.service);
  const [change] = changedMounts(deployedMounts(deployed), [
    { Source: mount.path, Target: mount.target },
  ]);
  // Rule 1: the deployed service mounts another directory at this target.
  if (deployed && change?.from.startsWith('/')) return mountedOrigins(change.from, deployed, swarm);

  const { stack, services, tracked, here } = swarm;
  const stackServiceNames = new Set([
    ...Object.keys(project.services ?? {}).map((name) => `${stack}_${name}`),
    ...services.map(({ Spec }) => Spec.Name),
  ]);
  const isMounted = services.flatMap(deployedMounts).some(({ Source }) => Source === mount.path);
  const originCopiesOf = (record: LocalVolume): readonly Copy[] => {
    const homes = record.Copies.filter(({ State }) => State === 'live');
    // Rule 3: the mount's own path has its data on another node.
    if (record.Path === mount.path) {
      const isDataHere = homes.some(({ NodeID }) => NodeID === here?.ID);
      return isDataHere ? [] : homes.filter((home) => isOriginElsewhere(home, stackServiceNames));
    }
    // Rule 2: the stack has used this project path in another checkout, and no deployed service mounts the new path yet.
    if (isMounted || !isEarlierPathOf(mount, record, mounts, project)) return [];
    return homes.filter(({ Users, FormerUsers = [] }) =>
      [...Users, ...FormerUsers].some((user) => stackServiceNames.has(user)),
    );
  };
  return tracked.flatMap((record) =>
    originCopiesOf(record).map((home) => originAt(record.Path ?? '', record, home, swarm)),
  );
}

/** Reports whether another node's copy of a mount's path counts as its origin under rule 3. */
function isOriginElsewhere(
  { Users, Available }: Copy,
  stackServiceNames: ReadonlySet<string>,
): boolean {
  const belongsToOtherStack = Users.some((user) => !stackServiceNames.has(user));
  // If the home is lost, a deployed service that uses it waits for a restore instead of starting empty.
  const awaitsRestore = !Available && Users.length > 0;
  return !belongsToOtherStack && !awaitsRestore;
}

const originAt = (
  path: string,
  record: LocalVolume,
  { NodeID, Hostname, Users }: Copy,
  { here }: Swarm,
): Origin => ({
  path,
  record,
  hostname: Hostname,
  isHere: NodeID === here?.ID,
  isInUse: Users.length > 0,
});

/**
 * Returns the origins for rule 1: `path` on each node where the swarm has recorded that the deployed service uses it. If there is no such
 * record, the origin is `path` on this machine, unless the service last ran on another node.
 */
function mountedOrigins(path: string, deployed: ApiService, swarm: Swarm): readonly Origin[] {
  const { tracked, here } = swarm;
  const recorded = tracked
    .filter(({ Path }) => Path !== undefined && isWithin(path, Path))
    .flatMap((record) =>
      record.Copies.filter(({ Users }) => Users.includes(deployed.Spec.Name)).map((home) =>
        originAt(path, record, home, swarm),
      ),
    );
  if (recorded.length > 0 || here === undefined) return recorded;
  const hasRunElsewhere = lastNodesOf(deployed, swarm).some((id) => id !== here.ID);
  return hasRunElsewhere ? [] : [{ path, hostname: hostnameOf(here), isHere: true, isInUse: true }];
}

/** Reports whether the tracked directory is this mount's project path in another checkout, which the project no longer mounts. */
function isEarlierPathOf(
  mount: ProjectMount,
  { Path = '' }: LocalVolume,
  mounts: readonly ProjectMount[],
  { services = {} }: ComposeProject,
): boolean {
  const matches = ({ inProject }: ProjectMount): boolean => Path.endsWith(`/${inProject}`);
  // `/old/redis/data` belongs to `./redis/data` rather than to `./data`.
  const hasBetterMatch = mounts.some(
    (other) => matches(other) && other.inProject.length > mount.inProject.length,
  );
  const isStillMounted = Object.values(services)
    .flatMap(({ volumes = [] }) => volumes)
    .some((one) => isWithin(pathOfMount(one), Path));
  return matches(mount) && !hasBetterMatch && !isStillMounted;
}
