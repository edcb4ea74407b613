import { createHash } from 'node:crypto';
import type { ClusterInfo, StreamInfo } from '@nats-io/jetstream';
import { BusError } from '../ports.ts';
import { callJetStream } from './jetstream.ts';
import { queryServers, metaLeaderIn, type RaftPeer, type ServerReport } from './jsz.ts';
import type { NatsLink } from './link.ts';
import { logNames } from './log.ts';

/* Checks and changes the members of JetStream's raft groups: the meta group of all managers' servers, and the state log's group. */

/** A member of a raft group, as its leader sees it: with its name ('' until the leader has seen it since its start) and its lag. */
export type RaftMember = Required<Pick<RaftPeer, 'name' | 'peer' | 'current' | 'offline' | 'lag'>> &
  Partial<Pick<RaftPeer, 'active'>>;

/** One server's copy of the log. `last` is `first` − 1 when it is empty. */
export interface Copy {
  readonly server: string;
  readonly messages: number;
  readonly first: number;
  readonly last: number;
  readonly deleted: number;
}

export interface ClusterHealth {
  /** The server name of the meta group's leader. Undefined if there is no leader, or if the servers disagree. */
  readonly metaLeader: string | undefined;
  /** Members of the meta group, its leader counted; 0 without a leader. */
  readonly metaSize: number;
  /** The meta group without its leader. */
  readonly metaPeers: readonly RaftMember[];
  readonly streamLeader: string | undefined;
  /** Raft group of the log; undefined without a leader, and for a log of one replica. */
  readonly streamGroup: string | undefined;
  readonly replicas: number;
  /** The log's replicas without its leader. */
  readonly streamReplicas: readonly RaftMember[];
  /** True while JetStream is moving the log to another set of replicas. */
  readonly isMigrating: boolean;
  /** What each responding server reports about its own replica of the log. `streamReplicas` is the leader's view of the replicas. */
  readonly copies: readonly Copy[];
  /** Names of the servers that responded to the query. `offline` is less reliable: a disconnected server may still be shown as online. */
  readonly responded: readonly string[];
}

/** The stream's raft group, with the fields that the package's type lacks. */
type StreamGroup = ClusterInfo & { readonly replicas?: RaftPeer[]; readonly desired?: object };

const timeoutMs = 1_000;
/** The response to a removal comes when the group has agreed on it. */
const changeTimeoutMs = 5_000;

/**
 * Returns the health of the managers' servers and of the log's replicas. Takes a second while a member does not respond.
 * Rejects with `BusError` when the links are down.
 * @param log link of the account `log`
 * @param system link of the system account
 */
export async function clusterHealth(
  log: NatsLink,
  system: NatsLink,
  servers: number,
): Promise<ClusterHealth> {
  const [info, reports] = await Promise.all([
    streamInfo(log),
    queryServers(system, servers, timeoutMs, hasAllMembers),
  ]);
  const group = info?.cluster as StreamGroup | undefined;
  const meta = metaLeaderIn(reports)?.meta;
  return {
    metaLeader: meta?.leader,
    metaSize: meta?.cluster_size ?? 0,
    metaPeers: (meta?.replicas ?? []).map(peerOf),
    streamLeader: group?.leader,
    streamGroup: group?.raft_group,
    replicas: info?.config.num_replicas ?? 0,
    streamReplicas: (group?.replicas ?? []).map(peerOf),
    isMigrating: group?.desired !== undefined,
    copies: reports.flatMap(copyOf),
    responded: reports.map(({ server }) => server),
  };
}

/**
 * Reports whether every member of the meta group has responded. The expected server count may also include a joining manager's server
 * that has no routes yet, and waiting for it would delay its own replica.
 */
function hasAllMembers(reports: readonly ServerReport[]): boolean {
  const meta = metaLeaderIn(reports)?.meta;
  const responded = new Set(reports.map(({ server }) => server));
  return meta?.replicas?.every(({ name }) => responded.has(name)) === true;
}

/** Returns the stream's info from its leader, or undefined if no leader responds. Rejects if the link is down. */
async function streamInfo(log: NatsLink): Promise<StreamInfo | undefined> {
  try {
    return await callJetStream(log, timeoutMs, ({ streams }) => streams.info(logNames.stream));
  } catch (error) {
    if (error instanceof BusError && error.code === 'disconnected') throw error;
    return undefined;
  }
}

/** Fills in the fields that nats-server omits when they are zero or false. */
const peerOf = (peer: RaftPeer): RaftMember => ({
  ...peer,
  offline: peer.offline ?? false,
  lag: peer.lag ?? 0,
});

function copyOf({ server, stream }: ServerReport): readonly Copy[] {
  if (stream === undefined) return [];
  const { messages, first_seq, last_seq, num_deleted = 0 } = stream.state;
  const first = messages === 0 ? last_seq + 1 : first_seq;
  return [{ server, messages, first, last: last_seq, deleted: num_deleted }];
}

/**
 * Returns why the members must not be changed now; undefined when every server and every replica is up and current.
 * @param lagMax tolerated lag in records: the log grows during the check
 */
