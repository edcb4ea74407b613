import { isLostWith, isUnreachable, takesClients } from '../../model/node-state.ts';
import { shortIdOf } from '../../model/container-id.ts';
import {
  containerName,
  type Network,
  type Node,
  type Service,
  type Task,
} from '../../model/objects.ts';
import { isMeshPort } from '../../model/ports.ts';
import { proxyId } from '../../model/proxy.ts';
import { isLiveOnNode, passesChecks } from '../../model/task-phase.ts';
import { quorumOfTask } from '../replicas/quorum.ts';
import { resolvesToSelf } from '../../spec/labels/own-name.ts';
import { publishingOf, splitByBinding } from '../../spec/labels/publish.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import { idleMsOf, isCounted } from '../../spec/labels/scale.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { isAttachment } from './attachable.ts';
import { declaredMtuOf, encryptsTraffic, usesTunnel } from './encryption.ts';
import { hostnameOf } from './hostname.ts';
import {
  type NetworkRow,
  type NodeRow,
  nodesTableId,
  type ServiceRow,
  type TableRow,
  type TaskRow,
} from '../../model/network-rows.ts';

/**
 * Derives network tables from the cluster state. A table lists an overlay network's nodes, services and tasks as rows. The leader sends it
 * to the nodes, which configure routing, load balancing and DNS from it. `tableOf` returns a whole table, and `tableRowOf` one row.
 *
 * The file begins with the rule for which tasks receive clients. Each of these conditions builds on the one before it:
 * - `mayServe`: the task passes its health checks, and should keep running.
 * - `isServingHere`: it also is assigned to a node, and has not ended.
 * - `serves`: its node also takes clients.
 * - `getsClients`: it serves, or it is a "last resort": its node is down, but no other replica serves.
 */

/** Reports whether clients may be sent to the task, as long as its node is up. */
export const mayServe = (task: Task): boolean => passesChecks(task) && isWanted(task.desired);

/** Reports whether the task could serve clients, whatever the state of its node. `serves` also checks the node. */
export const isServingHere = (task: Task | undefined): boolean =>
  isLiveOnNode(task) && mayServe(task);

/** Reports whether the task serves clients: it is assigned, passes its checks, should keep running, and its node accepts clients. */
export const serves = (view: View, task: Task): boolean =>
  isServingHere(task) && takesClients(view.node(task.nodeId));

/** Reports whether a task that cannot serve because its node is down is a last resort: no other replica of its service serves. */
export function isLastResort(view: View, task: Task): boolean {
  if (!mayServe(task) || isAttachment(task) || view.node(task.nodeId) === undefined) return false;
  for (const other of view.tasksOfService(task.serviceId)) if (serves(view, other)) return false;
  return true;
}

/**
 * Reports whether the task receives traffic: it serves, or it is a last resort. A last resort loses its traffic only when its grace period
 * has ended and no probe reaches its host.
 */
function getsClients(view: View, task: Task): boolean {
  if (serves(view, task)) return true;
  const node = view.node(task.nodeId);
  if (isUnreachable(node) && isLostWith(node, task)) return false;
  return isLastResort(view, task);
}

/** Reports whether the task is a replicated database's member that is not healthy yet. To become healthy, it needs its peers' traffic. */
const isStartingMember = (view: View, task: Task): boolean =>
  !passesChecks(task) &&
  isWanted(task.desired) &&
  quorumOfTask(view, task) !== undefined &&
  takesClients(view.node(task.nodeId));

/** A network that has a table. Only overlay networks do, since other networks are local to a node. */
type OverlayNetwork = Network & Required<Pick<Network, 'overlay'>>;
const isOverlay = (network: Network | undefined): network is OverlayNetwork =>
  network?.overlay !== undefined;

export const ingressOf = (view: View): Network | undefined =>
  [...view.where('network', 'ingress', 'ingress')][0];

/**
 * Reports whether there is a separate table of all nodes. In an unencrypted swarm, the ingress network's table serves that purpose for the
 * rare tunnel check.
 */
const hasNodesTable = (view: View): boolean =>
  encryptsTraffic(view) || ingressOf(view) === undefined;

