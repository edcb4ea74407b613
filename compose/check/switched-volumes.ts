// Changing a volume's key or `name` creates a new, empty volume. This module warns about the volumes with data that a service would
// therefore stop mounting. A "dropped" service is deployed, but no longer in the Compose file. `tracked` lists the swarm's records of local
// volumes. A tracked volume "has a home" if a node is recorded as holding its data, and that node's copy is normally in the state `live`.
import type { ApiService } from '../../domain/model/docker-api.ts';
import { hasHome, type LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { anonymousVolumeName } from '../../domain/spec/labels/volume.ts';
import {
  changedMounts,
  changedMountText,
} from '../../domain/volumes/discovery/directory-checks.ts';
import { cleanPath } from '../../domain/orchestration/volume-placement/directories.ts';
import { type PreDeployState, startsWithoutText } from './left-behind.ts';
import { directoryVolumePrefix } from '../translate/portable-mounts.ts';
import { pathOfMount } from '../read/project-path.ts';
import type { ComposeService } from '../translate/service.ts';
import { type ComposeProject, withoutDefaultNames } from '../translate/stack-file.ts';

/** What is deployed now: the stack's name, its services, and the swarm's records of local volumes. */
type Swarm = Pick<PreDeployState, 'stack' | 'services' | 'tracked'>;

/** A mount with a source. `Source` is a volume's full name, or a bind mount's host path. `Target` is the path in the container. */
interface NamedMount {
  readonly Source: string;
  readonly Target: string;
}

/** One service of the Compose file, and what it is compared with. */
interface Comparison {
  /** The service's name without the stack's prefix. */
  readonly name: string;
  /** The mounts that the service will have. */
  readonly mounts: readonly NamedMount[];
  readonly dropped: readonly ApiService[];
}

/** Returns warnings about the volumes that a service has written to and stops mounting. */
export function switchedVolumeWarnings(project: ComposeProject, swarm: Swarm): readonly string[] {
  const { stack, services } = swarm;
  const { services: wanted = {}, volumes = {} } = withoutDefaultNames(project);
  const dropped = services.filter(
    ({ Spec }) => !Object.hasOwn(wanted, Spec.Name.slice(stack.length + 1)),
  );
  return Object.entries(wanted).flatMap(([name, service]) => {
    const mounts = declaredMounts(service, volumes, stack);
    return serviceWarnings({ name, mounts, dropped }, swarm);
  });
}

/** Returns the mounts that the Compose file gives a service, without anonymous volumes. A volume's default name is `STACK_KEY`. */
function declaredMounts(
  { volumes: mounts = [] }: ComposeService,
  volumes: NonNullable<ComposeProject['volumes']>,
  stack: string,
): readonly NamedMount[] {
  return mounts.flatMap((mount) => {
    const { type, source, target: Target = '' } = mount;
    if (!source) return [];
    const { external, name = external ? source : `${stack}_${source}` } = volumes[source] ?? {};
    return { Source: type === 'bind' ? pathOfMount(mount) : name, Target };
  });
}

/** Returns one service's warnings: first about volumes that another source replaces, and then about those that nothing replaces. */
function serviceWarnings(comparison: Comparison, swarm: Swarm): readonly string[] {
  const { name, mounts } = comparison;
  const { stack, services, tracked } = swarm;
  const fullName = `${stack}_${name}`;
  const deployed = services.find(({ Spec }) => Spec.Name === fullName);
  const written = deployed ? namedVolumesOf(deployed, swarm) : inheritedVolumes(comparison, swarm);
  const noLongerMounted = written.filter(
    ({ Source }) => !mounts.some((mount) => mount.Source === Source),
  );

  // A replacement at the same target needs a warning only if no node has data for the new source yet.
  const replacements = changedMounts(noLongerMounted, mounts);
  const replacedWarnings = replacements
    .filter(({ to }) => !hasHome(tracked, to))
    .map((change) => {
      const host = liveCopiesOf(tracked, change.from)[0]?.Hostname;
      return `Warning: ${changedMountText(name, change, host && ` on node ${host}`)}.`;
    });

  // A volume that nothing replaces gets a warning for each node with a live copy.
  const formerVolumes = deployed ? noLongerMounted : volumesBeforeRemoval(fullName, mounts, swarm);
  const unmountedWarnings = formerVolumes
    .filter(({ Source }) => !replacements.some(({ from }) => from === Source))
    .flatMap(({ Source }) =>
      liveCopiesOf(tracked, Source).map(({ Hostname }) =>
        startsWithoutText(name, Source, Hostname, fullName),
      ),
    );
  return [...new Set([...replacedWarnings, ...unmountedWarnings])];
}

/** Returns the volumes of all dropped services. A new service may be one of them under a new name, and would then need their data. */
function inheritedVolumes({ mounts, dropped }: Comparison, swarm: Swarm): readonly NamedMount[] {
  return dropped.flatMap((service) => [
    ...namedVolumesOf(service, swarm),
    ...anonymousVolumesOf(service, mounts, swarm),
  ]);
}

const liveCopiesOf = (tracked: Swarm['tracked'], name: string): LocalVolume['Copies'] =>
  tracked.find(({ ID }) => ID === name)?.Copies.filter(({ State }) => State === 'live') ?? [];

/** Reports whether a deploy has put this volume in place of a bind-mounted project directory. left-behind.ts warns about such volumes. */
const standsInForDirectory = (name: string, stack: string): boolean =>
  name.startsWith(`${stack}_${directoryVolumePrefix}`);

const mountsWithSource = ({ Spec }: ApiService) =>
  (Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(({ Source }) => Source);

/** Returns the mounts of named volumes that may have the service's data, including volumes that the swarm does not track, such as NFS. */
function namedVolumesOf(service: ApiService, { stack, tracked }: Swarm): readonly NamedMount[] {
  const isLost = (name: string): boolean =>
    tracked.some(({ ID }) => ID === name) && liveCopiesOf(tracked, name).length === 0;
  return mountsWithSource(service)
    .filter(({ Type, ReadOnly }) => Type === 'volume' && !ReadOnly)
    .filter(({ VolumeOptions }) => VolumeOptions?.DriverConfig?.Options?.['type'] !== 'tmpfs')
    .map(({ Source = '', Target = '' }) => ({ Source, Target }))
    .filter(({ Source }) => !standsInForDirectory(Source, stack) && !isLost(Source));
}

/**
 * Returns the anonymous volumes of a dropped service's first replica that have a live copy, and are at a target of the mounts `wanted`.
 * Only dropped services are checked here. For a service that is updated, the leader warns about its anonymous volumes.
 */
function anonymousVolumesOf(
  service: ApiService,
  wanted: readonly NamedMount[],
  { tracked }: Swarm,
): readonly NamedMount[] {
  const firstSlot = { serviceId: service.ID, serviceName: service.Spec.Name, slot: 1 };
  return wanted
    .map(({ Target }) => cleanPath(Target))
    .filter(
      (path) => !mountsWithSource(service).some(({ Target = '' }) => cleanPath(Target) === path),
    )
    .map((Target) => ({ Source: anonymousVolumeName(firstSlot, Target), Target }))
    .filter(({ Source }) => liveCopiesOf(tracked, Source).length > 0);
}

/**
 * Returns the named volumes that a service used before it was removed, as by `docker stack rm`, and does not mount now. Returns an empty
 * list if the service now mounts at least one volume, and all those volumes have data.
 */
function volumesBeforeRemoval(
  service: string,
  mounts: readonly NamedMount[],
  { stack, tracked }: Swarm,
): readonly Pick<NamedMount, 'Source'>[] {
  const sources = mounts.map(({ Source }) => Source).filter((one) => !one.startsWith('/'));
  if (sources.length > 0 && sources.every((one) => hasHome(tracked, one))) return [];
  // A record with a `Path` is a tracked host directory. An `Orphaned` record is an anonymous volume of a removed service.
  return tracked
    .filter(({ Path, Orphaned }) => Path === undefined && !Orphaned)
    .filter(({ ID }) => !sources.includes(ID) && !standsInForDirectory(ID, stack))
    .filter(({ Copies }) => Copies.some(({ FormerUsers }) => FormerUsers?.includes(service)))
    .map(({ ID }) => ({ Source: ID }));
}
