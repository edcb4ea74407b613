import { isEncrypted, isOverlay } from '../../model/network.ts';
import type { Node, Task } from '../../model/objects.ts';
import { runsPlugin } from '../../model/plugin.ts';
import { hostPorts } from '../../model/ports.ts';
import type { Platform, TaskSpec } from '../../model/spec.ts';
import { canEncrypt, encryptsTraffic } from '../network/encryption.ts';
import { normalizedPlatform } from '../../common/platform.ts';
import { accessDenied, accessNeeded } from '../../spec/labels/access.ts';
import { hostAddressesOf } from '../../spec/labels/engine.ts';
import { clusterNetworks, localDrivers, localNetworks } from '../../spec/networks.ts';
import { isDrill, proxyServiceOf } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { addressText } from '../../common/address.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { needsOf } from '../../spec/needs.ts';
import { drillRefusal } from './drill.ts';
import type { LoadedNode } from './node-set.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import { clusterMounts, Volumes } from './volumes.ts';
import { isCopy } from '../../model/service-copy.ts';
import { levelOf, teamsLevel } from '../../store/format/levels.ts';

// The conditions that a node must meet for a task. `filtersOf` lists them. Each function that it calls returns an empty list if its
// condition does not concern the task, so that most tasks are checked against few filters.

/** A condition that a node must meet for a task. */
export interface Filter {
  /** Set if the condition depends on what the host's tasks use, so that a preemption can satisfy it. */
  readonly dependsOnCapacity?: true;
  readonly accepts: (host: LoadedNode) => boolean;
  /** Explains with Swarm's text that the filter refused `count` nodes, among them `first`. */
  readonly explain: (count: number, first: LoadedNode) => string;
}

const nodeCount = (count: number): string => (count === 1 ? '1 node' : `${count} nodes`);

/** Returns the filters that apply to the task, in Swarm's order (swarm-compat §4.5). */
export function filtersOf(
  task: Task,
  view: View,
  chosen: Volumes = new Volumes(view),
): readonly Filter[] {
  return [
    readable,
    ...drill(task, view),
    readyFilter,
    ...resources(task),
    ...plugins(task.spec),
    ...volumes(task, chosen),
    ...networks(task, view),
    ...constraints(task.spec),
    ...platforms(task.spec),
    ...access(task.spec),
    ...boundAddresses(task, view),
    ...freePorts(task, view),
    ...maxReplicas(task, view),
    ...(isCopy(task) ? [runsCopies] : []),
  ];
}

/** An older node would expand a copy's templates with the job's own name, and so mount other volumes. */
const runsCopies: Filter = {
  accepts: ({ node }) => levelOf(node.description) >= teamsLevel,
  explain: (count) => `natswarm is too old for "natswarm run" on ${nodeCount(count)}`,
};

const readable: Filter = {
  accepts: (host) => host.recordError === undefined,
  explain: (count, { node, recordError }) =>
    `unreadable record of ${nodeCount(count)} (${node.id}: ${recordError})`,
};

const readyFilter: Filter = {
  accepts: (host) => host.isReady,
  explain: (count) => `${nodeCount(count)} not available for new tasks`,
};

function resources(task: Task): readonly Filter[] {
  const needs = needsOf(task);
  if (needs.nanoCpus === 0 && needs.memoryBytes === 0 && needs.generic.length === 0) return [];
  return [
    {
      dependsOnCapacity: true,
      accepts: ({ capacity }) => capacity.fits(needs),
      explain: (count) => `insufficient resources on ${nodeCount(count)}`,
    },
  ];
}

