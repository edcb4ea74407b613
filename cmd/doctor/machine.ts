// The checks of `natswarm doctor` that examine this machine itself: its support for networks, its disk and the node's certificate.
// Each check yields a `Finding`: `id` names the check for programs, `of` is what was checked, `said` is the message for the user, and
// `todo` is the remedy. `unchecked(id, of)` returns an error handler that yields a "could not be checked" finding.
import { readdir } from 'node:fs/promises';
import type { Finding } from '../../domain/model/finding.ts';
import { endText } from '../../domain/monitoring/problems/cluster.ts';
import { certificateTimes } from '../../daemon/node-metrics.ts';
import { ifMissing } from '../../lib/missing.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { diskFinding } from './disk.ts';
import { unchecked } from './finding.ts';
import { networksFindings } from './networks.ts';

/** Runs the checks of this machine. `stateDir` is the daemon's state directory. On a worker, the disk's latency does not matter. */
export const machineFindings = async (
  stateDir: string,
  isWorker: boolean,
): Promise<readonly Finding[]> => [
  ...(await networksFindings(stateDir)),
  await diskFinding(stateDir, isWorker).catch(unchecked('disk', 'disk')),
  ...(await checkCertificateIfReadable(stateDir)),
];

/**
 * Checks the certificate, or reports that the state directory is not readable. `certificateFindings` alone treats an unreadable certificate
 * like a node outside a swarm, so a user without permissions would get no finding. A missing directory is not an error.
 */
function checkCertificateIfReadable(stateDir: string): Promise<readonly Finding[]> {
  const readTest = readdir(stateDir).catch(ifMissing([]));
  return readTest.then(
    () => certificateFindings(stateDir, Date.now()),
    (error: unknown) => [unchecked('certificate', 'certificate')(error)],
  );
}

/**
 * Checks that the node's certificate is being renewed in time. The verdict is `ok` before `renewBy`, `warning` from then on, and `bad` once
 * the certificate has expired (`endsAt`). Returns no finding if the certificate cannot be read, as on a node outside a swarm.
 */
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
