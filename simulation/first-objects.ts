import { newestLevel } from '../domain/store/format/levels.ts';
import type { Cluster, Node } from '../domain/model/objects.ts';

export const firstRoot = { certPem: 'root 0', keyPem: 'key of root 0' } as const;

/** Returns a simulation's cluster object. Its certificates are placeholders, which nothing verifies. */
export const simulatedCluster = (spec: Cluster['spec']): Omit<Cluster, 'meta'> => ({
  id: 'simulatedcluster',
  spec,
  rootCa: { ...firstRoot, tokens: { worker: '', manager: '' } },
  busIssuerSeed: '',
  defaultAddrPool: ['10.0.0.0/8'],
  subnetSize: 24,
  dataPathPort: 4789,
  encryptsTraffic: true,
  featureLevel: newestLevel,
});

/** Returns the object of a node that has joined but has had no session yet. */
export function simulatedNode(id: string, addr: string, isManager: boolean): Omit<Node, 'meta'> {
  const role = isManager ? 'manager' : 'worker';
  return {
    id,
    spec: { Labels: {}, Role: role, Availability: 'active' },
    role,
    status: { state: 'unknown', message: '', addr },
    ...(isManager && {
      manager: {
        addr: '',
        bus: '',
        route: '',
        reachability: 'reachable',
        featureLevel: newestLevel,
      },
    }),
  };
}
