import { waitFor } from '../../client/wait.ts';
import type { ApiNetwork } from '../../domain/model/docker-api.ts';
import { vniOption } from '../../domain/model/network.ts';
import type { SendRequest } from '../../client/client.ts';
import { attempt } from './attempt.ts';
import type { FoundSwarm } from './found.ts';
import { lostFields } from './lost-fields.ts';
import { swarmNetworks } from './read.ts';

/** Reports whether this is the ingress network that `swarm init` created. The new swarm creates its own. */
export function isDefaultIngress(
  { Ingress, Name, Options, Labels, IPAM, EnableIPv6 }: ApiNetwork,
  { cluster, isNatswarm }: FoundSwarm,
): boolean {
  const [pool = '10.0.0.0/8'] = cluster.DefaultAddrPool ?? [];
  // Docker gives its ingress network the first subnet of the default address pool. natswarm uses a fixed one.
  const defaultSubnet = isNatswarm
    ? '10.255.0.0/16'
    : pool.replace(/(?<!\d)\d+$/, `${cluster.SubnetSize || 24}`);
  // The VXLAN ID is an option that the swarm sets by itself.
  const hasNoCustomOptions = Object.keys({ ...Options, ...Labels }).every(
    (name) => name === vniOption,
  );
  const hasUsualSubnet = (IPAM?.Config ?? []).every(({ Subnet }) => Subnet === defaultSubnet);
  return (
    Ingress === true && Name === 'ingress' && hasNoCustomOptions && hasUsualSubnet && !EnableIPv6
  );
}

/** Replaces the new swarm's ingress network, unless it is the wanted one. */
export async function replaceIngress(
  sendRequest: SendRequest,
  wanted: object,
  failed: string[],
): Promise<void> {
  const find = async () => (await swarmNetworks(sendRequest)).find(({ Ingress }) => Ingress);
  const present = await find();
  if (lostFields(wanted, present).length === 0) return;
  await attempt('the ingress network', failed, async () => {
    if (present !== undefined) await sendRequest('DELETE', `/networks/${present.Id}`);
    await waitFor(
      'the default ingress network to be removed',
      async () => ((await find()) ? undefined : true),
      30,
    );
    await sendRequest('POST', '/networks/create', wanted);
  });
}
