/** Detects conflicts with host processes: a newly published port must not take the connections of a listener on a node, such as sshd. */
import { Fault } from '../../common/errors.ts';
import { nodeNameOf } from '../../model/node-names.ts';
import type { Node } from '../../model/objects.ts';
import { hostPorts, isMeshPort, needsPublishedPort, portKey } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { publishingOf, splitByBinding, takeOverLabel } from '../../spec/labels/publish.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { listed } from '../../common/words.ts';
import { publishedPortsOf } from '../../model/network-rows.ts';

/** A port of the routing mesh. */
export interface MeshPort {
  /** The protocol and port, such as `tcp/8080`. */
  readonly key: string;
  /** The address or interface that the port is bound to; '' for all. */
  readonly bind: string;
}

/** A routing mesh port on which a host process listens. */
export interface HeldPort {
  readonly key: string;
  /** The process name; '' if it is unknown. */
  readonly program: string;
}

export interface NodeListener extends HeldPort {
  readonly node: Node;
}

/** Returns the routing mesh ports of a service's row in a network table. */
export const meshPortsOf = (row: Parameters<typeof publishedPortsOf>[0]): readonly MeshPort[] =>
  publishedPortsOf(row).map((port) => ({ key: portKey(port), bind: port.bind ?? '' }));

/** Returns the `wanted` ports that would be reachable at a new address: `had` lacks the port, or binds it to another single address. */
export function newlyExposedPorts(
  wanted: readonly MeshPort[],
  had: readonly MeshPort[],
): readonly MeshPort[] {
  const binds = new Map(had.map(({ key, bind }) => [key, bind]));
  return wanted.filter(({ key, bind }) => binds.get(key) !== '' && binds.get(key) !== bind);
}

/** Returns the spec's routing mesh ports whose published number the user has chosen, as opposed to those that the swarm allocates. */
function fixedPortsOf({ EndpointSpec, Labels }: ServiceSpec): readonly MeshPort[] {
  const ports = (EndpointSpec?.Ports ?? []).filter(
    (port) => isMeshPort(port) && !needsPublishedPort(port),
  );
  return meshPortsOf({ ...splitByBinding(ports, Labels), ...publishingOf(Labels) });
}

function portsAdded(
  spec: ServiceSpec | undefined,
  before: ServiceSpec | undefined,
): readonly MeshPort[] {
  if (!spec?.EndpointSpec?.Ports || publishingOf(spec.Labels).takesOver) return [];
  return newlyExposedPorts(fixedPortsOf(spec), before ? fixedPortsOf(before) : []);
}

/** Returns the ports that the changes would newly publish, except those whose service may take them over from a host process. */
export const newMeshPorts = (view: View, changes: readonly Change[]): readonly MeshPort[] =>
  changes.flatMap((change) => {
    if (change.kind !== 'service' || change.op === 'delete') return [];
    const { spec } = change.op === 'put' ? change.object : change.fields;
    return portsAdded(spec, change.op === 'patch' ? view.service(change.id)?.spec : undefined);
  });

/**
 * Returns the ports to check for listeners on a node. Ports that the node's tasks publish in host mode are left out, because the commands
 * already reject lasting conflicts between services.
 */
export function portsToCheck(
  view: View,
  { id }: Node,
  ports: readonly MeshPort[],
): readonly MeshPort[] {
  const live = [...view.tasksOfNode(id)].filter(({ status }) => !isTerminal(status.state));
  const own = new Set(live.flatMap(({ endpoint }) => hostPorts(endpoint).map(portKey)));
  return ports.filter(({ key }) => !own.has(key));
}

/** Formats a port key as Docker prints it: `8080/tcp`. */
export const portText = (key: string): string => key.split('/').toReversed().join('/');

export const portRemedy = `Stop that program, publish another port, or publish on another address with the label natswarm.publish.bind=ADDRESS. To take the program's connections, set the label ${takeOverLabel}=true`;

/** Throws a `Fault` that names the nodes with a listener on the first of these ports. */
export function refuseHeldPorts(held: readonly NodeListener[]): void {
  const key = held[0]?.key;
  if (key === undefined) return;
  const places = held
    .filter((one) => one.key === key)
    .map(
      ({ node, program }) =>
        `${nodeNameOf(node, 'hostname') || node.id}${program && ` (${program})`}`,
    )
    .sort();
  const noun = places.length === 1 ? 'node' : 'nodes';
  throw new Fault(
    'InvalidArgument',
    `port ${portText(key)} is already in use on ${noun} ${listed(places)}. ${portRemedy}`,
    'manager',
    'port-in-use',
  );
}