/** Returns a filter that refuses nodes which lack one of the task's volume drivers, or its log driver. */
function plugins(spec: TaskSpec): readonly Filter[] {
  if (runsPlugin(spec)) return [];
  const volumeDrivers = (spec.ContainerSpec.Mounts ?? []).flatMap((mount) => {
    const name = mount.Type === 'volume' ? mount.VolumeOptions?.DriverConfig?.Name : undefined;
    const isBuiltIn = name === undefined || name === '' || name === 'local';
    return isBuiltIn ? [] : [name];
  });
  const logDriver = spec.LogDriver?.Name ?? '';
  const needsLogDriver = logDriver !== '' && logDriver !== 'none';
  if (volumeDrivers.length === 0 && !needsLogDriver) return [];
  const hasVolumeDrivers = (node: Node): boolean =>
    volumeDrivers.every((name) => hasPlugin(node, 'Volume', name));
  // Nodes that list no log drivers at all accept any.
  const hasLogDriver = (node: Node): boolean =>
    !needsLogDriver || !listsPluginsOfType(node, 'Log') || hasPlugin(node, 'Log', logDriver);
  return [onNode((node) => hasVolumeDrivers(node) && hasLogDriver(node), 'missing plugin on')];
}

const pluginsOf = (node: Node) => node.description?.engine.plugins ?? [];
const listsPluginsOfType = (node: Node, type: string): boolean =>
  pluginsOf(node).some((plugin) => plugin.type === type);
const hasPlugin = (node: Node, type: string, name: string): boolean =>
  pluginsOf(node).some(
    (plugin) => plugin.type === type && (plugin.name === name || plugin.name === `${name}:latest`),
  );

/** Returns a filter that refuses nodes which do not reach the task's CSI volumes, or may not use them beside other tasks. */
function volumes(task: Task, chosen: Volumes): readonly Filter[] {
  if (clusterMounts(task).length === 0) return [];
  return [
    {
      accepts: ({ node }) => chosen.choose(task, node) !== undefined,
      explain: (count, { node }) =>
        `cannot fulfill requested CSI volume mounts on ${nodeCount(count)}: ${chosen.refusal(task, node)}`,
    },
  ];
}

/** Returns filters that refuse nodes which cannot connect the task's container to its networks. */
function networks({ spec, addresses = [], serviceId }: Task, view: View): readonly Filter[] {
  if (addresses.length === 0 && clusterNetworks(spec).length === 0) return [];
  const used = addresses.flatMap(({ networkId }) => view.get('network', networkId) ?? []);
  const local = localNetworks({ spec, addresses }).flatMap((id) => view.get('network', id) ?? []);
  const specs = used.map(({ spec }) => spec);
  const filters: Filter[] = [];
  const drivers = local.flatMap(({ spec: { Driver } }) => (localDrivers.has(Driver) ? [] : Driver));
  if (drivers.length > 0)
    filters.push(
      onNode(
        (node) => drivers.every((name) => hasPlugin(node, 'Network', name)),
        'missing plugin on',
      ),
    );
  // In an unencrypted swarm, the HTTPS proxy is exempt, because `planners/global.ts` decides where it may run without WireGuard.
  const needsTunnel = encryptsTraffic(view)
    ? specs.some(isOverlay)
    : specs.some(isEncrypted) && serviceId !== proxyServiceOf(view)?.id;
  if (needsTunnel)
    filters.push(onNode((node) => canEncrypt(view, node), 'network encryption not available on'));
  if (specs.some(({ Ingress }) => Ingress))
    filters.push(
      onNode(({ mesh }) => mesh?.address !== undefined, 'no capacity on the ingress network for'),
    );
  return filters;
}

/** Builds a filter from a test of the node alone. `refusal` is the start of its explanation, which ends with the number of nodes. */
export const onNode = (accepts: (node: Node) => boolean, refusal: string): Filter => ({
  accepts: ({ node }) => accepts(node),
  explain: (count) => `${refusal} ${nodeCount(count)}`,
});

/** Returns a filter that refuses all nodes if the swarm is a drill, a test restore from backups, and the task could reach real data. */
function drill({ spec }: Task, view: View): readonly Filter[] {
  const refusal = isDrill(view) && drillRefusal(view, spec);
  return refusal ? [{ accepts: () => false, explain: () => refusal }] : [];
}

function constraints(spec: TaskSpec): readonly Filter[] {
  const parsed = parseConstraints(spec.Placement?.Constraints ?? []);
  if (parsed.length === 0) return [];
  return [onNode((node) => nodeMatches(parsed, node), 'scheduling constraints not satisfied on')];
}

