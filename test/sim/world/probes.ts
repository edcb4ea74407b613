/** How simulated hosts and their containers respond to probes. A host without its engine stands for one without power. */
import type { ProbeHost } from '../../../actors/manager/ports.ts';
import type { Cluster } from './cluster.ts';
import type { SimHost } from './daemon.ts';

export function probeHost({ hosts }: Cluster, from: SimHost, addr: string): ReturnType<ProbeHost> {
  const host = hosts.find((one) => one.addr === addr && !one.dropsProbesFrom.includes(from));
  return Promise.resolve(host?.isUp ? 'daemon' : host?.engine.isUp ? 'host' : 'nothing');
}

/** Whether a running container has this overlay address, and can be reached from the host. */
export function reachesTask(cluster: Cluster, from: SimHost, address: string): boolean {
  return [...cluster.audit.store.list('task')].some(({ id, nodeId, addresses = [] }) => {
    if (!addresses.some((one) => one.address === address)) return false;
    const host = cluster.host(nodeId);
    return host?.engine.get(id)?.state === 'running' && !host.dropsProbesFrom.includes(from);
  });
}
