import { readdir } from 'node:fs/promises';
import type { Finding } from '../../domain/model/finding.ts';
import { endText } from '../../domain/monitoring/problems/cluster.ts';
import { certificateTimes } from '../../daemon/node-metrics.ts';
import { ifMissing } from '../../lib/missing.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { diskFinding } from './disk.ts';
import { unchecked } from './finding.ts';
import { networksFindings } from './networks.ts';

export const machineFindings = async (
  stateDir: string,
  isWorker: boolean,
): Promise<readonly Finding[]> => [
  ...(await networksFindings(stateDir)),
  await diskFinding(stateDir, isWorker).catch(unchecked('disk', 'disk')),
  ...(await readdir(stateDir)
    .catch(ifMissing([]))
    .then(
      () => certificateFindings(stateDir, Date.now()),
      (error: unknown) => [unchecked('certificate', 'certificate')(error)],
    )),
];

/** Checks that the node's certificate is being renewed in time. Returns no finding outside a swarm. */
export function certificateFindings(stateDir: string, now: number): readonly Finding[] {
  const times = certificateTimes(new NodeFiles(stateDir));
  if (times === undefined) return [];
  const { endsAt, renewBy } = times;
  const finding = { id: 'certificate', of: 'certificate', said: endText(endsAt, now) };
  if (now < renewBy) return [{ ...finding, verdict: 'ok' }];
  const todo =
    endsAt > now
      ? 'renewal is failing: check below whether this node can reach a manager'
      : 'run docker swarm join on this node, with a token of docker swarm join-token: it keeps its identity';
  return [{ ...finding, verdict: endsAt > now ? 'warning' : 'bad', todo }];
}
