// The interface between the differential search and one version of natswarm. Later releases load this version's adapter through it, so
// its members may be added to, but never changed.

/** A container, as `docker inspect` on its host and a shell inside it show it. */
export interface Container {
  readonly id: string;
  readonly service: string;
  readonly image: string;
  readonly args: readonly string[];
  readonly env: readonly string[];
  /** The base64-encoded values of its secrets. */
  readonly secrets: readonly string[];
  readonly volumes: readonly string[];
}

/** What a container does. Without any field, it runs until it is stopped. */
export interface Behaviour {
  /** Why the engine cannot start it. */
  readonly broken?: string;
  readonly exit?: { readonly afterMs: number; readonly code: number };
  readonly health?: 'healthy' | 'unhealthy';
}

/** Everything outside of natswarm. Hosts are named by their index. */
export interface Surroundings {
  /** Decides IDs and latencies, but nothing that a scenario states. */
  readonly seed: number;
  /** The first hosts are managers. */
  readonly managers: number;
  readonly memoryGib: readonly number[];
  hasImage(host: number, image: string): boolean;
  refusesContainer(host: number): boolean;
  /** Called once for each container that is created. */
  behaviourOf(host: number, container: Container): Behaviour;
}

export interface Host {
  /** The ID with which it has first joined. */
  readonly id: string;
  isLeader(): boolean;
  /** The running containers that are healthy, or have no health check. */
  containers(): readonly Container[];
  powerOff(): void;
  /** The engine refuses calls, and its containers keep running. */
  stopEngine(): void;
  /** The engine does not respond, and its containers keep running. */
  hangEngine(): void;
  killDaemon(): void;
  /**
   * Leaves the swarm, which stops the daemon and removes the containers. The daemon has this node ID from its next start on. The hostname,
   * the address and the disk stay.
   */
  leave(nodeId: string): void;
  /** Starts whatever is not running. */
  repair(): void;
}

export type Reply =
  | { readonly kind: 'acknowledged'; readonly result: unknown }
  | { readonly kind: 'refused' | 'unknown'; readonly message: string };

/** A service or node as the Docker API shows it. */
export interface DockerObject {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}

/** A release as `release.get` shows it. */
export interface ShownRelease {
  readonly Outcome: string;
  readonly EndedAt?: string;
  readonly Failure?: { readonly What: string; readonly Services: readonly object[] };
}

export interface Swarm {
  readonly hosts: readonly Host[];
  /** Virtual time, ms. */
  now(): number;
  setTimeout(run: () => void, ms: number): void;
  /** Lets virtual time pass until the condition holds. Rejects if natswarm crashes, or breaks an invariant. */
  runUntil(isDone: () => boolean): Promise<void>;
  /** Sends one of the bus commands to a manager. */
  command(name: string, body: object): Promise<Reply>;
  service(name: string): DockerObject | undefined;
  node(id: string): DockerObject | undefined;
  release(id: string): ShownRelease | undefined;
  /** Returns undefined while the job has not ended. */
  jobOutcome(name: string): string | undefined;
  close(): void;
}

/** The adapter exports this function as `openSwarm`. It resolves when all hosts have joined. */
export type OpenSwarm = (surroundings: Surroundings) => Promise<Swarm>;
