import type { ListedSnapshot, SnapshotsRequest } from '../bus/storage-bodies.ts';
import type { Socket } from 'node:net';
import type { ContainerPlace } from '../actors/agent/ports/networks.ts';
import type { ByteStream } from '../actors/byte-stream.ts';
import type { ReadOptions } from '../actors/manager/ports.ts';
import type { MeantImages } from '../actors/manager/remote/image-names.ts';
import type { ImagesOfNode, PushOfNode } from '../actors/manager/remote/images.ts';
import type { LogItem } from '../actors/manager/remote/log-items.ts';
import type { LogReading } from '../actors/manager/remote/task-logs.ts';
import type { NodeTree } from '../actors/manager/remote/trees.ts';
import type { NodeLoad } from '../bus/protocol.ts';
import type { TunnelTarget } from '../bus/tunnel-bodies.ts';
import type { PinnedImage } from '../domain/images/offer.ts';
import type { LocalState } from '../domain/members/local-state.ts';
import type { LogStatus } from '../domain/members/log-status.ts';
import type { InitRequest, JoinRequest } from '../domain/members/requests.ts';
import type { EngineDisks } from '../domain/model/disks.ts';
import type { Cluster } from '../domain/model/objects.ts';
import type { TrafficMode, TunnelReport } from '../domain/model/tunnel.ts';
import type { AttachAsk } from '../domain/network/attachable.ts';
import type { RealUse } from '../domain/schedule/real-use.ts';
import type { Applied } from '../domain/store/changes.ts';
import type { View } from '../domain/store/view.ts';
import type { NodePath, PathReports } from '../domain/tracking/directory-checks.ts';
import type { DeviceReports } from '../domain/tracking/devices.ts';
import type { Inventories } from '../domain/tracking/tracking.ts';
import type { Used } from '../domain/usage/overview.ts';

export type { LocalState };

/** Gives a client its certificate, PEM, for the key of a request (PKCS#10, PEM); rejects with a Fault. */
export type SignClient = (cluster: Cluster, clientId: string, request: string) => Promise<string>;

/** Names the user who opened a connection to a Unix socket, such as `user alice`; undefined if that is unknown. */
export type UserOf = (socket: Socket) => Promise<string | undefined>;

/** Called before natswarm creates a tag on this node. Resolves with the function that records it for `image prune`. Neither rejects. */
export type TrackImage = (name: string, buildMs?: number) => Promise<() => Promise<void>>;

/** Begins the span of a request that changes something. Without a valid `traceparent` of its client it begins a trace. */
export type TraceRequest = (name: string, traceparent: string) => RequestSpan | undefined;
interface RequestSpan {
  readonly traceparent: string;
  end(error?: unknown): void;
}

/** The swarm, as this daemon reaches it. Every method throws `Fault`s with Docker's texts. */
export interface LocalSwarm {
  local(): LocalState;
  /** Returns the new node's ID. */
  init(request: InitRequest): Promise<string>;
  /** Resolves when this node is a member. A fault if that takes longer than the CLI waits; the join continues. */
  join(request: JoinRequest): Promise<void>;
  leave(force: boolean): Promise<void>;
  /** Unlocks the manager's keys; resolves when it runs. */
  unlock(unlockKey: string): Promise<void>;
  /** Sends a command to the leader; resolves once it is durable, and `read()` shows it. */
  command(name: string, body: unknown): Promise<unknown>;
  /** The state, at least as new as every write acknowledged before the call. Throws Docker's 503 texts on non-managers. */
  read(options?: ReadOptions): Promise<View>;
  /** Gives a container outside of services its addresses on attachable networks; this node's engine has these when it resolves. */
  attach(ask: AttachAsk): Promise<ContainerPlace>;
  leaderId(): string;
  /** The index of the log, and its servers. */
  logStatus(): Promise<LogStatus>;
  /** The state as a file from which the cluster can be restored, not encrypted. */
  backup(): Promise<Uint8Array>;
  /** Moves the log's leadership to that manager's server. */
  leadLogFrom(nodeId: string): Promise<void>;
  /** For a manager whose state and log contradict each other: sets its state aside and copies that of the other managers. */
  follow(): Promise<void>;
  tree(): NodeTree;
  /** The state as this manager has it, however old. Rejects if it has been in no majority since its start. */
  lastState(): Promise<View>;
  /** The actors of these nodes, in their order, and those of these clients of the bus, by name. */
  trees(nodeIds: readonly string[], clients?: readonly string[]): Promise<readonly NodeTree[]>;
  /** Lists the nodes' tags, or those of the references in `only` that they have. */
  images(nodeIds: readonly string[], only?: readonly string[]): Promise<readonly ImagesOfNode[]>;
  /** Removes images of these nodes that natswarm has brought there and that nothing uses; with `isDry` it only finds them. */
  pruneImages(nodeIds: readonly string[], isDry: boolean): Promise<readonly ImagesOfNode[]>;
  /** What the name of an image means at this time, as far as nodes have it and no registry. */
  imagesMeant(image: string): Promise<MeantImages>;
  /** Brings an image to these nodes, or returns how far they are: callers repeat it. */
  pushImage(
    image: string,
    nodeIds: readonly string[],
    pins: readonly PinnedImage[],
  ): Promise<readonly PushOfNode[]>;
  /** The volumes that each node has now. */
  inventories(wanted?: readonly string[]): Promise<Inventories>;
  volumeDevices(view: View): Promise<DeviceReports>;
  /** What is at these paths now, on the nodes that respond. */
  locate(view: View, paths: readonly NodePath[]): Promise<PathReports>;
  /** Of the nodes that report theirs now. */
  disks(): Promise<ReadonlyMap<string, EngineDisks>>;
  /** How a node sends overlay traffic now; undefined if it does not respond. */
  trafficMode(nodeId: string): Promise<TrafficMode | undefined>;
  /** Has a node open its WireGuard tunnel and probe these peers; undefined if it does not respond. */
  probeTunnel(nodeId: string, peerIds: readonly string[]): Promise<TunnelReport | undefined>;
  /** What a node's tasks use now, by task ID; undefined if it does not respond. */
  usageOn(nodeId: string): Promise<ReadonlyMap<string, Used> | undefined>;
  /** The backups of a volume, as that node reads them from the repository. */
  snapshots(nodeId: string, request: SnapshotsRequest): Promise<readonly ListedSnapshot[]>;
  /** Every committed change, in order; for /events. Subscriptions survive leave and init. */
  watch(listener: (changes: readonly Applied[]) => void): () => void;
  /** Future reports of the nodes' load; only managers receive them. */
  watchLoad(listener: (nodeId: string, load: NodeLoad) => void): () => void;
  /** The real load of nodes and tasks, where services are placed by it; only managers know it. */
  realUse(): RealUse;
  /** This node's failed tasks that are kept beyond the task history. Workers know theirs too. */
  keptTaskIds(): readonly string[];
  /** Throws a Fault, `Unavailable` if the node does not answer; a followed log waits for the node instead. */
  taskLogs(reading: LogReading): AsyncIterable<LogItem>;
  /** A connection to a port of a task of that node, or else to its engine. Rejects with a `Fault` if nothing answers. */
  tunnel(nodeId: string, to?: TunnelTarget): Promise<ByteStream>;
}