export function unsettledReason(
  health: ClusterHealth,
  expectedServers: number,
  lagMax = 0,
): string | undefined {
  return (
    metaProblem(health, expectedServers, lagMax) ??
    streamProblem(health, lagMax) ??
    copyProblem(health, lagMax)
  );
}

function metaProblem(
  health: ClusterHealth,
  expectedServers: number,
  lagMax: number,
): string | undefined {
  if (health.metaLeader === undefined) return 'the JetStream cluster has no leader';
  if (health.metaSize !== expectedServers)
    return `the JetStream cluster has ${health.metaSize} members, not ${expectedServers}`;
  return peerProblem('server', health.metaPeers, lagMax);
}

function streamProblem(health: ClusterHealth, lagMax: number): string | undefined {
  if (health.streamLeader === undefined) return 'the state log has no leader';
  if (health.isMigrating) return 'the state log is migrating';
  const found = health.streamReplicas.length + 1;
  if (found !== copiesExpected(health))
    return `the state log has ${found} of ${health.replicas} replicas`;
  return peerProblem('replica', health.streamReplicas, lagMax);
}

/** Returns how many replicas should exist. After a removal there are fewer servers than replicas until the configuration follows. */
const copiesExpected = ({ replicas, metaSize }: ClusterHealth): number =>
  Math.min(replicas, metaSize);

function peerProblem(
  what: string,
  peers: readonly RaftMember[],
  lagMax: number,
): string | undefined {
  const bad = peers.find(({ current, offline, lag }) => !current || offline || lag > lagMax);
  if (bad === undefined) return undefined;
  const state = bad.offline ? 'offline' : 'behind';
  return `${what} ${bad.name === '' ? bad.peer : bad.name} is ${state}`;
}

/** Compares what the servers report about their own replicas, and describes the first that is missing, damaged or different. */
function copyProblem(health: ClusterHealth, lagMax: number): string | undefined {
  const { copies, replicas } = health;
  if (copies.length !== copiesExpected(health))
    return `${copies.length} servers have a state log replica, expected ${replicas}`;
  const damaged = copies.find(hasGaps);
  if (damaged !== undefined) return `the replica on ${damaged.server} is damaged`;
  const [reference] = copies;
  if (reference === undefined) return undefined;
  const differing = copies.find(
    ({ first, last }) => first !== reference.first || Math.abs(last - reference.last) > lagMax,
  );
  if (differing === undefined) return undefined;
  return `the replicas on ${reference.server} and ${differing.server} differ`;
}

/** Reports whether records are missing between a replica's first and last. */
const hasGaps = ({ messages, first, last, deleted }: Copy): boolean =>
  deleted > 0 || messages !== last - first + 1;

interface ApiError {
  readonly err_code: number;
  readonly description: string;
}

/** JSClusterServerNotMemberErr. */
const notMember = 10_044;

/**
 * Removes a server from the meta group, whether it is alive or not. Its replica of the log moves to another server, if there is one.
 * Returns false if the server was not a member. JetStream identifies a server by its name, so a removed name must never be reused.
 * Rejects with `BusError`: `refused` during another membership change, and `no-responder` or `timeout` while there is no leader.
 * After `no-responder` or `timeout`, the removal may still take effect.
 * @param system link of the system account
 * @param peerId identifies the server instead of its name, which a leader does not know until it has seen the server
 */
export async function removeServer(system: NatsLink, peerId: string): Promise<boolean> {
  const error = await requestJetStream(system, 'SERVER.REMOVE', { peer_id: peerId });
  if (error === undefined) return true;
  if (error.err_code !== notMember) throw refused('SERVER.REMOVE', error);
  return false;
}

const digits = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

/** Returns the peer ID by which JetStream's raft groups know a server. */
export function peerIdOf(serverName: string): string {
  const hash = createHash('sha256').update(serverName).digest().subarray(0, 8);
  return [...hash].map((byte) => digits[byte % digits.length]).join('');
}

/**
 * Transfers the leadership of the log to another server: the preferred one, if it can take it. Rejects with `BusError`.
 * @param log link of the account `log`
 */
export async function stepDownStream(log: NatsLink, preferred?: string): Promise<void> {
  const verb = `STREAM.LEADER.STEPDOWN.${logNames.stream}`;
  const error = await requestJetStream(
    log,
    verb,
    preferred === undefined ? {} : { placement: { preferred } },
  );
  // JetStream has no error code for a preferred server that already leads, so its text is matched.
  if (error !== undefined && !error.description.endsWith('is already leader'))
    throw refused(verb, error);
}

/** Sends a raw JetStream API request and returns its error, if any. The package has no calls for raft groups. */
async function requestJetStream(
  link: NatsLink,
  verb: string,
  body: object,
): Promise<ApiError | undefined> {
  const data = Buffer.from(JSON.stringify(body));
  const response = await link.request(`$JS.API.${verb}`, data, changeTimeoutMs);
  return response.json<{ readonly error?: ApiError }>().error;
}

const refused = (verb: string, { description, err_code }: ApiError): BusError =>
  new BusError('refused', `JetStream refused ${verb}: ${description} (${err_code})`);
