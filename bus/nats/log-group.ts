import { connect } from 'node:net';
import type { LogServer, LogSurvey } from '../../domain/managers/membership/plan.ts';
import { BusError, type LogGroup } from '../ports.ts';
import type { NatsLink } from './link.ts';
import type { NatsLog } from './log.ts';
import {
  type ClusterHealth,
  clusterHealth,
  type Copy,
  peerIdOf,
  type RaftMember,
  removeServer,
  stepDownStream,
  unsettledReason,
} from './membership.ts';

/*
 * JetStream has two raft groups here. The "meta" group consists of all managers' nats-servers. The "stream" group consists of the
 * servers that hold a replica of the state log. In `ClusterHealth`, `streamReplicas` is what the log's leader knows of its followers,
 * while `copies` is what each server reports about its own replica. A server has a `name`, and a raft `peer` ID derived from the name.
 */

export interface LogGroupOptions {
  readonly stateLog: NatsLog;
  /** Links of the account `log` and of the system account. */
  readonly link: NatsLink;
  readonly system: NatsLink;
  /** Returns how many servers are expected to respond to a health query. */
  readonly servers: () => number;
}

/** How many records a replica may lag and still count as current. A busy log grows that much in some hundredths of a second. */
const lagMax = 64;
const connectTimeoutMs = 1_000;
/** A replica that has not responded to the log's leader for this long has missed ten heartbeats. */
const silentNs = 10e9;

/** Inspects and changes which managers' nats-servers are in JetStream's cluster, and which hold a copy (replica) of the state log. */
export class NatsLogGroup implements LogGroup {
  readonly #options: LogGroupOptions;

  constructor(options: LogGroupOptions) {
    this.#options = options;
  }