/** Returns the IDs of the tables that a node receives: those of its tasks' networks, of the ingress network, and of the nodes. */
export function tablesOfNode(view: View, nodeId: string): ReadonlySet<string> {
  const networks = new Set<string>();
  const ingress = ingressOf(view);
  if (isOverlay(ingress)) networks.add(ingress.id);
  if (hasNodesTable(view)) networks.add(nodesTableId);
  for (const task of view.tasksOfNode(nodeId))
    if (isLiveOnNode(task))
      for (const { networkId } of task.addresses ?? []) networks.add(networkId);
  return networks;
}

/** Reports whether any node receives the network's table. */
export function isInUse(view: View, networkId: string): boolean {
  if (networkId === nodesTableId) return hasNodesTable(view);
  const network = view.get('network', networkId);
  if (!isOverlay(network)) return false;
  if (network.spec.Ingress) return true;
  for (const task of view.where('task', 'network', networkId)) if (isLiveOnNode(task)) return true;
  return false;
}

/** Returns all rows of a network's table. For `nodesTableId`, it returns the separate table of all nodes. */
export function tableOf(view: View, networkId: string): readonly TableRow[] {
  if (networkId === nodesTableId)
    return [...view.list('node')].flatMap((node) => peerRow(view, node) ?? []);
  const network = view.get('network', networkId);
  if (!isOverlay(network)) return [];
  const { Ingress } = network.spec;
  const tasks = [...view.where('task', 'network', networkId)].filter(isLiveOnNode);
  const nodes = Ingress
    ? [...view.list('node')].map(({ id }) => id)
    : new Set(tasks.map(({ nodeId }) => nodeId));
  const services = Ingress
    ? view.where('service', 'mesh', 'mesh')
    : view.where('service', 'network', networkId);
  return [
    networkRow(view, network),
    ...[...nodes].map((id) => nodeRow(view, network, view.node(id))),
    ...[...services].map((service) => serviceRow(network, service)),
    ...tasks.map((task) => taskRow(view, network, task)),
  ].filter((row) => row !== undefined);
}

/** Returns the current row with this key, or undefined if there is none. */
export function tableRowOf(view: View, networkId: string, key: string): TableRow | undefined {
  const [kind, id] = key.split('/') as [TableRow['kind'], string];
  if (networkId === nodesTableId) return peerRow(view, view.node(id));
  const network = view.get('network', networkId);
  if (!isOverlay(network)) return undefined;
  switch (kind) {
    case 'network':
      return networkRow(view, network);
    case 'node':
      return nodeRow(view, network, view.node(id));
    case 'service':
      return serviceRow(network, view.service(id));
    case 'task':
      return taskRow(view, network, view.task(id));
  }
}

function networkRow(view: View, { id, spec, overlay, isProxied }: OverlayNetwork): NetworkRow {
  const mtu = declaredMtuOf(view, spec);
  return {
    kind: 'network',
    id,
    name: spec.Name,
    overlay,
    isInternal: spec.Internal,
    isAttachable: spec.Attachable,
    isIngress: spec.Ingress,
    isEncrypted: usesTunnel(view, spec),
    ...(isProxied && { isProxied }),
    ...(mtu !== undefined && { mtu }),
    dataPort: view.cluster()?.dataPathPort ?? 0,
  };
}

function nodeRow(view: View, network: OverlayNetwork, node: Node | undefined): NodeRow | undefined {
  if (node === undefined) return undefined;
  if (network.spec.Ingress) return rowOfNode(view, node, node.mesh?.address !== undefined);
  return hasTaskOn(view, node.id, network.id)
    ? rowOfNode(view, node, usesTunnel(view, network.spec))
    : undefined;
}

/** Returns the node's row in the separate table of all nodes (`hasNodesTable`). */
const peerRow = (view: View, node: Node | undefined): NodeRow | undefined =>
  node && hasNodesTable(view) ? rowOfNode(view, node, true) : undefined;

/** Builds a node's row. `mesh` is the node's number in the WireGuard tunnel and the routing mesh, which only some tables need. */
const rowOfNode = (
  view: View,
  { id, description, status, mesh }: Node,
  includesMesh: boolean,
): NodeRow => ({
  kind: 'node',
  id,
  addr: description?.dataAddr ?? status.addr,
  ...(description?.wireguardKey !== undefined && { wireguardKey: description.wireguardKey }),
  ...(includesMesh && mesh !== undefined && { mesh }),
  ...(encryptsTraffic(view) && { encryptsTraffic: true }),
});

