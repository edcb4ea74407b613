import type Docker from 'dockerode';
import { posix } from 'node:path';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { Task } from '../domain/model/objects.ts';
import type { Labels, Mount } from '../domain/model/spec.ts';
import { sameData } from '../domain/same-data.ts';
import { anonymousVolumeName, isVolumeName } from '../domain/spec/volume-labels.ts';
import { hasStatus } from './docker-errors.ts';

export interface EngineVolume {
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Labels: Labels | null;
  readonly Options: Labels | null;
}

export async function findVolume(docker: Docker, name: string): Promise<EngineVolume | undefined> {
  try {
    return await docker.getVolume(encodeURIComponent(name)).inspect();
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}

/** The engine silently creates a missing volume, and ignores the options for an existing one. Resolves with warnings about both. */
export async function checkTaskVolumes(
  docker: Docker,
  { localVolumes = [] }: Task,
  mounts: readonly Mount[] = [],
): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const { name, isRequired } of localVolumes) {
    if (await findVolume(docker, name)) continue;
    if (isRequired)
      throw new EngineError(
        `volume ${name} is missing on its node: run "natswarm volume restore ${name} --overwrite", or start empty with "natswarm volume release ${name}"`,
        false,
      );
    warnings.push(`volume ${name} was removed from its node, and has started empty`);
  }
  for (const { Source, VolumeOptions } of mounts) {
    const { Name: driver, Options: wanted } = VolumeOptions?.DriverConfig ?? {};
    const found =
      Source && wanted && (driver || 'local') === 'local' && (await findVolume(docker, Source));
    if (found && !sameData(wanted, found.Options ?? {}))
      warnings.push(`volume ${Source} already exists with other options, which still apply`);
  }
  return warnings;
}

/** Names the anonymous volumes of the spec and the image after the task's slot, so that its next task finds them. */
export async function withKeptVolumes(
  docker: Docker,
  task: Task,
  image: string,
  mounts: readonly Mount[] = [],
): Promise<readonly Mount[]> {
  const { Config } = await docker.getImage(image).inspect();
  const clean = (path = ''): string => posix.resolve('/', path);
  const targets = new Set(Object.keys(Config.Volumes ?? {}).map(clean));
  for (const { Target } of mounts) targets.delete(clean(Target));
  return [...mounts, ...[...targets].map((Target): Mount => ({ Type: 'volume', Target }))].map(
    (mount) => {
      const Source = anonymousVolumeName(task, clean(mount.Target));
      return mount.Type === 'volume' && !mount.Source && isVolumeName(Source)
        ? { ...mount, Source }
        : mount;
    },
  );
}
