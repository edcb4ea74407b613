import type { ImageList, ImageNamesReply } from '../../bus/image-bodies.ts';
import type { Bus, Unsubscribe } from '../../bus/ports.ts';
import type { NodeVolume } from '../../domain/assign/node-volume.ts';
import type { ImageOffer, ImageSource } from '../../domain/images/offer.ts';
import type { LogChunk } from '../../domain/logs/frames.ts';
import type { LogQuery } from '../../domain/logs/options.ts';
import type { NetworkSpec } from '../../domain/model/network.ts';
import type {
  ContainerStatus,
  NodeDescription,
  Task,
  TaskStatus,
} from '../../domain/model/objects.ts';
import type { FileTarget, PortConfig } from '../../domain/model/spec.ts';
import type { NodeCsiInfo } from '../../domain/model/csi.ts';
import type { TableChange } from '../../domain/network/rows.ts';
import type { TemplateNode } from '../../domain/spec/template/data.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Report } from '../../lib/report.ts';
import type { Runtime } from '../../lib/runtime.ts';

export type { LogChunk, LogQuery as LogOptions };

/** Ports for those parts of an agent that reach the leader. */
export interface UplinkPorts extends Pick<Runtime, 'clock' | 'random'> {
  readonly nodeId: string;
  /** May be without a connection. */
  readonly bus: Bus;
  readonly log: Report;
}

/** Ports for those parts of an agent that run actors. */
export interface AgentPartPorts extends Pick<Runtime, 'clock' | 'wallNow'> {
  readonly nodeId: string;
  readonly log: Report;
  readonly registry?: Registry;
  /** Ends the part and its actors; containers continue. */
  readonly scope: AbortSignal;
}

export type FoundContainer =
  | { readonly kind: 'absent' }
  | { readonly kind: 'created'; readonly container: ContainerStatus }
  | { readonly kind: 'running'; readonly run: ContainerRun }
  | { readonly kind: 'exited'; readonly exit: ContainerExit };

export interface ContainerRun {
  readonly container: ContainerStatus;
  /** Published host-mode ports as the engine bound them. */
  readonly ports: readonly PortConfig[];
}
/** A container's end. `reason` explains a failure beyond the exit code (unhealthy, out of memory). */
export interface ContainerExit {
  readonly container: ContainerStatus;
  readonly reason?: string;
}

/**
 * One task's container. Every method is idempotent and finds the container by its task label even if it was renamed, so a
 * restarted agent may repeat it. Errors are `EngineError`s: `retryable` means that the engine could not be reached, and the
 * caller repeats the call later; all others are failures of the task, in the engine's words.
 */
export interface Controller {
  find(scope: AbortSignal): Promise<FoundContainer>;
  /** Pulls the image if necessary and creates the container. */
  prepare(scope: AbortSignal): Promise<ContainerStatus>;
  /** Starts the container and waits until it is healthy if it has a health check. A running container is left unchanged. */
  start(scope: AbortSignal): Promise<ContainerRun>;
  /** Waits for the end. An unhealthy container is stopped and reported as such. */
  wait(scope: AbortSignal): Promise<ContainerExit>;
  /** Stops the container with the spec's signal and grace period, if it runs. */
  shutdown(scope: AbortSignal): Promise<ContainerExit | undefined>;
  /** Removes the container and its anonymous volumes. */
  remove(scope: AbortSignal): Promise<void>;
}

export class EngineError extends Error {
  override readonly name = 'EngineError';
  readonly retryable: boolean;
  constructor(message: string, retryable: boolean) {
    super(message);
    this.retryable = retryable;
  }
}

export class NoContainer extends EngineError {
  constructor(of: string) {
    super(`No such container: ${of}`, false);
  }
}

/** Created once: each task's stop aborts a call, and a new error costs more than the rest of that step. */
const abortedCall = new EngineError('aborted', true);
/** The error of a call whose scope was aborted. It is `retryable`, so that it does not count as the task's failure. */
export const abortedError = (): EngineError => abortedCall;

export type LogSubject = Pick<Task, 'id' | 'nodeId'>;

