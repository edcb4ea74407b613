import { shellWord } from '../common/shell.ts';
import type { NodeName, Scaling } from './objects.ts';

// Reasons explain why a service, a node or the cluster has not converged, like conditions in Kubernetes.

/** The hint appended to each refusal that protects a replicated database, and to each wait that is not part of a healthy rollout. */
export const quorumOverride = 'to override this, remove the label natswarm.quorum';

/** The text that follows an outdated node's name in messages. It replaces advice that would give up the node's data. */
export const needsUpgrade = 'needs an upgrade: run "natswarm node upgrade"';

/** Explains why a database that has only ever had one replica gets no second one, and the ways out. */
export const secondReplicaText = (path: string): string =>
  `a second replica would start with an empty ${path}, or write to the same files as the first. If the replicas form a cluster, give each its own volume, such as data-{{.Task.Slot}}. If they need no common data, or may share the files, set the service label natswarm.volumes=prefer`;

/**
 * The kinds of reasons, each with its text. If the text is a function, its parameter declares the fields that a reason of this kind has.
 * Times are ms since 1970 (UTC).
 */
const texts = {
  // services
  'tasks-not-created': 'waiting for tasks to be created',
  'no-suitable-node': ({ error }: WithError) => `waiting for a node: ${error}`,
  'no-address': ({ error }: WithError) => `waiting for an address: ${error}`,
  'restart-delay': 'waiting for the restart delay',
  'restart-policy': 'not restarted by its restart policy',
  'old-task-stopping': 'waiting for the old task to stop',
  'sole-writer': ({ node }: OfNode) =>
    `node ${node} is down, but its task may still run, and a second one would write to the same storage. Start natswarm there, or stop the container. If the wait continues, stop all service containers on that node, and only then run "docker node update --availability drain ${shellWord(node)}"`,
  // When a service with local data is scaled down, a surplus replica keeps running in place of a remaining one that is not healthy.
  'stand-in': 'a higher slot stays until a lower one is healthy',
  'earlier-run-stopping': 'waiting for the previous run to stop',
  'job-queued': 'waiting for earlier jobs of its template',
  'schedule-finished': 'schedule finished',
  'scaled-by-load': ({ scaling }: { readonly scaling: Scaling }) => scalingText(scaling),
  sleeping: ({ since }: Since) =>
    `scaled to zero since ${isoTime(since)}, wakes on the next connection`,
  'load-unknown': ({ error }: WithError) => `cannot autoscale, the metric is unavailable: ${error}`,
  'single-database': ({ path }: { readonly path: string }) =>
    `cannot autoscale: ${secondReplicaText(path)}`,
  'update-paused': 'the update is paused',
  'update-queued': 'queued for update',
  'update-starting': 'waiting for the updated tasks to run',
  'update-monitored': 'monitoring the updated tasks',
  'update-canary': ({ canaries }: { readonly canaries: number; readonly until?: number }) =>
    `monitoring ${canaries === 1 ? 'the canary task' : `${canaries} canary tasks`}`,
  'update-job': ({ job }: OfJob) => `waiting for job ${job} to complete`,
  'update-job-missing': ({ job }: OfJob) => `waiting for job ${job}, which does not exist`,
  'update-registry': ({ service }: { readonly service: string }) =>
    `waiting for ${service}, the registry of its image`,
  'update-node': ({ node }: OfNode) => `waiting for node ${node}, which ${needsUpgrade}`,
  'update-check': ({ url, error }: { readonly url: string; readonly error: string | undefined }) =>
    `waiting for ${url} to respond${error === undefined ? '' : `: ${error}`}`,
  'update-member': ({ missing, isRoutine }: OfMembers & { readonly isRoutine: boolean }) =>
    `waiting while ${missing}${isRoutine ? '' : `; ${quorumOverride}`}`,
  'backup-member': ({ missing }: OfMembers) => `waiting while ${missing}; ${quorumOverride}`,
  'update-window-closed': ({ opensAt }: { readonly opensAt: number }) =>
    `waiting for the update window, which opens at ${isoTime(opensAt)}`,
  'update-window-unknown': 'waiting for the next update window',
  'update-window-missing': 'there is no further update window',
  // nodes
  'node-drained': 'no tasks: the node is drained',
  'node-paused': 'no new tasks: the node is paused',
  'node-not-ready': ({ state }: { readonly state: string }) => `no new tasks: the node is ${state}`,
  'engine-away': ({ since }: Since) =>
    `no new tasks: Docker Engine has been unresponsive since ${isoTime(since)}`,
  'tasks-held': ({ until }: Until) =>
    `rescheduling is delayed until ${isoTime(until)}, in case the node reconnects`,
  'node-resting': ({ until }: Until) =>
    `new tasks prefer other nodes until ${isoTime(until)}: the node is flapping`,
  'node-blocked': ({ until }: Until) => `blocked until ${isoTime(until)}: rate limit exceeded`,
  'name-taken': ({ name, value, holder }: TakenName) =>
    `the ${name === 'addr' ? 'address' : name} "${value}" is already used by node ${holder ?? '(unknown)'}, so constraints on it do not match this node: change it, or remove the other node if it no longer exists`,
  // malformed records
  'node-unreadable': ({ error }: WithError) => `the node cannot be read: ${error}`,
  'slot-unreadable': ({ node }: OfNode) => `the record of node ${node} cannot be read`,
  'tasks-unreadable': ({ example }: { readonly example: string }) =>
    `tasks cannot be read, such as ${example}`,
  'object-unreadable': ({ object, error }: WithError & { readonly object: string }) =>
    `${object} cannot be read: ${error}`,
  // addresses and ports
  'ingress-missing': 'there is no ingress network',
  'ingress-full': 'the ingress network has no capacity for another node',
  'network-missing': ({ network }: OfNetwork) => `the network ${network} no longer exists`,
  'network-not-made': ({ network, error }: OfNetwork & { readonly error: string | undefined }) =>
    `waiting for the plugin of network ${network}${error === undefined ? '' : `: ${error}`}`,
  'network-full': ({ network, range }: OfNetwork & { readonly range: string }) =>
    `no address is free on network ${network} (${range})`,
  'addresses-reserved': ({ network }: OfNetwork) =>
    `the last addresses of network ${network} are reserved for its services`,
  'address-taken': ({ network, address }: OfNetwork & { readonly address: string }) =>
    `the address ${address} is in use on network ${network}`,
  'port-taken': ({ port, service }: { readonly port: string; readonly service: string }) =>
    `port ${port} is published by service ${service}`,
  'ports-taken': ({ protocol, first, last }: PortRange) =>
    `all ${protocol} ports from ${first} to ${last} are published already`,
  // the cluster
  'clients-renewing': 'waiting for bus clients to renew their certificates',
  'nodes-renewing': 'nodes without a certificate from the new root CA',
  'managers-outdated': ({ level, nodes }: { readonly level: number; readonly nodes: Ids }) =>
    `the feature level stays ${level}: upgrade the manager ${nodes.join(', ')}`,
  'log-servers-silent': 'the state log servers are not responding',
  'log-server-stopping': ({ node }: OfNode) => `the server of node ${node} has not stopped yet`,
  'log-servers-short': ({ up, of, node }: OfNode & { readonly up: number; readonly of: number }) =>
    `only ${up} of ${of} state log servers would remain without ${node}`,
  'log-unsettled': ({ detail }: { readonly detail: string }) => detail,
};

