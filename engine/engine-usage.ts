import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskUsage } from '../domain/model/disks.ts';
import type { EngineClient } from './engine-client.ts';
import { engineRootDir } from './engine-facts.ts';

/** The parts of `GET /system/df` in API version 1.48. A size of -1 is unknown. */
interface SystemDf {
  readonly LayersSize?: number;
  readonly BuildCache?: readonly { readonly Size: number; readonly Shared: boolean }[] | null;
  readonly Volumes?: readonly { readonly UsageData?: { readonly Size: number } }[] | null;
}

const sum = (sizes: readonly number[]): number =>
  sizes.reduce((total, size) => total + Math.max(0, size), 0);

/** Sums the sizes of the containers' log files. The engine does not count the files of the drivers `json-file` and `local`. */
async function logBytes(dir: string): Promise<number> {
  const inContainer = async (id: string): Promise<number> => {
    const names = await readdir(join(dir, id));
    const local = names.includes('local-logs') ? await readdir(join(dir, id, 'local-logs')) : [];
    const files = [
      ...names.filter((name) => name.includes('.log')),
      ...local.map((name) => `local-logs/${name}`),
    ];
    return sum(
      await Promise.all(files.map(async (file) => (await stat(join(dir, id, file))).size)),
    );
  };
  return sum(await Promise.all((await readdir(dir)).map((id) => inContainer(id).catch(() => 0))));
}

/** Resolves with the disk space that images, the build cache, volumes and logs use. */
export async function engineUsage(engine: Pick<EngineClient, 'json'>): Promise<DiskUsage> {
  const df = (await engine.json('/system/df?type=image&type=volume&type=build-cache')) as SystemDf;
  return {
    images: sum([df.LayersSize ?? 0]),
    buildCache: sum((df.BuildCache ?? []).map(({ Size, Shared }) => (Shared ? 0 : Size))),
    volumes: sum((df.Volumes ?? []).map(({ UsageData }) => UsageData?.Size ?? 0)),
    logs: await logBytes(join(await engineRootDir(engine), 'containers')).catch(() => 0),
  };
}