/** Returns a test for the nodes that can run the spec's image; undefined if the spec names no platforms. */
export function platformTest(spec: TaskSpec): ((node: Node) => boolean) | undefined {
  const wanted = (spec.Placement?.Platforms ?? []).map(normalized);
  if (wanted.length === 0) return undefined;
  return ({ description }) => {
    const found = description?.platform;
    if (found === undefined) return false;
    const { os, arch } = normalizedPlatform(found.os, found.architecture);
    return wanted.some((p) => (p.os === '' || p.os === os) && (p.arch === '' || p.arch === arch));
  };
}

function platforms(spec: TaskSpec): readonly Filter[] {
  const isSupported = platformTest(spec);
  return isSupported ? [onNode(isSupported, 'unsupported platform on')] : [];
}

/** Returns a filter that refuses nodes whose owner has not allowed the devices and privileges that the task needs. */
function access(spec: TaskSpec): readonly Filter[] {
  const needed = accessNeeded(spec.ContainerSpec.Labels);
  if (needed.length === 0) return [];
  return [
    onNode(
      ({ description }) => accessDenied(needed, description?.allows) === undefined,
      `${needed.join(' and ')} not allowed (natswarm daemon --allow) on`,
    ),
  ];
}

const normalized = ({ OS, Architecture }: Platform) => normalizedPlatform(OS, Architecture);

/**
 * Returns filters that keep a task on the node to whose address one of its host-mode ports is bound. Loopback addresses, and addresses
 * that no node reports, get no filter, because any node may have them.
 */
function boundAddresses({ spec, endpoint }: Task, view: View): readonly Filter[] {
  const bound = hostPorts(endpoint).flatMap((port) =>
    hostAddressesOf(port, spec.ContainerSpec.Labels),
  );
  return [...new Set(bound.map(addressText))].flatMap((address) => {
    const hasIt = (node: Node): boolean =>
      recordErrorOf(node) === undefined &&
      [node.status.addr, node.description?.dataAddr].includes(address);
    const isLoopback = address === '::1' || address.startsWith('127.');
    if (isLoopback || ![...view.list('node')].some(hasIt)) return [];
    return onNode(hasIt, `host-mode port address ${address} not found on`);
  });
}

/** Returns a hint for a refusal if the slot's own old task is in the way, or ''. Only a start-first update leaves that task running. */
function startFirstHint(task: Task, view: View, isInWay = (_old: Task): boolean => true): string {
  if (!task.byUpdate) return '';
  for (const old of view.tasksOfService(task.serviceId)) {
    // All tasks of a global service have slot 0, so the node identifies their replica.
    const isSameReplica = old.slot === task.slot && (task.slot > 0 || old.nodeId === task.nodeId);
    const keepsRunning = old.status.state === 'running' && old.desired === 'running';
    if (isSameReplica && keepsRunning && isInWay(old))
      return ': with start-first, the old task keeps its place until the new one runs; use the order stop-first';
  }
  return '';
}

function freePorts(task: Task, view: View): readonly Filter[] {
  const needs = needsOf(task);
  if (needs.ports.length === 0) return [];
  const hasPort = (old: Task): boolean =>
    needsOf(old).ports.some(({ key }) => needs.ports.some((port) => port.key === key));
  return [
    {
      dependsOnCapacity: true,
      accepts: ({ capacity }) => capacity.hasPorts(needs),
      explain: (count) =>
        `host-mode port already in use on ${nodeCount(count)}${startFirstHint(task, view, hasPort)}`,
    },
  ];
}

function maxReplicas(task: Task, view: View): readonly Filter[] {
  const max = task.spec.Placement?.MaxReplicas ?? 0;
  if (max === 0) return [];
  return [
    {
      accepts: ({ activeOf }) => (activeOf.get(task.serviceId) ?? 0) < max,
      explain: () => `max replicas per node limit exceed${startFirstHint(task, view)}`,
    },
  ];
}