type Ids = readonly string[];
interface WithError {
  readonly error: string;
}
interface Since {
  readonly since: number;
}
interface Until {
  readonly until: number;
}
interface OfNode {
  readonly node: string;
}
interface OfMembers {
  /** The members of a replicated database that are not up, each with the cause. */
  readonly missing: string;
}
interface OfJob {
  readonly job: string;
}
interface OfNetwork {
  readonly network: string;
}
interface TakenName {
  readonly name: NodeName;
  readonly value: string;
  /** ID of the node that has the name. */
  readonly holder: string | undefined;
}
interface PortRange {
  readonly protocol: string;
  readonly first: number;
  readonly last: number;
}

type Texts = typeof texts;
export type ReasonKind = keyof Texts;
type ReasonOf<K extends ReasonKind> = { readonly kind: K } & (Texts[K] extends (
  fields: infer Fields,
) => string
  ? Fields
  : unknown);

/** Why an object has not reached its desired state. */
export type Reason = { [K in ReasonKind]: ReasonOf<K> }[ReasonKind] & {
  /** How many tasks, slots or nodes it concerns. */
  readonly count?: number;
};

/** Returns the reason's text, as the API, the commands and the log show it. */
export const reasonText = (reason: Reason): string =>
  reason.count === undefined
    ? textWithoutCount(reason)
    : `${textWithoutCount(reason)} (${reason.count})`;

/** Reports whether two reasons have the same text, apart from their counts. */
export const isSameReason = (a: Reason, b: Reason): boolean =>
  textWithoutCount(a) === textWithoutCount(b);

function textWithoutCount(reason: Reason): string {
  const text = texts[reason.kind] as string | ((fields: Reason) => string);
  return typeof text === 'string' ? text : text(reason);
}

/** Counts how many tasks, slots or nodes each distinct reason concerns. */
export class ReasonCounts {
  readonly #counts = new Map<string, { readonly reason: Reason; count: number }>();

  add(reason: Reason, count = 1): void {
    const text = textWithoutCount(reason);
    const known = this.#counts.get(text);
    if (known === undefined) this.#counts.set(text, { reason, count });
    else known.count += count;
  }

  list(): readonly Reason[] {
    return [...this.#counts.values()].map(({ reason, count }) => ({ ...reason, count }));
  }
}

function scalingText({ at, from, to, measure, used, share }: Scaling): string {
  const change = `scaled from ${from} to ${to} at ${isoTime(at)}`;
  if (measure === undefined || used === undefined || share === undefined) return change;
  if (measure === 'load') return `${change}: its load was ${percent(used)} of the target`;
  if (measure === 'connections')
    return `${change}: its connections were ${percent(used)} of the target`;
  return `${change}: its tasks used ${percent(used)} of the reserved ${measure}, the target is ${percent(share)}`;
}

const percent = (share: number): string => `${Math.round(share * 100)}%`;

/** Formats a time as ISO 8601. Stored times are not validated, so an invalid one must not throw. */
function isoTime(ms: number): string {
  const time = new Date(ms);
  return Number.isNaN(time.getTime()) ? 'an unknown time' : time.toISOString();
}
