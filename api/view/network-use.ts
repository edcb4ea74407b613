import type { Network } from '../../domain/model/objects.ts';
import type { PortConfig } from '../../domain/model/spec.ts';
import type { NodeRow, ServiceRow, TableRow, TaskRow } from '../../domain/model/network-rows.ts';
import {
  localLabel,
  networkOfStandIn,
  standInLabel,
} from '../../domain/orchestration/network/stand-in.ts';
import type { NetworkResource } from '../../engine/engine-networks.ts';
import { omitEmptyField } from './meta.ts';
import { networkView } from './network.ts';
import { readNetworkSpec } from './readable.ts';

/** Returns a swarm network's view on a node without the cluster state, from its stand-in (the local network that implements it). */
export function standInView(network: NetworkResource): NetworkResource {
  const { [standInLabel]: id = network.Id, [localLabel]: local, ...Labels } = network.Labels ?? {};
  const Driver = local === undefined ? 'overlay' : network.Driver;
  return { ...network, Id: networkOfStandIn(id), Scope: 'swarm', Driver, Options: {}, Labels };
}

/**
 * Returns a network's inspect view, with its containers on this node, its peer nodes and, if verbose, the services that use it.
 * @param here the network in this node's engine, if it has it
 * @param rows the network's endpoint table, with a row for each of its nodes, services and tasks
 */
export function inspectedNetwork(
  network: Network,
  here: NetworkResource | undefined,
  rows: readonly TableRow[],
  isVerbose: boolean,
) {
  const { Labels } = readNetworkSpec(network.spec);
  const nodes = rows.filter((row): row is NodeRow => row.kind === 'node');
  return {
    ...networkView(network),
    ...(here !== undefined && { Containers: here.Containers ?? {}, Labels }),
    ...omitEmptyField(
      'Peers',
      nodes.map(({ id, addr }) => ({ Name: id, IP: addr })),
    ),
    ...(isVerbose && omitEmptyField('Services', servicesOf(rows, nodes))),
  };
}

/** Returns the network's services by name, each with the tasks that receive traffic. */
function servicesOf(rows: readonly TableRow[], nodes: readonly NodeRow[]) {
  const addrs = new Map(nodes.map(({ id, addr }) => [id, addr]));
  const services = rows.filter((row): row is ServiceRow => row.kind === 'service');
  const tasksOf = new Map<string, ReturnType<typeof taskView>[]>(
    services.map(({ id }) => [id, []]),
  );
  for (const row of rows)
    if (row.kind === 'task' && row.isServing)
      tasksOf.get(row.serviceId)?.push(taskView(row, addrs.get(row.nodeId)));
  return Object.fromEntries(
    services.map(({ id, name, virtualIp, ports }) => [
      name,
      {
        // A missing VIP is '', as in Engine 29. CLI 29 cannot parse the `<nil>` of earlier engines.
        VIP: virtualIp ?? '',
        Ports: ports.map(portText),
        LocalLBIndex: 0,
        Tasks: tasksOf.get(id) ?? [],
      },
    ]),
  );
}

const taskView = ({ name, address }: TaskRow, hostAddr = '') => ({
  Name: name,
  EndpointID: '',
  EndpointIP: address,
  Info: { 'Host IP': hostAddr },
});

const portText = ({ TargetPort, PublishedPort = 0 }: PortConfig): string =>
  `Target: ${TargetPort}, Publish: ${PublishedPort}`;
