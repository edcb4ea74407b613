import { outcomeOf } from '../../client/ssh.ts';
import type { RestoreVolume, SwarmRestore } from '../../domain/model/swarm-restore.ts';
import type { DataSummary } from '../../domain/model/volume-home.ts';
import {
  parseSummary,
  summaryFlags,
} from '../../domain/orchestration/volume-placement/disk-usage.ts';
import type { Server } from '../node/server.ts';

/** The volumes of a restore that already have data on their servers. A failed measurement leaves the summary empty. */
export type PresentData = ReadonlyMap<RestoreVolume, Partial<DataSummary>>;

export async function measurePresentData(
  { volumes }: SwarmRestore,
  servers: readonly Server[],
): Promise<PresentData> {
  const present = new Map<RestoreVolume, Partial<DataSummary>>();
  for (const volume of volumes) {
    const server = servers.find(({ name }) => name === volume.destination);
    if (!server?.facts.volumes?.split(' ').includes(volume.name)) continue;
    const dir = `${server.facts.volumesDir}/${volume.name}/_data`;
    const { stdout } = await outcomeOf(server.start(['du', ...summaryFlags, '--', dir]));
    present.set(volume, stdout === '' ? {} : parseSummary(stdout));
  }
  return present;
}
