import { createHash } from 'node:crypto';
import { createReadStream, type Stats } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { shellWord, shellWords } from '../../domain/common/shell.ts';
import { holdsNoData, isWithin } from '../../domain/orchestration/volume-placement/directories.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { inspectContainer } from '../../engine/engine-containers.ts';
import { mountsOfProcess } from '../mounts.ts';
import { containersUsing, mountsOfStore } from './stores.ts';

type Container = Awaited<ReturnType<typeof containersUsing>>[number];

const statOf = (path: string): Promise<Stats | undefined> => stat(path).catch(() => undefined);

/**
 * Rejects if a backup of the directory would miss what its services write. That happens if the daemon cannot see one of its mounts, or if
 * the host path was replaced after a container started, because the container's bind mount then still refers to the old files.
 */
export async function requireSameFiles(
  engine: EngineClient,
  { Name, Mountpoint }: EngineVolume,
): Promise<void> {
  await requireSameMounts(Mountpoint);
  for (const container of await containersUsing(engine, Name)) {
    const { State } = (await inspectContainer(engine, container.Id).catch(() => undefined)) ?? {};
    const pid = State?.Pid ?? 0;
    const startedAt = Date.parse(State?.StartedAt ?? '');
    // Skip the container unless the PID really is its process. The engine may be in another PID namespace than the daemon.
    const cgroups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
    if (!cgroups.includes(container.Id)) continue;
    const replaced: Container['Mounts'] = [];
    for (const mount of container.Mounts) {
      const mayReceiveData = mount.Type === 'bind' && mount.RW && !holdsNoData(mount.Source);
      if (!mayReceiveData) continue;
      if (await writesElsewhere(pid, mount.Source, mount.Destination, startedAt))
        replaced.push(mount);
    }
    const affectsBackup = mountsOfStore(container, Name).some((mount) => replaced.includes(mount));
    if (affectsBackup) throw replacedMountsError(container, replaced);
  }
}

/**
 * Returns the error that tells the user how to save a container's files. It covers all replaced mounts, because a restart loses the writes
 * to each of them. It advises tar, because `docker cp` would mount and copy the node's files instead of the container's files.
 */
function replacedMountsError(container: Container, replaced: Container['Mounts']): Error {
  const name = container.Names[0]?.slice(1) ?? container.Id;
  const save = `docker exec ${shellWord(name)} tar -c ${shellWords(replaced.map(({ Destination }) => Destination))} >saved.tar`;
  return new Error(
    `container ${name} has other files than the node, because something has replaced ${replaced.map(({ Source }) => Source).join(' and ')} since it started. Save its files with "${save}", put them in place on the node, and restart it`,
  );
}

/**
 * Rejects if the daemon cannot see a file system that is mounted at, above or below `dir`. The daemon's unit has its own mount namespace,
 * which later mounts reach only if the node's mounts are shared.
 */
export async function requireSameMounts(dir: string): Promise<void> {
  const visibleMounts = new Set((await mountsOfProcess('self')).map(({ identity }) => identity));
  const hidden = (await mountsOfProcess(1)).find(
    ({ identity, point }) =>
      !visibleMounts.has(identity) && (isWithin(dir, point) || isWithin(point, dir)),
  );
  if (hidden)
    throw new Error(
      `natswarm cannot see the file system that was mounted on ${hidden.point} after it started: run "systemctl restart natswarm" on that node`,
    );
}

/**
 * Reports whether a container's bind mount refers to other files than its source path now does, so that a backup would miss its writes.
 * - False if the source path is gone, or the container's mounts cannot be judged.
 * - False if some mount of the container still has the source's inode.
 * - True for a replaced directory.
 * - For a replaced file, true only if the container has written to the old file, and the two files differ.
 */
async function writesElsewhere(
  pid: number,
  source: string,
  destination: string,
  startedAt: number,
): Promise<boolean> {
  const [onHost, mounts] = await Promise.all([statOf(source), mountsOfProcess(pid)]);
  const points = mounts.map(({ point }) => point);
  // Docker mounts /etc/hostname in every container. A process without it has changed its root, so its mounts cannot be judged.
  if (onHost === undefined || !points.includes('/etc/hostname')) return false;
  // All of the container's mount points are compared, because the destination path may lead through symbolic links.
  const inContainer = await Promise.all(points.map((point) => statOf(`/proc/${pid}/root${point}`)));
  if (inContainer.some((one) => one?.dev === onHost.dev && one.ino === onHost.ino)) return false;
  if (onHost.isDirectory()) return true;
  // Editors save a file by replacing it. That loses nothing unless the container has written to the old file.
  const name = destination.slice(destination.lastIndexOf('/'));
  // The old file counts as written if it was modified after the container's start, or after the new file's creation if that is earlier.
  const since = Math.min(startedAt, onHost.birthtimeMs || onHost.mtimeMs);
  const writtenMountPoint = points.find(
    (point, i) =>
      point.endsWith(name) && inContainer[i]?.isFile() && inContainer[i].mtimeMs > since,
  );
  if (writtenMountPoint === undefined) return false;
  return (await digestOf(`/proc/${pid}/root${writtenMountPoint}`)) !== (await digestOf(source));
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}
