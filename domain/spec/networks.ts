import type { DualAddress } from '../model/network.ts';
import type { Task } from '../model/objects.ts';
import type { NetworkAttachmentConfig, TaskSpec } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import { always, listType, omitEmpty, stringMap, struct, textType } from '../model/decode.ts';
import { badRequest } from './faults.ts';

export const networksType = listType(
  struct('swarm.NetworkAttachmentConfig', {
    Target: always(textType()),
    Aliases: omitEmpty(listType(textType())),
    DriverOpts: omitEmpty(stringMap),
  }),
);

/** Predefined networks of every engine that services can use, with their drivers. */
export const predefinedNetworks: ReadonlyMap<string, string> = new Map([
  ['host', 'host'],
  ['bridge', 'bridge'],
]);

/** Drivers of networks that each node's engine makes for itself. */
export const localDrivers: ReadonlySet<string> = new Set(['bridge', 'ipvlan', 'macvlan']);

/** Returns the IDs of the swarm networks in a task spec, each once. */
export const clusterNetworks = ({
  Networks = [],
}: Pick<TaskSpec, 'Networks'>): readonly string[] =>
  Networks.length === 0
    ? []
    : [...new Set(Networks.map(({ Target }) => Target))].filter(
        (target) => !predefinedNetworks.has(target),
      );

/** Returns the IDs of the task's node-local networks, such as macvlan ones. They are those on which the leader gave it no address. */
export const localNetworks = ({
  spec,
  addresses = [],
}: Pick<Task, 'spec' | 'addresses'>): readonly string[] => {
  const overlays = new Set(addresses.map(({ networkId }) => networkId));
  return clusterNetworks(spec).filter((id) => !overlays.has(id));
};

export function pluginAddressOn(
  { pluginAddresses }: Pick<Task, 'pluginAddresses'>,
  networkId: string,
): Omit<DualAddress, 'networkId'> | undefined {
  const found = pluginAddresses?.find((one) => one.networkId === networkId);
  return found && compact({ address: found.address, ipv6: found.ipv6 });
}

/** Resolves networks for storage: those of the cluster to IDs, those of the engine to names. */
export const networksFrom = (
  networks: readonly NetworkAttachmentConfig[],
  idOf: (nameOrId: string) => string,
): readonly NetworkAttachmentConfig[] =>
  networks.map((network) =>
    predefinedNetworks.has(network.Target) ? network : { ...network, Target: idOf(network.Target) },
  );

/** Refuses the network `host` together with other networks or with mesh ports. Swarm accepts that, but the tasks would always fail. */
export function checkNetworks(
  networks: readonly NetworkAttachmentConfig[],
  isMeshed: boolean,
): void {
  const targets = new Set(networks.map(({ Target }) => Target));
  if (!targets.has('host')) return;
  if (targets.size > 1)
    throw badRequest('a service on the network host cannot be on other networks, too');
  if (isMeshed)
    throw badRequest(
      'a service on the network host cannot publish ports with mode ingress: its tasks listen on their nodes themselves',
    );
}
