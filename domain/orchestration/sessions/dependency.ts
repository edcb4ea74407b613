import { clientOf } from './client-identity.ts';
import { Fault } from '../../common/errors.ts';
import type { DependencyKind } from '../../model/dependency.ts';
import type { NetworkSpec } from '../../model/network.ts';
import type { Network, Task } from '../../model/objects.ts';
import { referencesOf } from '../../spec/dependency.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { assignmentOf } from './assignments.ts';
import { nodeVolumeOf } from './node-volume.ts';
import { type SecretRequest, secretRequestOf } from './secret-request.ts';

/** A node's request for a dependency of one of its tasks: a secret, a config, a local network, a volume, or bus credentials. */
export interface DependencyRequest {
  readonly taskId: string;
  readonly kind: DependencyKind | 'network' | 'volume' | 'client';
  readonly id: string;
  /** For `client`: a certificate request, PEM. */
  readonly request?: string | undefined;
}

/** What a task needs beside its key to connect to the bus. */
export interface TaskGrant {
  readonly certificate: string;
  readonly roots: string;
  /** The managers' bus addresses, as `host:port`. */
  readonly servers: readonly string[];
}

/** A task whose certificate the leader may sign. */
export interface ClientTask {
  readonly clientTaskId: string;
}

export interface DependencyResponse {
  /** The content of a secret or config, base64, or the spec of a network, a `NodeVolume` or a `TaskGrant`, as JSON. */
  readonly data: string;
  /** Whether the data is a template, which the node expands for the task. */
  readonly isTemplate?: true;
}

/** A secret whose content its driver supplies. */
export interface DrivenSecret {
  readonly driver: string;
  readonly request: SecretRequest;
  readonly isTemplate?: true;
}

/**
 * Returns what a node has requested for one of its tasks, or what the leader needs to produce it. Throws a `Fault` for anything that
 * no live task of the node needs, because nodes must not see other data.
 */
export function dependencyFor(
  view: View,
  nodeId: string,
  { taskId, kind, id }: DependencyRequest,
): DependencyResponse | DrivenSecret | ClientTask {
  const task = assignmentOf(view, nodeId, taskId);
  const isAlive = task !== undefined && !isTerminal(task.status.state);
  const response = isAlive ? resolveDependency(view, task, kind, id) : undefined;
  if (response === undefined) throw new Fault('NotFound', `${kind} ${id} not found`);
  return response;
}

/** Returns the requested dependency, or undefined if it does not exist or the task does not use it. */
function resolveDependency(
  view: View,
  task: Task,
  kind: DependencyRequest['kind'],
  id: string,
): DependencyResponse | DrivenSecret | ClientTask | undefined {
  const { spec } = task;
  if (kind === 'client') return clientOf(view, task.id) && { clientTaskId: task.id };
  if (kind === 'network') {
    const network = clusterNetworks(spec).includes(id) ? view.get('network', id) : undefined;
    return network && { data: JSON.stringify(specForNode(network)) };
  }
  if (kind === 'volume') {
    const isUsedByTask = task.volumes?.some((one) => one.id === id) === true;
    const volume = isUsedByTask ? view.get('volume', id) : undefined;
    return volume && { data: JSON.stringify(nodeVolumeOf(view, volume, task.nodeId)) };
  }
  const isUsedByTask = referencesOf(spec.ContainerSpec).some(
    (one) => one.kind === kind && one.id === id,
  );
  const found = isUsedByTask ? view.get(kind, id)?.spec : undefined;
  if (found === undefined) return undefined;
  const { Data: data, Driver, Templating } = found;
  const content =
    Driver === undefined
      ? { data }
      : { driver: Driver.Name, request: secretRequestOf(found, task) };
  return { ...content, ...(Templating && { isTemplate: true }) };
}

/** Returns the spec from which a node creates a network. A plugin's network gets the options and subnets allocated for it. */
function specForNode({ spec, plugin }: Network): NetworkSpec {
  if (plugin === undefined) return spec;
  const ipv6Ranges = plugin.ranges.flatMap(({ ipv6 }) => ipv6 ?? []);
  const Config = [...plugin.ranges, ...ipv6Ranges].map(({ subnet, gateway }) => ({
    Subnet: subnet,
    Gateway: gateway,
  }));
  return { ...spec, Options: plugin.options ?? {}, IPAM: { ...spec.IPAM, Config } };
}