export interface ContainerUsage {
  /** When it was read, ms. */
  readonly at: number;
  /** Time of all processors together since the container's start. */
  readonly cpuMs: number;
  readonly memoryBytes: number;
}

export interface Executor {
  describe(scope: AbortSignal): Promise<NodeDescription>;
  /** @param traceparent the span that the task's calls of the engine belong to */
  controller(task: Task, hooks?: ControllerHooks, traceparent?: string): Controller;
  /** Without it tasks are on overlay networks only. */
  readonly localNetworks?: LocalNetworks | undefined;
  /** IDs of this node's tasks (label `com.docker.swarm.node.id`) that have containers, running or not. */
  taskIds(nodeId: string, scope: AbortSignal): Promise<readonly string[]>;
  /** Removes the container of a task that is no longer assigned. */
  removeOrphan(taskId: string, scope: AbortSignal): Promise<void>;
  /** Ends with the log (without `follow`) or at abort. The container must have the task's labels. */
  logs(task: LogSubject, options: LogQuery, scope: AbortSignal): AsyncIterable<LogChunk>;
  /** What a running task has used so far. Without it, services do not scale by the load of their tasks here. */
  usage?(task: Task, scope: AbortSignal): Promise<ContainerUsage>;
  /** Pings the engine once. Rejects with its error. A hanging engine may respond late. */
  check(scope: AbortSignal): Promise<void>;
  ready(scope: AbortSignal): Promise<void>;
}

/** A task that has installed a Docker plugin. */
export interface PluginUse {
  readonly taskId: string;
  readonly nodeId: string;
  readonly serviceId: string;
  /** The plugin's name in the engine. */
  readonly name: string;
}

/** What unmounts a volume. */
export type MountedVolume = Pick<NodeVolume, 'id' | 'volumeId' | 'driver'>;

/** The CSI plugins of this node. Every method may be repeated. */
export interface NodeVolumes {
  /** Never rejects. */
  plugins(scope: AbortSignal): Promise<readonly NodeCsiInfo[]>;
  /** Mounts a volume. Resolves with its place on this machine. Rejects with an `EngineError`. */
  mount(volume: NodeVolume, scope: AbortSignal): Promise<string>;
  unmount(volume: MountedVolume, scope: AbortSignal): Promise<void>;
  /** For a node that leaves. Resolves with the errors, by the volumes' IDs. */
  unmountAll(scope: AbortSignal): Promise<Readonly<Record<string, string>>>;
}

/** A short list on the node's disk. */
export interface StoredList<T> {
  read(): readonly T[];
  write(items: readonly T[]): void;
}
export type PluginUses = StoredList<PluginUse>;

/** Receives every status of every task; keeps the newest until the leader has acknowledged it. */
export interface StatusReporter {
  report(taskId: string, status: TaskStatus): void;
}

export interface ContainerFile {
  readonly source: string;
  /** Path in the container, where it is read-only. */
  readonly target: string;
  /** A mount of the user's at that path replaces it. */
  readonly isDefault?: boolean;
  /** A volume, which the container may change. */
  readonly isWritable?: boolean;
}

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** Stores files for tasks' containers, never on a disk. */
export interface FileStore {
  /**
   * Resolves with the file's path. Rejects with an `EngineError`.
   * @param root owner, on this machine, of files that belong to root in the container
   */
  write(
    taskId: string,
    name: string,
    data: Uint8Array,
    target: FileTarget,
    root: FileOwner,
  ): Promise<string>;
  remove(taskId: string): Promise<void>;
}

/** A container's place on the cluster's networks, for the body that creates it. */
export interface ContainerNetwork {
  readonly endpoints: Readonly<Record<string, ContainerEndpoint>>;
  /** The file of this machine for the container's `/etc/resolv.conf`. */
  readonly resolvConf: string;
  readonly nameserver: string;
}
export interface ContainerEndpoint {
  readonly address: string;
  readonly ipv6?: string;
  readonly mac: string;
  /** Whether the container's default route uses this endpoint. */
  readonly isGateway: boolean;
}

/** What the cluster has chosen for a container on a network. */
export type ChosenEndpoint = Pick<ContainerEndpoint, 'address'> & Partial<ContainerEndpoint>;

