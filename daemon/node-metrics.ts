import type { NodeMetrics } from '../api/metrics/ports.ts';
import { renewBy } from '../domain/managers/ca/renewal.ts';
import { compact } from '../domain/common/compact.ts';
import type { CertificateTimes } from '../domain/monitoring/problems/problem.ts';
import { readCertificate } from '../pki/mod.ts';
import { readings } from '../lib/readings.ts';
import { spaceOf } from '../storage/disk-space.ts';
import type { NodeFiles } from './node/node-files.ts';

/** Returns this node's metrics. Unavailable ones, such as certificate times outside a swarm, are omitted. */
export async function readNodeMetrics(stateDir: string, files: NodeFiles): Promise<NodeMetrics> {
  const disk = await spaceOf(stateDir).catch(() => undefined);
  const certificates = certificateTimes(files);
  const leaderChanges = await readings.leaderChanges.now();
  const busConnections = await readings.busConnections.now();
  const writeError = await readings.writeError.now();
  const services = await readings.serviceUsage.now();
  return {
    ...compact({ disk, certificates, leaderChanges, busConnections, writeError, services }),
    queues: {
      commands: (await readings.commandsQueued.now()) ?? 0,
      statuses: (await readings.statusesQueued.now()) ?? 0,
    },
  };
}

/** Returns when the node's certificate and the root expire, and when a renewal is due. Returns undefined outside a swarm. */
export function certificateTimes(
  files: Pick<NodeFiles, 'certificate'>,
): CertificateTimes | undefined {
  try {
    const { notBeforeMs, notAfterMs } = readCertificate(files.certificate('node'));
    return {
      endsAt: notAfterMs,
      renewBy: renewBy({ notBefore: notBeforeMs, notAfter: notAfterMs }),
      rootEndsAt: readCertificate(files.certificate('root')).notAfterMs,
    };
  } catch {
    return undefined;
  }
}
