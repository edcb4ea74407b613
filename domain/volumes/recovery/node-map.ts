import { rebootLabels, usualAvailability } from '../../spec/labels/reboot.ts';
import { nodeNameOf } from '../../model/node-names.ts';
import type { Node } from '../../model/objects.ts';
import type { RestoreServer } from '../../model/swarm-restore.ts';
import type { Labels } from '../../model/spec.ts';
import { normalizedPlatform } from '../../common/platform.ts';
import {
  type Constraint,
  constraintText,
  parseConstraints,
  satisfiesLabel,
} from '../../spec/constraint.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';

/** Decides which new server replaces which lost nodes when a swarm is restored. */

/** A server that is available for the restore. `destination` is its SSH destination. */
export interface NewServer {
  readonly destination: string;
  readonly hostname: string;
  /** As `uname -m` prints it. */
  readonly cpu: string;
}

const hostOf = (node: Node): string => nodeNameOf(node, 'hostname') || node.id;
const archOf = (cpu: string): string => normalizedPlatform('linux', cpu).arch;
const isManager = ({ spec }: Node): boolean => spec.Role === 'manager';

/** Parses the `--map NODE=SERVER` options. A node is given by ID or hostname, a server by SSH destination or hostname. */
function parseMappings(
  nodes: readonly Node[],
  servers: readonly NewServer[],
  mappings: readonly string[],
) {
  const map = new Map<Node, NewServer>();
  for (const mapping of mappings) {
    const [old = '', serverName] = mapping.split(/=(.*)/);
    const matchingNodes = nodes.filter((node) => [node.id, hostOf(node)].includes(old));
    const server = servers.find(({ destination, hostname }) =>
      [destination, destination.replace(/^.*@/, ''), hostname].includes(serverName ?? ''),
    );
    if (matchingNodes.length === 0)
      throw new Error(
        `--map ${mapping}: the backup has no node ${old}, only ${listed(nodes.map(hostOf))}`,
      );
    if (server === undefined)
      throw new Error(`--map ${mapping}: expected NODE=DESTINATION, with one of the given servers`);
    for (const node of matchingNodes) map.set(node, server);
  }
  return map;
}

/**
 * Returns the lost nodes that each server replaces. Explicit mappings come first, then equal hostnames. The other nodes are spread over the
 * servers of their architecture: the managers first, and then by the size of their volumes.
 */
export function mapNodes(
  view: View,
  servers: readonly NewServer[],
  mappings: readonly string[],
): ReadonlyMap<NewServer, readonly Node[]> {
  const copies = [...view.list('home')].flatMap(homesOf);
  // A volume whose size is unknown counts as one byte.
  const bytesOn = (holders: readonly Node[]): number =>
    copies
      .filter(({ nodeId }) => holders.some(({ id }) => id === nodeId))
      .reduce((sum, { bytes = 1 }) => sum + bytes, 0);
  const nodes = [...view.list('node')].sort(
    (a, b) =>
      Number(isManager(b)) - Number(isManager(a)) ||
      bytesOn([b]) - bytesOn([a]) ||
      (hostOf(a) < hostOf(b) ? -1 : 1),
  );
  const map = parseMappings(nodes, servers, mappings);
  for (const node of nodes) {
    const namesake = servers.find(
      ({ hostname }) => hostname.toLowerCase() === hostOf(node).toLowerCase(),
    );
    if (namesake && !map.has(node)) map.set(node, namesake);
  }
  const nodesOf = (server: NewServer): readonly Node[] =>
    nodes.filter((node) => map.get(node) === server);
  for (const node of nodes.filter((one) => !map.has(one))) {
    const architectureMismatch = ({ cpu }: NewServer): number =>
      Number(archOf(cpu) !== archOf(node.description?.platform.architecture ?? cpu));
    // The best server has the node's architecture, then the fewest nodes so far, and then the least data.
    const [best] = servers.toSorted(
      (a, b) =>
        architectureMismatch(a) - architectureMismatch(b) ||
        nodesOf(a).length - nodesOf(b).length ||
        bytesOn(nodesOf(a)) - bytesOn(nodesOf(b)),
    );
    if (best) map.set(node, best);
  }
  return new Map(servers.map((server) => [server, nodesOf(server)]));
}

