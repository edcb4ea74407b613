/**
 * Decides which services must stay on their nodes during a migration. When a node leaves the old swarm, that swarm would restart its tasks
 * elsewhere, and the new swarm would start them on whichever node has joined. A database would then run without its volume.
 * A *hold* prevents that with `node.hostname` constraints. A node *fits* a service if it is not down and meets the service's constraints.
 */
import { asNode, hostnameOf } from '../../domain/model/api-node.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { nodeMatches, parseConstraints } from '../../domain/spec/constraint.ts';
import type { ApiMount, ApiNode, ApiService, Spec } from '../../domain/model/docker-api.ts';
import { isSystemPath } from '../../domain/orchestration/volume-placement/directories.ts';
import type { FoundSwarm } from './found.ts';

/** Placement constraints that keep a service on its current nodes during a migration. */
export interface ServiceHold {
  readonly service: ApiService;
  /** Hostnames of the nodes where it runs. */
  readonly nodes: readonly string[];
  readonly constraints: readonly string[];
  /** The service writes no data and may run twice, so it is held only until the nodes have their roles back. */
  readonly isTemporary: boolean;
}

/**
 * Returns the services that must not start on another node during the migration, with the constraints that prevent it.
 *
 * - A service with data is held, because its data would stay behind, or two tasks would write to the same files.
 * - A service that depends on its node in another way is held only if a role change could move it.
 * - A `node.role` constraint holds nothing, because nodes change roles in both swarms (see `roles.ts`).
 * @param once The services from `--once`: they must not run in both swarms at once, even if they have no data.
 */
export function holdsOf(found: FoundSwarm, once: readonly string[] = []): readonly ServiceHold[] {
  const hostNetwork = found.networks.find(({ Name }) => Name === 'host')?.Id;
  return found.services.flatMap((service) => {
    const mustRunOnce = once.includes(service.Spec.Name);
    return holdFor(service, found, { mustRunOnce, hostNetwork }) ?? [];
  });
}

/** Returns one service's hold, or undefined if it needs none. `hostNetwork` is the ID of the network "host". */
function holdFor(
  service: ApiService,
  found: FoundSwarm,
  {
    mustRunOnce,
    hostNetwork,
  }: { readonly mustRunOnce: boolean; readonly hostNetwork: string | undefined },
): ServiceHold | undefined {
  const { Spec } = service;
  const fitting = fittingNodes(service, found.nodes);
  const withoutRoles = constraintsOf(Spec).filter((one) => !isRoleConstraint(one));
  const fittingInAnyRole = nodesMatching(withoutRoles, found.nodes);
  const nodes = nodesInUse(service, fitting, found).map(hostnameOf);
  if (nodes.length === 0) return undefined;

  // The service can move now if its constraints allow nodes that it does not use.
  const mayMoveNow = fitting.length > nodes.length;
  const isTemporary = !hasData(Spec) && !mustRunOnce;
  const needsDataHold = mayMoveNow && !isTemporary;
  // It can move after a role change if only `node.role` excludes some nodes.
  const mayMoveByRole = fittingInAnyRole.length > fitting.length;
  const needsRoleHold = mayMoveByRole && (mustRunOnce || dependsOnNode(Spec, hostNetwork));
  if (!needsDataHold && !needsRoleHold) return undefined;

  const excluded = fittingInAnyRole.map(hostnameOf).filter((name) => !nodes.includes(name));
  return { service, nodes, constraints: hostnameConstraints(nodes, excluded), isTemporary };
}

/** Returns the nodes with the service's tasks. A global service, or one without tasks, may have used every fitting node. */
function nodesInUse(
  { ID, Spec }: ApiService,
  fitting: readonly ApiNode[],
  { tasks }: FoundSwarm,
): readonly ApiNode[] {
  if (Spec.Mode.Global ?? Spec.Mode.GlobalJob) return fitting;
  const ids = new Set(
    tasks.filter(({ ServiceID }) => ServiceID === ID).map(({ NodeID }) => NodeID),
  );
  const withTasks = fitting.filter((node) => ids.has(node.ID));
  return withTasks.length > 0 ? withTasks : fitting;
}

/** Returns constraints that select exactly `nodes`. Constraints have no "or", so several nodes are selected by excluding `others`. */
export const hostnameConstraints = (
  nodes: readonly string[],
  others: readonly string[],
): readonly string[] =>
  nodes.length === 1
    ? [`node.hostname==${nodes[0]}`]
    : others.map((name) => `node.hostname!=${name}`);