/** The place of a user's own container, for the body that creates or connects it. */
export interface ContainerPlace {
  /** The ID of its attachment. */
  readonly id: string;
  /** By the engine's name of the network, in the requested order. The engine chooses what is missing. */
  readonly endpoints: Readonly<Record<string, ChosenEndpoint | undefined>>;
  /** Absent if the engine resolves all names. */
  readonly nameserver?: string;
}

/** A container's place on a network that each engine makes for itself. The engine chooses missing addresses. */
export interface LocalEndpoint extends Partial<Pick<ContainerEndpoint, 'address' | 'ipv6'>> {
  readonly aliases: readonly string[];
}

/** A network of the swarm that each engine makes for itself (drivers macvlan, ipvlan and bridge, and Docker plugins). */
export interface LocalNetwork {
  readonly id: string;
  readonly spec: NetworkSpec;
}

/** Networks that the engine makes for itself. Rejections are `EngineError`s. */
export interface LocalNetworks {
  /** Creates missing networks. Resolves with the names that all of them have in the engine. */
  make(networks: readonly LocalNetwork[]): Promise<readonly string[]>;
  /** The engine's names of those that exist. */
  named(ids: readonly string[]): Promise<readonly string[]>;
  /** Removes unused networks. Resolves with whether none is left, because containers of an earlier agent may keep some. */
  removeUnused(isUsed: (id: string) => boolean): Promise<boolean>;
}

/** What a hook adds to a container before it is created. */
export interface ContainerParts {
  readonly files?: readonly ContainerFile[];
  /** By the engine's name of the network. The first one is the container's main network. */
  readonly endpoints?: Readonly<Record<string, ContainerEndpoint | LocalEndpoint>>;
}

/** The machine on which a container will run. */
export interface ContainerHost {
  readonly node: TemplateNode;
  /** Owner, on this machine, of files that belong to root in the container. */
  readonly root: FileOwner;
}

/** Something that tasks need besides their containers. Each step may run again after a restart of the agent. */
export interface TaskHook {
  /** Runs when the leader's full set names the task: first, and after each hello. Must not reject. */
  assigned?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs before the container is created. An `EngineError` fails the task, or delays it if it is `retryable`. */
  prepare?(task: Task, host: ContainerHost, scope: AbortSignal): Promise<ContainerParts>;
  /** Gets an image that no registry has given. Resolves with undefined if it is here now, otherwise with the reason. */
  image?(task: Task, scope: AbortSignal): Promise<string | undefined>;
  /**
   * Runs when no registry has given the task's image, although the engine may have one of that name: it replaces one that is not meant.
   * Rejects with an `EngineError`.
   */
  imageMeant?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs before the container is started, however long ago it was created. A rejection fails the task. */
  starting?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs when the container has started and is healthy. The task is `running` afterwards; a rejection fails it. */
  started?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs before the container is stopped. A rejection is logged, and the container is stopped all the same. */
  stopping?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs when the container is removed, also for tasks of an earlier agent. It is repeated after a rejection. */
  removed?(taskId: string): Promise<void>;
}

/** The steps of all hooks together, as a controller calls them. */
export type ControllerHooks = Required<
  Pick<TaskHook, 'prepare' | 'image' | 'imageMeant' | 'starting' | 'started' | 'stopping'>
>;
export const noHooks: ControllerHooks = {
  prepare: async () => ({}),
  image: async () => '',
  imageMeant: async () => undefined,
  starting: async () => undefined,
  started: async () => undefined,
  stopping: async () => undefined,
};

export interface ImageProgress {
  /** Names of the nodes that it comes from. */
  readonly from: readonly string[];
  readonly percent: number;
}

