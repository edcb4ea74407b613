import type { PeerInfo } from '@nats-io/jetstream';
import type { Msg } from 'nats';
import { accounts } from './config.ts';
import type { NatsLink } from './link.ts';
import { logNames } from './log.ts';

/* Reads the servers' JetStream state from JSZ, nats-server's monitoring request. */

/** A member of a raft group. The package's type lacks `peer`, the member's name in the group. */
export type RaftPeer = PeerInfo & { readonly peer: string };

/** A server's copy of the log. */
export interface StreamDetail {
  readonly name: string;
  readonly stream_raft_group?: string;
  readonly cluster?: { readonly leader?: string };
  readonly state: {
    readonly messages: number;
    readonly first_seq: number;
    readonly last_seq: number;
    readonly num_deleted?: number;
  };
}

/** One server's response; the fields that are used here. */
export interface ServerReport {
  readonly server: string;
  readonly version: string;
  readonly meta:
    | {
        readonly leader?: string;
        readonly cluster_size: number;
        readonly replicas?: readonly RaftPeer[];
      }
    | undefined;
  /** Undefined on a server without a copy of the log. */
  readonly stream: StreamDetail | undefined;
}

/** The raft group of JetStream itself, which makes and moves streams. */
export const metaGroup = '_meta_';

/**
 * Requests the state of JetStream from all servers. Ends after `serversMax` responses, when they are enough, or with those that have
 * arrived within `timeoutMs`. Rejects with `BusError`.
 * @param system link of the system account
 */
export async function queryServers(
  system: NatsLink,
  serversMax: number,
  timeoutMs: number,
  isEnough?: (reports: readonly ServerReport[]) => boolean,
): Promise<readonly ServerReport[]> {
  const reportsIn = (all: readonly Msg[]) => all.map((response) => reportOf(response.json()));
  const responses = await system.requestMany(
    '$SYS.REQ.SERVER.PING.JSZ',
    Buffer.from(JSON.stringify({ account: accounts.log, streams: true, raft: true })),
    serversMax,
    timeoutMs,
    isEnough && ((all) => isEnough(reportsIn(all))),
  );
  return reportsIn(responses);
}

interface Jsz {
  readonly server: { readonly name: string; readonly ver: string };
  readonly data?: {
    readonly meta_cluster?: ServerReport['meta'];
    readonly account_details?: readonly { readonly stream_detail?: readonly StreamDetail[] }[];
  };
}

function reportOf({ server, data }: Jsz): ServerReport {
  const streams = (data?.account_details ?? []).flatMap(({ stream_detail = [] }) => stream_detail);
  return {
    server: server.name,
    version: server.ver,
    meta: data?.meta_cluster,
    stream: streams.find(({ name }) => name === logNames.stream),
  };
}

/** Reports whether a server names itself as the leader of the group. */
export function leads({ server, meta, stream }: ServerReport, group: string): boolean {
  if (group === metaGroup) return meta?.leader === server;
  return stream?.stream_raft_group === group && stream.cluster?.leader === server;
}

/** Returns the meta leader's report. A leader with a write error names itself until it restarts, so a majority decides between rivals. */
export function metaLeaderIn(reports: readonly ServerReport[]): ServerReport | undefined {
  const claimants = reports.filter((report) => leads(report, metaGroup));
  if (claimants.length === 1) return claimants[0];
  return claimants.find(({ server, meta }) => {
    const supporters = reports.filter((report) => report.meta?.leader === server);
    return supporters.length > Math.max(reports.length, meta?.cluster_size ?? 0) / 2;
  });
}
