import type { KeysReport } from '../bus/key-bodies.ts';
import type { ListedSnapshot, SnapshotsRequest } from '../bus/storage-bodies.ts';
import type { Socket } from 'node:net';
import type { ContainerPlace } from '../actors/agent/ports/networks.ts';
import type { ByteStream } from '../actors/byte-stream.ts';
import type { ReadOptions } from '../actors/manager/ports.ts';
import type { ResolvedImages } from '../actors/manager/remote/image-names.ts';
import type { ImagesOfNode, PushOfNode } from '../actors/manager/remote/images.ts';
import type { LogItem } from '../actors/manager/remote/log-items.ts';
import type { StackNode } from '../actors/manager/remote/stacks.ts';
import type { LogReading } from '../actors/manager/remote/task-logs.ts';
import type { NodeTree } from '../actors/manager/remote/trees.ts';
import type { NodeLoad } from '../bus/protocol.ts';
import type { TunnelTarget } from '../bus/tunnel-bodies.ts';
import type { PinnedImage } from '../domain/orchestration/images/offer.ts';
import type { LocalState } from '../domain/managers/membership/local-state.ts';
import type { LogStatus } from '../domain/managers/membership/log-status.ts';
import type { InitRequest, JoinRequest } from '../domain/managers/membership/requests.ts';
import type { EngineDisks } from '../domain/model/disks.ts';
import type { Cluster } from '../domain/model/objects.ts';
import type { TrafficMode, TunnelReport } from '../domain/model/tunnel.ts';
import type { AttachRequest } from '../domain/orchestration/network/attachable.ts';
import type { RealUse } from '../domain/orchestration/scheduler/real-use.ts';
import type { Applied } from '../domain/store/changes.ts';
import type { View } from '../domain/store/view.ts';
import type { NodePath, PathReports } from '../domain/volumes/discovery/directory-checks.ts';
import type { DeviceReports } from '../domain/volumes/discovery/devices.ts';
import type { Inventories } from '../domain/volumes/discovery/tracking.ts';
import type { Used } from '../domain/monitoring/usage/overview.ts';

export type { LocalState };

/** Issues a client certificate (PEM) for the key of a signing request (PKCS#10, PEM). Rejects with a Fault. */
export type SignClient = (cluster: Cluster, clientId: string, request: string) => Promise<string>;

/** Names the user who opened a connection to a Unix socket, such as `user alice`; undefined if that is unknown. */
export type UserOf = (socket: Socket) => Promise<string | undefined>;

/** Call this before creating an image tag on this node. The resolved function records the tag for `image prune`. Both never reject. */
export type TrackImage = (name: string, buildMs?: number) => Promise<() => Promise<void>>;

/** Begins the tracing span of a request that changes something. Starts a new trace if the client sent no valid `traceparent`. */
export type TraceRequest = (name: string, traceparent: string) => RequestSpan | undefined;
interface RequestSpan {
  readonly traceparent: string;
  end(error?: unknown): void;
}

