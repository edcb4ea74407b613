import { runProcess } from '../lib/process.ts';
import type { EngineClient } from './engine-client.ts';

interface StoreInfo {
  readonly DockerRootDir: string;
  readonly Driver: string;
  readonly DriverStatus?: readonly (readonly [string, string])[] | null;
  readonly Containerd?: { readonly Address?: string };
}

export interface EngineDirs {
  readonly data: string;
  /** The image store's directory. With the containerd store, it does not follow the engine's `data-root`. */
  readonly images: string;
}

const system = { address: '/run/containerd/containerd.sock', root: '/var/lib/containerd' } as const;

/** Resolves with the directories in which the engine keeps its data and its images. */
export async function engineDirs(
  engine: Pick<EngineClient, 'json'>,
  scope?: AbortSignal,
): Promise<EngineDirs> {
  const info = (await engine.json('/info', scope)) as StoreInfo;
  const { DockerRootDir: data, Driver, DriverStatus, Containerd } = info;
  if (!DriverStatus?.some(([, value]) => value === 'io.containerd.snapshotter.v1'))
    return { data, images: data };
  const address = Containerd?.Address ?? system.address;
  // If containerd cannot be queried, the system's containerd is assumed to use its default root, and any other the engine's directory.
  const fallbackRoot = address === system.address ? system.root : data;
  return { data, images: (await snapshotterRoot(address, Driver)) ?? fallbackRoot };
}

/**
 * Queries containerd for a snapshotter's root directory. Only containerd knows it, since it may come from a flag, a file or an imported
 * file.
 */
async function snapshotterRoot(address: string, id: string): Promise<string | undefined> {
  const filter = `type==io.containerd.snapshotter.v1,id==${id}`;
  const command = ['ctr', '--address', address, 'plugins', 'list', '--detailed', filter];
  const listed = await runProcess(command, { timeoutMs: 10_000 }).catch(() => undefined);
  // oxlint-disable-next-line regex/linear-time -- the local containerd prints a few short lines
  return /^\s+root\s+(\/.*?)\s*$/m.exec(listed?.stdout ?? '')?.[1];
}