  async survey(): Promise<LogSurvey> {
    return surveyOf(await this.#health());
  }

  async isMember(): Promise<boolean> {
    const { metaLeader, metaPeers } = await this.#health();
    const ownServerName = this.#options.system.connection().info?.server_name;
    if (metaLeader === undefined || ownServerName === undefined)
      throw new BusError('no-responder', 'the JetStream cluster has no leader');
    const peer = peerIdOf(ownServerName);
    return metaLeader === ownServerName || metaPeers.some((member) => member.peer === peer);
  }

  setReplicas(count: number): Promise<void> {
    return this.#options.stateLog.setReplicas(count);
  }

  async forget(peer: string): Promise<void> {
    await removeServer(this.#options.system, peer);
  }

  /** Transfers the log's leadership to an up-to-date replica: the one on the node `to`, or any if no node is given. */
  async transferLeadership(to?: string): Promise<void> {
    const { link } = this.#options;
    const { streamLeader, streamReplicas } = await this.#health();
    const isAlreadyLeader = to !== undefined && nodeOf(streamLeader ?? '') === to;
    if (isAlreadyLeader) return;
    const successor = streamReplicas
      .filter(({ current, offline }) => current && !offline)
      .find(({ name }) => to === undefined || nodeOf(name) === to);
    if (successor !== undefined) await stepDownStream(link, successor.name);
    else if (to !== undefined)
      throw new BusError('refused', `node ${to} has no up-to-date state log replica`);
  }

  isListening(route: string): Promise<boolean> {
    const listens = new Promise<boolean>((resolve) => {
      const { hostname, port } = new URL(`nats://${route}`);
      const socket = connect({ host: hostname.replaceAll(/[[\]]/g, ''), port: Number(port) });
      const end = (isListening: boolean): void => {
        socket.destroy();
        resolve(isListening);
      };
      socket.setTimeout(connectTimeoutMs, () => end(false));
      socket.once('connect', () => end(true));
      socket.once('error', () => end(false));
    });
    // an invalid address has no listener
    return listens.catch(() => false);
  }

  #health(): Promise<ClusterHealth> {
    const { link, system, servers } = this.#options;
    return clusterHealth(link, system, servers());
  }
}

/** Summarizes the cluster's health for each server. Throws `BusError` while the servers have no leader. */
function surveyOf(health: ClusterHealth): LogSurvey {
  if (health.metaLeader === undefined)
    throw new BusError('no-responder', 'the JetStream cluster has no leader');
  // `unsettled` is why the membership must not be changed now. `unsettledUp` is the same check for only the servers that respond.
  const unsettled = unsettledReason(health, health.metaSize, lagMax);
  const responsive = withoutUnresponsive(health);
  const unsettledUp = unsettledReason(responsive, responsive.metaSize, lagMax);
  const server = (name: string, peer: string, online: boolean): LogServer => ({
    peer,
    nodeId: nodeOf(name),
    online,
    copy: replicaStateOn(health, name, peer),
    hasAllRecords: hasAllRecords(health, name, peer),
    lastRecord: lastRecordOn(health, name, peer),
  });
  return {
    replicas: health.replicas,
    servers: [
      server(health.metaLeader, peerIdOf(health.metaLeader), true),
      ...health.metaPeers.map(({ name, peer }) =>
        server(name, peer, health.responded.includes(name)),
      ),
    ],
    leader: nodeOf(health.streamLeader ?? ''),
    ...(unsettled !== undefined && { unsettled }),
    ...(unsettledUp !== undefined && { unsettledUp }),
  };
}

/** Returns the state of a server's replica. It is `current` only if both the log's leader and the server itself report little lag. */
function replicaStateOn(health: ClusterHealth, name: string, peer: string): LogServer['copy'] {
  if (name === health.streamLeader) return 'current';
  const follower = followerOf(health, peer);
  if (follower === undefined) return 'none';
  const leaderSeesItCurrent = follower.current && !follower.offline && follower.lag <= lagMax;
  if (!leaderSeesItCurrent) return 'behind';
  const serverCopy = copyReportedBy(health, name);
  const leaderCopy = copyReportedBy(health, health.streamLeader);
  if (serverCopy === undefined || leaderCopy === undefined) return 'behind';
  return leaderCopy.last - serverCopy.last <= lagMax ? 'current' : 'behind';
}

/**
 * Returns the sequence number of the last record in a server's replica:
 * - the number that the server has reported;
 * - without such a report, 0 if the replica is stuck: it lags, and its server either responds or has been silent for `silentNs`;
 * - otherwise undefined, for unknown.
 */
function lastRecordOn(health: ClusterHealth, name: string, peer: string): number | undefined {
  const serverCopy = copyReportedBy(health, name);
  if (serverCopy !== undefined) return serverCopy.last;
  // A server on a hung disk sends no report, but the log's leader knows that it acknowledges nothing.
  const { lag = 0, active: lastSeenAgoNs = 0 } = followerOf(health, peer) ?? {};
  const isLongSilent = lastSeenAgoNs > silentNs;
  const isStuck = lag > 0 && (health.responded.includes(name) || isLongSilent);
  return isStuck ? 0 : undefined;
}

/** Reports whether a server is an online follower of the log whose replica has exactly the leader's records, without any lag. */
function hasAllRecords(health: ClusterHealth, name: string, peer: string): boolean {
  const isOnlineFollower = health.streamReplicas.some(
    (follower) => follower.peer === peer && !follower.offline,
  );
  if (!isOnlineFollower || health.isMigrating) return false;
  const serverCopy = copyReportedBy(health, name);
  const leaderCopy = copyReportedBy(health, health.streamLeader);
  if (serverCopy === undefined || leaderCopy === undefined) return false;
  return serverCopy.last === leaderCopy.last && serverCopy.messages === leaderCopy.messages;
}

/** Returns what the log's leader knows of a follower, or undefined if the peer is not one. */
const followerOf = (health: ClusterHealth, peer: string): RaftMember | undefined =>
  health.streamReplicas.find((follower) => follower.peer === peer);

/** Returns what a server has reported about its own replica, or undefined if it has reported none. */
const copyReportedBy = (health: ClusterHealth, name: string | undefined): Copy | undefined =>
  health.copies.find(({ server }) => server === name);

/** Returns the health without the servers that did not respond. The replica count is reduced by their replicas. */
function withoutUnresponsive(health: ClusterHealth): ClusterHealth {
  const isUp = ({ name }: { readonly name: string }): boolean => health.responded.includes(name);
  const streamReplicas = health.streamReplicas.filter(isUp);
  const metaPeers = health.metaPeers.filter(isUp);
  return {
    ...health,
    metaPeers,
    metaSize: health.metaLeader === undefined ? 0 : metaPeers.length + 1,
    streamReplicas,
    replicas: health.replicas - (health.streamReplicas.length - streamReplicas.length),
  };
}

/** Extracts the node ID from a server name, `<node>-<incarnation>`. Returns '' for a server whose name is not known yet. */
const nodeOf = (server: string): string => /^([0-9a-z]+)-[0-9a-f]{8}$/.exec(server)?.[1] ?? '';
