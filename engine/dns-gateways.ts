import { isIPv4 } from 'node:net';
import type { ContainerInspectInfo } from 'dockerode';
import { dnsGatewayLabel } from '../domain/orchestration/network/container-dns.ts';
import type { EngineClient } from './engine-client.ts';

/**
 * Returns the address that natswarm has inserted as the container's first DNS server, as its label records. Users can set or copy that
 * label, so it counts only if it matches the first server, and the container has a network namespace of its own.
 */
export function gatewayOf({ Config, HostConfig }: ContainerInspectInfo): string | undefined {
  const gateway = Config.Labels[dnsGatewayLabel] ?? '';
  const isShared = /^(?:host$|container:)/.test(HostConfig.NetworkMode ?? '');
  return isIPv4(gateway) && gateway === HostConfig.Dns?.[0] && !isShared ? gateway : undefined;
}

/** Returns the DNS gateways of all running containers that have one, by the path of their network namespace. */
export async function dnsGateways(
  { docker }: EngineClient,
  abortSignal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const listed = await docker.listContainers({
    filters: { label: [dnsGatewayLabel] },
    abortSignal,
  });
  const inspections = listed.map(({ Id }) => docker.getContainer(Id).inspect({ abortSignal }));
  const gateways = new Map<string, string>();
  for (const inspection of await Promise.allSettled(inspections)) {
    // A container may have ended meanwhile.
    if (inspection.status === 'rejected') continue;
    const gateway = gatewayOf(inspection.value);
    // The engine's own mount of the namespace may be invisible in the daemon's mount namespace.
    const { Pid } = inspection.value.State;
    if (gateway !== undefined && Pid > 0) gateways.set(`/proc/${Pid}/ns/net`, gateway);
  }
  return gateways;
}