/** The swarm, as this daemon reaches it. Every method throws `Fault`s with Docker's texts. */
export interface LocalSwarm {
  /** Returns this node's swarm status, as `docker info` shows it. */
  local(): LocalState;
  /** Returns the new node's ID. */
  init(request: InitRequest): Promise<string>;
  /** Joins a swarm. Rejects with a fault if that takes longer than the CLI waits; the join then continues. */
  join(request: JoinRequest): Promise<void>;
  leave(force: boolean): Promise<void>;
  /** Unlocks the manager's keys; resolves when it runs. */
  unlock(unlockKey: string): Promise<void>;
  /** Sends a command to the leader; resolves once it is durable, and `read()` shows it. */
  command(name: string, body: unknown): Promise<unknown>;
  /** Returns the state, at least as new as every write acknowledged before the call. Throws Docker's 503 messages on non-managers. */
  read(options?: ReadOptions): Promise<View>;
  /** Assigns a standalone container its addresses on attachable networks. When it resolves, this node's engine has those networks. */
  attach(request: AttachRequest): Promise<ContainerPlace>;
  leaderId(): string;
  /** Returns how far the leader's wall clock is ahead of this manager's, as of the last `read`, ms. */
  leaderClockOffsetMs(): number;
  /** Returns the state log's index and its servers. */
  logStatus(): Promise<LogStatus>;
  /** Returns the state as an unencrypted file from which the cluster can be restored. */
  backup(): Promise<Uint8Array>;
  /** Moves the log's leadership to that manager's server. */
  leadLogFrom(nodeId: string): Promise<void>;
  /** Archives this manager's state and copies that of the other managers. It repairs a manager whose state contradicts the log. */
  follow(): Promise<void>;
  /** Returns the tree of the actors that run on this node. */
  tree(): NodeTree;
  /** Returns this manager's state, however old. Rejects if the manager has not been part of a majority since it started. */
  lastState(): Promise<View>;
  /** Returns the actor trees of these nodes, in the same order, and those of the named bus clients. */
  trees(nodeIds: readonly string[], clients?: readonly string[]): Promise<readonly NodeTree[]>;
  /** Lists the images on each of these nodes. With `only`, the lists are limited to those image references. */
  images(nodeIds: readonly string[], only?: readonly string[]): Promise<readonly ImagesOfNode[]>;
  /** Removes the unused images that natswarm has put on these nodes. With `isDry`, it only lists them. */
  pruneImages(nodeIds: readonly string[], isDry: boolean): Promise<readonly ImagesOfNode[]>;
  /** Resolves an image name to the local builds that nodes currently have for it, as opposed to images from a registry. */
  resolveLocalImages(image: string): Promise<ResolvedImages>;
  /** Starts distributing an image to these nodes, and returns their progress. Callers poll by repeating the call. */
  pushImage(
    image: string,
    nodeIds: readonly string[],
    pins: readonly PinnedImage[],
  ): Promise<readonly PushOfNode[]>;
  /** Returns the volumes that each node currently has. */
  inventories(wanted?: readonly string[]): Promise<Inventories>;
  /** Returns the requests about a stack's volumes and builds that can be sent to a node. */
  stackNode(nodeId: string): Pick<StackNode, keyof StackNode>;
  volumeDevices(view: View): Promise<DeviceReports>;
  /** Reports what is at these host paths, for the nodes that respond. */
  locate(view: View, paths: readonly NodePath[]): Promise<PathReports>;
  /** Returns the disk usage of the nodes that report it, by node ID. */
  disks(): Promise<ReadonlyMap<string, EngineDisks>>;
  /** Returns how a node currently sends overlay traffic, or undefined if it does not respond. */
  trafficMode(nodeId: string): Promise<TrafficMode | undefined>;
  /** Has a node open its WireGuard tunnel and probe these peers; undefined if it does not respond. */
  probeTunnel(nodeId: string, peerIds: readonly string[]): Promise<TunnelReport | undefined>;
  /** Returns the current resource usage of a node's tasks by task ID, or undefined if the node does not respond. */
  usageOn(nodeId: string): Promise<ReadonlyMap<string, Used> | undefined>;
  /** Has a manager write its SSH keys, or with `isDry` only check them. Never rejects. */
  authorizeKeys(nodeId: string, isDry: boolean): Promise<KeysReport>;
  /** Lists a volume's backups, which the given node reads from the repository. */
  snapshots(nodeId: string, request: SnapshotsRequest): Promise<readonly ListedSnapshot[]>;
  /** Subscribes to every committed change, in order. Subscriptions survive leave and init. */
  watch(listener: (changes: readonly Applied[]) => void): () => void;
  /** Subscribes to the nodes' load reports. Only managers receive them. */
  watchLoad(listener: (nodeId: string, load: NodeLoad) => void): () => void;
  /** Returns the measured load of nodes and tasks, for services that are placed by it. Only managers know it. */
  realUse(): RealUse;
  /** Returns the IDs of this node's failed tasks that are kept beyond the task history. It works on workers too. */
  keptTaskIds(): readonly string[];
  /** Streams a task's log. Throws a Fault, `Unavailable` if the node does not respond; a followed log waits for the node instead. */
  taskLogs(reading: LogReading): AsyncIterable<LogItem>;
  /**
   * Opens a connection to the target on a node, such as a task's port, or else to its engine. Rejects with a `Fault` if nothing responds.
   */
  tunnel(nodeId: string, to?: TunnelTarget): Promise<ByteStream>;
}