export const constraintsOf = ({ TaskTemplate }: Spec): readonly string[] =>
  TaskTemplate.Placement?.Constraints ?? [];

export const withConstraints = (spec: Spec, Constraints: readonly string[]): Spec => ({
  ...spec,
  TaskTemplate: {
    ...spec.TaskTemplate,
    Placement: { ...spec.TaskTemplate.Placement, Constraints },
  },
});

/** Reports whether a placement constraint tests `node.role`. */
export const isRoleConstraint = (constraint: string): boolean =>
  parseConstraints([constraint])[0]?.key.toLowerCase() === 'node.role';

export const isJobSpec = ({ Mode }: Spec): boolean =>
  Mode.ReplicatedJob !== undefined || Mode.GlobalJob !== undefined;

/**
 * Reports whether the service writes or reads data on its node, or is reached at its node's address.
 * @param hostNetwork The ID of the network "host", if the spec refers to networks by ID.
 */
export function dependsOnNode(spec: Spec, hostNetwork = 'host'): boolean {
  const { ContainerSpec, Networks = spec.Networks } = spec.TaskTemplate;
  const hasLocalMount = (ContainerSpec?.Mounts ?? []).some(needsSameNode);
  const hasHostPort = (spec.EndpointSpec?.Ports ?? []).some(
    ({ PublishMode }) => PublishMode === 'host',
  );
  const usesHostNetwork = (Networks ?? []).some(({ Target }) => Target === hostNetwork);
  return hasLocalMount || hasHostPort || usesHostNetwork;
}

function needsSameNode(mount: ApiMount): boolean {
  const { Type, Source = '' } = mount;
  // A CSI volume follows its task, and `volumes.ts` keeps the two swarms from writing to it at once.
  if (Type === 'cluster') return false;
  const hasLocalFiles = Source !== '' && !isSystemPath(Source) && !isShared(mount);
  return isData(mount) || hasLocalFiles;
}

/** Throws if a replicated service has local data and fits several nodes, but no task shows which node has the data (its home). */
export function requireKnownHome(service: ApiService, { tasks, nodes }: FoundSwarm): void {
  const { Name, Mode, TaskTemplate } = service.Spec;
  const mount = TaskTemplate.ContainerSpec?.Mounts?.find((one) => isData(one) && !isShared(one));
  const fitting = fittingNodes(service, nodes);
  const isPlaced = tasks.some(
    ({ ServiceID, NodeID }) => ServiceID === service.ID && fitting.some(({ ID }) => ID === NodeID),
  );
  if (Mode.Replicated === undefined || mount === undefined) return;
  if (fitting.length > 1 && !isPlaced)
    throw new Error(
      `it has no task, so the node with its data (${mount.Source}) is unknown. Pin it first: docker service update --constraint-add node.hostname==NODE ${shellWord(Name)}`,
    );
}

/** Reports whether a mount's data is not on one node: a CSI volume, a volume of another driver than `local`, or NFS or CIFS. */
function isShared({ Type, VolumeOptions }: ApiMount): boolean {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  const hasOtherDriver = (Name || 'local') !== 'local';
  const isNetworkFileSystem = /^(nfs|cifs)/.test(Options?.['type'] ?? '');
  return Type === 'cluster' || hasOtherDriver || isNetworkFileSystem;
}

/** Returns the nodes that a service's constraints allow. */
export const fittingNodes = ({ Spec }: ApiService, nodes: readonly ApiNode[]): readonly ApiNode[] =>
  nodesMatching(constraintsOf(Spec), nodes);

function nodesMatching(
  constraints: readonly string[],
  nodes: readonly ApiNode[],
): readonly ApiNode[] {
  const wanted = parseConstraints(constraints);
  return nodes.filter((node) => isPresent(node) && nodeMatches(wanted, asNode(node)));
}

/** Reports whether a node is not down. A node that has left or was lost stays in the list until it is removed. */
export const isPresent = ({ Status }: ApiNode): boolean => Status.State !== 'down';

/** Reports whether any mount of the service holds data (see `isData`). */
export const hasData = ({ TaskTemplate }: ApiService['Spec']): boolean =>
  (TaskTemplate.ContainerSpec?.Mounts ?? []).some(isData);

/** Reports whether the mount holds data that the service writes and needs at its next start. Sockets do not count. */
const isData = ({ Type, Source = '', ReadOnly }: ApiMount): boolean =>
  Type !== 'tmpfs' && ReadOnly !== true && Source !== '' && !Source.endsWith('.sock');