export interface ImageExchange {
  /** The images of this node's engine that have names. */
  list(): Promise<ImageList['images']>;
  /** The names and IDs of those that other nodes can get from here. */
  names(): Promise<ImageNamesReply['names']>;
  /** Those of them that came from other nodes, with the space that only they take. */
  fetched(): Promise<ImageList['images']>;
  /** Removes the name of such an image, and the image if it has no other. Rejects if a container uses it. */
  remove(image: string): Promise<void>;
  /** Whether the engine has this very image under the name. */
  has(image: string, key: string): Promise<boolean>;
  /** Resolves with undefined if the engine does not have the image, or this node may not give it away. */
  offer(image: string): Promise<ImageOffer | undefined>;
  /**
   * Brings an image from other nodes into the engine. Rejects with an `EngineError`.
   * @param sources asks again which nodes have it; called from time to time
   * @param isNewer whether it takes the name of another image that the engine has
   */
  fetch(
    image: string,
    sources: () => Promise<readonly ImageSource[]>,
    onProgress: (progress: ImageProgress) => void,
    scope: AbortSignal,
    isNewer?: boolean,
  ): Promise<void>;
}

/** The interface for the node, which also maintains it. */
export interface NodeImages extends ImageExchange {
  /** Serves images to other nodes as long as the agent runs. Never rejects. */
  serve(): Promise<void>;
  /** Calls `onChange` after each change of the engine's images, and when some may have been missed. Ends with the agent; never rejects. */
  watch(onChange: () => void): Promise<void>;
}

/** This node's part of the cluster's networks: overlays, virtual addresses, published ports, names. */
export interface Netplane {
  /** IDs of the networks whose tables are stored here, also by an earlier daemon. */
  networks(): Iterable<string>;
  /** Resolves when packets and names follow the table. Never rejects: failures are logged and retried. */
  apply(change: TableChange): Promise<void>;
  /** The leader no longer sends the network's table. The network stays until the last container has left it. */
  forget(networkId: string): void;
  /**
   * Called before a task's container is created. Resolves when the task's networks are ready, which may need tables from the
   * leader; with undefined for a task without networks of the cluster. Rejects with an `EngineError`.
   */
  attach(
    task: Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>,
    scope: AbortSignal,
  ): Promise<ContainerNetwork | undefined>;
  /** No container of the task is left here. */
  detach(taskId: string): void;
}

/** The clients of services that scale by their connections, as far as they come through this node. */
export interface ServiceClients {
  /**
   * Open connections by service; 0 after the last one has just closed. Undefined while there are no such services here. Rejects with
   * the kernel's error.
   */
  connections(): Promise<ReadonlyMap<string, number> | undefined>;
  /** The listener receives each service that has no task for a waiting client, again while it waits. */
  onHeld(listener: (serviceId: string) => void): Unsubscribe;
}

/** The interface for the node, which also maintains it. */
export interface NodeNetplane extends Netplane, ServiceClients {
  /** Checks the machine's network and repairs it. Called at the start and then every few seconds. Never rejects. */
  check(): Promise<void>;
  /** Removes all of the cluster's networks from this machine and disconnects their containers. Rejects with the first error. */
  leave(): Promise<void>;
  /** The public key with which other nodes encrypt packets to this one; undefined without encryption. */
  encryptionKey(): Promise<string | undefined>;
  /** IPv4 ranges (CIDR) of other networks of this machine, which new networks must not use. Never rejects. */
  ranges(): Promise<readonly string[]>;
}

/** The engine's bridge network that stands for a network of the cluster, with the user's name. */
export interface StandInNetwork {
  /** The ID of the cluster's network, which the engine keeps as a label. */
  readonly id: string;
  readonly name: string;
  readonly subnet: string;
  readonly gateway: string;
  readonly ipv6?: { readonly subnet: string; readonly gateway: string };
  readonly bridge: string;
  /** Largest packet of its containers, bytes. */
  readonly mtu: number;
  /** Its containers reach nothing outside of it. */
  readonly isInternal: boolean;
  /** Users may attach containers that are not tasks. */
  readonly isAttachable: boolean;
}

/** The stand-ins in the node's engine. Errors are `EngineError`s. */
export interface StandInNetworks {
  list(): Promise<readonly StandInNetwork[]>;
  /** If the name is taken in the engine, the cluster's ID is the name. */
  create(network: StandInNetwork): Promise<void>;
  /** Resolves with false if running containers use it. `isForced` disconnects them first. A missing network is not an error. */
  remove(id: string, isForced: boolean): Promise<boolean>;
}
