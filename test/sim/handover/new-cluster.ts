import { newestLevel } from '../../../domain/store/format/levels.ts';
import type { Node } from '../../../domain/model/objects.ts';
import type { NodeRole } from '../../../domain/model/spec.ts';
import { clusterSpecForInit } from '../../../domain/spec/cluster.ts';
import type { Change } from '../../../domain/store/changes.ts';
import { simulatedCluster } from '../../../simulation/first-objects.ts';
import { type Certificate, keyText, pinOf } from '../world/pki.ts';
import type { HandoverHost } from './host.ts';

interface NewCluster {
  readonly cluster: ReturnType<typeof simulatedCluster>;
  readonly certificate: Certificate;
  readonly changes: readonly Change[];
}

export const tokenOf = (role: NodeRole): string => `token of a ${role}`;

/** What `swarm init` on this host makes. */
export function newCluster({ id, told }: HandoverHost, key: string): NewCluster {
  const { rootCa, ...rest } = simulatedCluster(clusterSpecForInit({}));
  const tokens = { worker: tokenOf('worker'), manager: tokenOf('manager') };
  const cluster = { ...rest, rootCa: { ...rootCa, tokens }, featureLevel: newestLevel };
  const node: Omit<Node, 'meta'> = {
    id,
    spec: { Labels: {}, Role: 'manager', Availability: 'active' },
    role: 'manager',
    status: { state: 'unknown', message: '', addr: '' },
    keys: [{ key: keyText(key), seenAt: 0 }],
    pins: [pinOf(key)],
    manager: { ...told, featureLevel: newestLevel, reachability: 'reachable' },
  };
  return {
    cluster,
    certificate: { nodeId: id, issuer: rootCa.certPem, key, role: 'manager' },
    changes: [
      { op: 'put', kind: 'cluster', object: cluster },
      { op: 'put', kind: 'node', object: node },
    ],
  };
}