function hasTaskOn(view: View, nodeId: string, networkId: string): boolean {
  for (const task of view.tasksOfNode(nodeId))
    if (isLiveOnNode(task) && addressOn(task, networkId) !== undefined) return true;
  return false;
}

const addressOn = ({ addresses = [] }: Task, networkId: string): string | undefined =>
  addresses.find((address) => address.networkId === networkId)?.address;

/** Returns the service's row on this network, if any. A service with virtual IPs has no row until they are allocated. */
function serviceRow(network: OverlayNetwork, service: Service | undefined): ServiceRow | undefined {
  if (service === undefined) return undefined;
  const { id, spec, endpoint } = service;
  const common = {
    kind: 'service',
    id,
    name: spec.Name,
    // For autoscaling, nodes count the service's connections. For scale to zero, they also hold its clients until a task serves.
    ...(isCounted(spec) && { isCounted: true }),
    ...(idleMsOf(spec) !== undefined && { holdsClients: true }),
  } as const;

  // On the ingress network, the row has the published ports, and no DNS names.
  if (network.spec.Ingress) {
    const ports = (endpoint?.ports ?? []).filter(isMeshPort);
    if (ports.length === 0) return undefined;
    return {
      ...common,
      aliases: [],
      ...splitByBinding(ports, spec.Labels),
      ...publishingOf(spec.Labels),
    };
  }

  // On any other network, the row has the DNS names and the virtual IP. A service with DNS round robin has no virtual IP.
  const attachment = spec.TaskTemplate.Networks?.find(({ Target }) => Target === network.id);
  if (attachment === undefined) return undefined;
  const needsVirtualIp = spec.EndpointSpec?.Mode !== 'dnsrr';
  const virtualIp = needsVirtualIp
    ? endpoint?.virtualIps.find(({ networkId }) => networkId === network.id)?.address
    : undefined;
  if (needsVirtualIp && virtualIp === undefined) return undefined;
  const quorum = quorumOf(spec);
  return {
    ...common,
    aliases: attachment.Aliases ?? [],
    ...(virtualIp !== undefined && { virtualIp }),
    ...(resolvesToSelf(spec) && { resolvesToSelf: true }),
    ...(quorum !== undefined && { quorum }),
    ports: [],
  };
}

/** Returns a task's DNS names: its container's name and short ID, or the names that the user gave to a standalone container. */
function namesOf(
  task: Task,
  { id, spec }: Network,
): Pick<TaskRow, 'name' | 'aliases' | 'attachedAt'> {
  if (!isAttachment(task)) {
    const name = containerName(task);
    const container = shortIdOf(task.status.container?.id);
    // The ingress network has no DNS, and all nodes get its rows, so the alias is left out there.
    return container === undefined || spec.Ingress ? { name } : { name, aliases: [container] };
  }
  const networkSpec = task.spec.Networks?.find(({ Target }) => Target === id);
  const [name = '', ...aliases] = networkSpec?.Aliases ?? [];
  return { name, aliases, attachedAt: task.meta.createdAt };
}

function taskRow(view: View, network: OverlayNetwork, task: Task | undefined): TaskRow | undefined {
  if (!isLiveOnNode(task)) return undefined;
  const address = addressOn(task, network.id);
  if (address === undefined) return undefined;
  // The ingress network and the HTTPS proxy's network have no DNS names.
  const hasDnsNames = !network.spec.Ingress && !network.isProxied;
  const isProxy = network.isProxied && task.serviceId === view.get('proxy', proxyId)?.serviceId;
  return {
    kind: 'task',
    id: task.id,
    nodeId: task.nodeId,
    serviceId: task.serviceId,
    ...namesOf(task, network),
    ...(hasDnsNames && hostnameOf(task, view.node(task.nodeId))),
    address,
    isServing: getsClients(view, task),
    ...(isStartingMember(view, task) && { isStarting: true }),
    ...(isProxy && { isProxy: true }),
  };
}
