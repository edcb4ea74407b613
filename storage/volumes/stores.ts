import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Labels } from '../../domain/model/spec.ts';
import {
  directoryOfSpare,
  isDirectory,
  isSystemPath,
  isWithin,
  pathOfDirectory,
} from '../../domain/orchestration/volume-placement/directories.ts';
import {
  directoryAt,
  findDirectory,
  findSpare,
  linkTargetOf,
  notedDirectories,
  placeOfSpare,
} from '../../engine/directories.ts';
import {
  createVolume,
  type EngineVolume,
  findVolume,
  listVolumes,
  removeVolume,
} from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { listContainers } from '../../engine/engine-containers.ts';
import { removeTree } from './scratch.ts';

/*
 * A store is what holds the data of a volume record: a Docker volume, a tracked directory (a bind-mounted host path), or the spare of
 * either. A spare is a second store beside a volume or directory, for incoming data or replaced files.
 */

/** Looks up a store of any kind by name. A directory is described in the same form as an engine volume. */
export function findStore(engine: EngineClient, name: string): Promise<EngineVolume | undefined> {
  if (isDirectory(name)) return findDirectory(engine, name);
  return directoryOfSpare(name) ? findSpare(engine, name) : findVolume(engine, name);
}

/** Creates a store. An existing one is left as it is. For a tracked directory, only the directory for its notes is created. */
export async function createStore(
  engine: EngineClient,
  name: string,
  labels: Labels,
): Promise<void> {
  if (isDirectory(name)) {
    const { Notes = '' } = await directoryAt(engine, name);
    await mkdir(Notes, { recursive: true, mode: 0o700 });
    return;
  }
  if (directoryOfSpare(name) === undefined) {
    await createVolume(engine, name, labels);
    return;
  }
  // The spare of a tracked directory is not an engine volume, so natswarm creates its files itself.
  if ((await findSpare(engine, name)) !== undefined) return;
  const place = await placeOfSpare(engine, name);
  await mkdir(place, { mode: 0o700 });
  await mkdir(join(place, '_data'));
  await writeFile(join(place, 'labels'), JSON.stringify(labels));
}

/** Deletes a volume or a spare. Callers never pass a tracked directory, which belongs to its user. */
export async function removeStore(engine: EngineClient, store: EngineVolume): Promise<unknown> {
  if (directoryOfSpare(store.Name) === undefined) return removeVolume(engine, store.Name);
  // The spare of a tracked directory is registered by a symbolic link, which is removed after its files.
  const entry = (await notedDirectories(engine)).get(store.Name) ?? '';
  await removeTree(dirname(store.Mountpoint));
  return rm(entry, { force: true });
}

/** Lists the engine's volumes, the tracked directories and their spares. Directories that cannot be read are left out. */
export async function listStores(engine: EngineClient): Promise<readonly EngineVolume[]> {
  const names = [...(await notedDirectories(engine)).keys()];
  const found = await Promise.all(
    names.map((name) =>
      (isDirectory(name) ? directoryAt : findSpare)(engine, name).catch(() => undefined),
    ),
  );
  return [...(await listVolumes(engine)), ...found.filter((one) => one !== undefined)];
}

type Container = Awaited<ReturnType<typeof listContainers>>[number] & {
  /** The link target of each requested directory that is a symbolic link. A container may mount the target instead. */
  readonly linkTargets: ReadonlyMap<string, string | undefined>;
};

/**
 * Returns a container's mounts of a store. A mount of a parent directory counts only if it is writable and not a system path, which
 * excludes agents that mount the whole node.
 */
export function mountsOfStore(
  { Mounts, linkTargets }: Pick<Container, 'Mounts' | 'linkTargets'>,
  name: string,
): Container['Mounts'] {
  const path = pathOfDirectory(name);
  if (path === undefined) return Mounts.filter(({ Name }) => Name === name);
  const realPath = linkTargets.get(name) ?? path;
  return Mounts.filter(({ Type, Source, RW }) => {
    if (Type !== 'bind') return false;
    const isInsideDirectory = isWithin(Source, path) || isWithin(Source, realPath);
    if (isInsideDirectory) return true;
    const isWritableParent = RW && isWithin(path, Source);
    return isWritableParent && !isSystemPath(Source);
  });
}

/** Lists the containers that mount any of the stores, running or not. */
export async function containersUsing(
  engine: EngineClient,
  ...names: readonly string[]
): Promise<readonly Container[]> {
  const filters = names.some(isDirectory) ? {} : { volume: names };
  const linkTargets = new Map<string, string | undefined>();
  for (const name of names.filter(isDirectory))
    linkTargets.set(name, await directoryAt(engine, name).then(linkTargetOf, () => undefined));
  return (await listContainers(engine, { all: true, filters }))
    .map((container) => ({ ...container, linkTargets }))
    .filter((container) => names.some((name) => mountsOfStore(container, name).length > 0));
}
