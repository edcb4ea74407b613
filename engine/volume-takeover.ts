import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, posix } from 'node:path';
import type Docker from 'dockerode';
import type { ContainerInspectInfo, VolumeCreateOptions } from 'dockerode';
import { compareText } from '../domain/common/ids.ts';
import { type Task, taskName } from '../domain/model/objects.ts';
import type { Mount } from '../domain/model/spec.ts';
import { dataKindOf } from '../domain/spec/data-paths.ts';
import { anonymousVolumeName, isVolumeName, keepsData } from '../domain/spec/labels/volume.ts';
import { swarmLabels } from './docker-config.ts';
import { ifAbsent } from './docker-errors.ts';
import { asBody } from './engine-client.ts';

/* A task takes over the anonymous volumes of its slot's previous container. domain/orchestration/volume-placement/takeover.ts has the leader's part. */

/** Marks a mount that names an anonymous volume on natswarm's behalf, not on a user's. */
const inheritedLabel = 'natswarm.inherited';

/** Reports whether a name has the form that the engine gives to anonymous volumes: 64 hex digits. */
const isAnonymousVolumeName = (name = ''): boolean => /^[0-9a-f]{64}$/.test(name);

type DriverConfig = NonNullable<Mount['VolumeOptions']>['DriverConfig'];

const isLocalWithoutOptions = ({ Name, Options }: DriverConfig = {}): boolean =>
  (Name || 'local') === 'local' && Object.keys(Options ?? {}).length === 0;

/** Normalizes a path in a container to an absolute one without a trailing slash, so that mount targets can be compared. */
export const cleanTarget = (path = ''): string => posix.resolve('/', path);

/** Returns the names of the anonymous volumes of the slot's previous container, by path. */
export async function previousVolumes(
  docker: Docker,
  task: Task,
): Promise<ReadonlyMap<string, string>> {
  const label = [`${swarmLabels.serviceId}=${task.serviceId}`];
  const listed = (await docker.listContainers({ all: true, filters: { label } })).filter(
    ({ Labels }) => Labels['com.docker.swarm.task.name']?.startsWith(`${taskName(task)}.`),
  );
  if (!listed.some(({ Mounts }) => Mounts.some(({ Name }) => isAnonymousVolumeName(Name))))
    return new Map();
  const inspected = listed.map(({ Id }) => docker.getContainer(Id).inspect().catch(ifAbsent));
  const containers = (await Promise.all(inspected)).filter((one) => one !== undefined);
  // a container that was never started sorts first
  const previous = containers
    .toSorted(
      (a, b) =>
        Date.parse(a.State.StartedAt) - Date.parse(b.State.StartedAt) ||
        compareText(a.Created, b.Created),
    )
    .at(-1);
  return previous ? anonymousVolumesOf(previous) : new Map();
}

const givenMounts = ({ HostConfig }: ContainerInspectInfo): readonly Mount[] =>
  (HostConfig?.Mounts ?? []) as readonly Mount[];

/** Returns the names of a container's anonymous volumes by path. A volume that the user has mounted by its name does not count. */
function anonymousVolumesOf(container: ContainerInspectInfo): ReadonlyMap<string, string> {
  const namedByUser = givenMounts(container)
    .filter(({ VolumeOptions }) => VolumeOptions?.Labels?.[inheritedLabel] === undefined)
    .map(({ Source }) => Source);
  return new Map(
    (container.Mounts ?? []).flatMap(({ Name = '', Destination }) =>
      isAnonymousVolumeName(Name) && !namedByUser.includes(Name)
        ? [[cleanTarget(Destination), Name]]
        : [],
    ),
  );
}

/** Returns the well-known data paths, such as /var/lib/mysql, at which the container has an anonymous local volume without options. */
export function unnamedDataPaths(container: ContainerInspectInfo, task: Task): readonly string[] {
  if (!keepsData(task)) return [];
  const withDriver = givenMounts(container)
    .filter(({ VolumeOptions }) => !isLocalWithoutOptions(VolumeOptions?.DriverConfig))
    .map(({ Target }) => cleanTarget(Target));
  return [...anonymousVolumesOf(container).keys()].filter(
    (path) =>
      dataKindOf(path) &&
      !withDriver.includes(path) &&
      isVolumeName(anonymousVolumeName(task, path)),
  );
}

/**
 * Hands the data of an ended container to its slot at once, because no successor may follow on this node: after a scale down or a
 * drain, for example. Only the slot's last container has its current data.
 */
export async function handOver(
  docker: Docker,
  container: ContainerInspectInfo,
  task: Task,
): Promise<void> {
  const [containerVolumes, latestSlotVolumes] = [
    anonymousVolumesOf(container),
    await previousVolumes(docker, task),
  ];
  for (const Target of unnamedDataPaths(container, task)) {
    const from = latestSlotVolumes.get(Target);
    const given = givenMounts(container).find((mount) => cleanTarget(mount.Target) === Target);
    const Source = anonymousVolumeName(task, Target);
    if (from !== undefined && from === containerVolumes.get(Target))
      await takeOver(docker, from, { ...given, Type: 'volume', Source, Target });
  }
}

/**
 * Moves the data of the anonymous volume `from` into the volume that `mount` names, unless that has data. Resolves with the
 * mount to use. The move is a single rename, so it is atomic and repeatable, and a container that still runs keeps its files. The result:
 * - a mount of the old volume `from`, if that has another driver than `local`, the daemon cannot see its files, or the rename fails;
 * - `mount` without any move, if either volume has driver options;
 * - otherwise `mount`, whose volume now has the moved data or already had data.
 */
export async function takeOver(docker: Docker, from: string, mount: Mount): Promise<Mount> {
  const { Labels, DriverConfig } = mount.VolumeOptions ?? {};
  // The fallback if the data cannot be moved: the task mounts the old volume itself.
  const oldVolumeMount: Mount = {
    ...mount,
    Source: from,
    VolumeOptions: { ...mount.VolumeOptions, Labels: { ...Labels, [inheritedLabel]: 'true' } },
  };
  const old = await docker.getVolume(from).inspect();
  if (old.Driver !== 'local') return oldVolumeMount;
  // options name a device or a share, which has the data under any volume name
  if (
    !isLocalWithoutOptions({ Options: old.Options ?? {} }) ||
    !isLocalWithoutOptions(DriverConfig)
  )
    return mount;
  // The daemon cannot see the engine's volume directory.
  if (!existsSync(dirname(old.Mountpoint))) return oldVolumeMount;
  const name = mount.Source ?? '';
  await docker.createVolume(asBody<VolumeCreateOptions>({ Name: name, Labels }));
  const { Mountpoint } = await docker.getVolume(name).inspect();
  try {
    await rename(old.Mountpoint, Mountpoint);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const wasMoved = code === 'ENOENT';
    const hasData = code === 'ENOTEMPTY' || code === 'EEXIST';
    if (!wasMoved && !hasData) return oldVolumeMount;
  }
  return mount;
}