/** Returns the placement constraints of all services' present and previous specs. */
function constraintsIn(view: View): readonly Constraint[] {
  const specs = [...view.list('service')].flatMap(({ spec, previousSpec }) => [spec, previousSpec]);
  const texts = new Set(specs.flatMap((spec) => spec?.TaskTemplate.Placement?.Constraints ?? []));
  // Platform constraints are left out, because no label can make a server run the images of another platform.
  return parseConstraints([...texts]).filter(({ key }) => !/^node\.platform\./i.test(key));
}

/**
 * Returns the node labels for a server that replaces these lost nodes. The server must meet every constraint that any of the lost nodes
 * met, even after the same Compose file is deployed again. So the server gets the lost nodes' labels. A constraint that the server would
 * still fail, such as an old hostname, is "granted": it is listed in the label `natswarm.satisfies`, which makes it count as met.
 */
function labelsFor(view: View, server: NewServer, nodes: readonly Node[]): Labels {
  const [first] = nodes;
  if (first === undefined) return {};
  const labels = inheritedLabels(nodes);
  // This builds the node that the server would be with these grants, so that constraints can be tested against it.
  const serverAsNode = (grants: readonly string[]): Node => ({
    id: '',
    meta: first.meta,
    role: nodes.some(isManager) ? 'manager' : 'worker',
    spec: { ...first.spec, Labels: { ...labels, [satisfiesLabel]: grants.join() } },
    status: { ...first.status, addr: '' },
    ...(first.description && {
      description: {
        ...first.description,
        hostname: server.hostname,
        engine: { version: '', labels: {}, plugins: [] },
      },
    }),
  });
  const metByLostNodes = constraintsIn(view).filter(({ matches }) => nodes.some(matches));
  const granted = new Set([...hostnameGrants(server, nodes), ...earlierGrants(nodes)]);
  // The `==` constraints come first, because granting `K==V` may make `K!=V` fail, which must then be granted too.
  for (const operator of ['==', '!='])
    for (const constraint of metByLostNodes)
      if (constraint.operator === operator && !constraint.matches(serverAsNode([...granted])))
        granted.add(constraintText(constraint));
  return granted.size > 0 ? { ...labels, [satisfiesLabel]: [...granted].join() } : labels;
}

/** Merges the lost nodes' labels, without those that described only the old server. On a conflict, the earlier node wins. */
function inheritedLabels(nodes: readonly Node[]): Labels {
  const merged = Object.assign({}, ...nodes.toReversed().map(({ spec }) => spec.Labels)) as Labels;
  const transientLabels: readonly string[] = [
    satisfiesLabel,
    'ssh.destination',
    ...Object.values(rebootLabels),
  ];
  return Object.fromEntries(
    Object.entries(merged).filter(([name]) => !transientLabels.includes(name)),
  );
}

/** Returns the constraint `node.hostname==NAME` for each lost node whose hostname differs from the server's. */
const hostnameGrants = (server: NewServer, nodes: readonly Node[]): readonly string[] =>
  nodes
    .map(hostOf)
    .filter((name) => name.toLowerCase() !== server.hostname.toLowerCase())
    .map((value) => constraintText({ key: 'node.hostname', operator: '==', value }));

/** Returns the `==` constraints that an earlier restore granted to the lost nodes. A later deploy may need them. */
const earlierGrants = (nodes: readonly Node[]): readonly string[] =>
  nodes
    .flatMap(({ spec }) => spec.Labels[satisfiesLabel]?.split(/(?:(?<!\s)\s+)?,\s*/) ?? [])
    .filter((text) => text.includes('=='));

/** Returns the role, labels and availability of each new server. The first one is a manager, which receives the state. */
export function restoreServers(
  view: View,
  map: ReturnType<typeof mapNodes>,
): readonly RestoreServer[] {
  const isActive = (node: Node): boolean => usualAvailability(node) === 'active';
  const servers = [...map].map(
    ([server, nodes]): RestoreServer => ({
      destination: server.destination,
      isManager: nodes.some(isManager),
      replaces: nodes.map((node) => ({ hostname: hostOf(node), addr: node.status.addr })),
      labels: labelsFor(view, server, nodes),
      availability: nodes[0] && !nodes.some(isActive) ? usualAvailability(nodes[0]) : 'active',
    }),
  );
  return servers.sort((a, b) => Number(b.isManager) - Number(a.isManager));
}
