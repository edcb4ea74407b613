import type Docker from 'dockerode';
import type { Task } from '../domain/model/objects.ts';
import type { Labels, Mount } from '../domain/model/spec.ts';
import { anonymousVolumeName, isVolumeName } from '../domain/spec/volume-labels.ts';
import { ifAbsent } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';
import { cleanTarget, previousVolumes, takeOver } from './volume-takeover.ts';

export interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Labels: Labels | null;
  readonly Options: Labels | null;
  readonly CreatedAt?: string;
  /** For a tracked directory: where its notes are. */
  readonly Notes?: string;
}

type Engine = Pick<EngineClient, 'docker'>;

export const findVolume = ({ docker }: Engine, name: string): Promise<EngineVolume | undefined> =>
  docker.getVolume(encodeURIComponent(name)).inspect().catch(ifAbsent);

export const listVolumes = async (
  { docker }: Engine,
  filters?: Readonly<Record<string, string[]>>,
): Promise<readonly EngineVolume[]> =>
  (await docker.listVolumes(filters ? { filters } : {})).Volumes ?? [];

/** Leaves an existing volume as it is. */
export const createVolume = (
  engine: EngineClient,
  Name: string,
  Labels: Labels,
): Promise<unknown> =>
  engine.send({ method: 'POST', path: '/volumes/create', body: { Name, Labels } });

export const removeVolume = (engine: EngineClient, name: string): Promise<unknown> =>
  engine.send({ method: 'DELETE', path: `/volumes/${name}` }).catch(ifAbsent);

/** Adds the anonymous volumes of other services, at the paths where the container has no mount of its own. */
export function withVolumesFrom(
  { volumesFrom = [] }: Task,
  mounts: readonly Mount[] = [],
): readonly Mount[] {
  const taken = new Set(mounts.map(({ Target }) => cleanTarget(Target)));
  return [...mounts, ...volumesFrom.filter(({ Target }) => !taken.has(cleanTarget(Target)))];
}

/** Names the anonymous volumes of the spec and the image after the task's slot, so that its next task finds them. */
export async function withKeptVolumes(
  docker: Docker,
  task: Task,
  image: string,
  mounts: readonly Mount[] = [],
): Promise<readonly Mount[]> {
  const { Config } = await docker.getImage(image).inspect();
  const targets = new Set(Object.keys(Config.Volumes ?? {}).map(cleanTarget));
  for (const { Target } of mounts) targets.delete(cleanTarget(Target));
  const all = [...mounts, ...[...targets].map((Target): Mount => ({ Type: 'volume', Target }))];
  const isAnonymous = ({ Type, Source }: Mount): boolean => Type === 'volume' && !Source;
  if (!all.some(isAnonymous)) return all;
  const previous = await previousVolumes(docker, task);
  return Promise.all(
    all.map(async (mount) => {
      const target = cleanTarget(mount.Target);
      const Source = anonymousVolumeName(task, target);
      if (!isAnonymous(mount) || !isVolumeName(Source)) return mount;
      const from = previous.get(target);
      return from ? takeOver(docker, from, { ...mount, Source }) : { ...mount, Source };
    }),
  );
}
