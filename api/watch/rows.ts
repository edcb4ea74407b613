import type { UpdateState } from '../../domain/model/objects.ts';
import type { Problem } from '../../domain/monitoring/problems/problem.ts';

/**
 * The JSON lines of `GET /natswarm/watch`, the dashboard's stream: first a `Whole`, then `Changes`. A "cell" is one task slot on the
 * dashboard's map. Nodes, services and cells are referred to by small numbers, which are their positions in the lists of `Whole`.
 * Times are ms since 1970, by the manager's clock; sizes are bytes.
 */

/** The values of `CellColumns.state`. */
export const cellState = {
  runs: 0,
  /** Runs the new version, during an update. */
  next: 1,
  /** Still runs the old version. */
  last: 2,
  /** Assigned to a node, and not running yet. */
  starts: 3,
  /** Has no node. */
  waits: 4,
  failed: 5,
  /** Was on a node that is down. */
  lost: 6,
} as const;
export type CellState = (typeof cellState)[keyof typeof cellState];

/** The whole state. It may be sent again on the same stream, and then replaces the previous state. */
export interface Whole {
  readonly kind: 'whole';
  /** Version of the state. */
  readonly index: number;
  /** Identifies the numbering of nodes, services and cells. `?after=INDEX&stream=STREAM` continues after `index`. */
  readonly stream: string;
  /** The manager's clock. */
  readonly at: number;
  readonly swarm: SwarmRow;
  /** By the node's number; null for a removed node. */
  readonly nodes: readonly (PageNode | null)[];
  /** Indexed by the service's number; null for a removed service. */
  readonly services: readonly (PageService | null)[];
  readonly networks: readonly PageNetwork[];
  readonly cells: CellColumns;
  /** The problems that need an operator's attention. `troubles` is their wire name. */
  readonly troubles: readonly ProblemRow[];
  /** Conditions that are worth showing but are often intentional. */
  readonly notices: readonly ProblemRow[];
  readonly load: readonly LoadRow[];
}

/** The response of `GET /natswarm/past`. It has its own numbers of nodes, services and cells. A time of 0 is unknown. */
export type PastState = Pick<
  Whole,
  'at' | 'nodes' | 'services' | 'networks' | 'cells' | 'troubles'
>;

/**
 * The changes since the previous line. A row replaces the one with its number; a number without a row was removed, and may be reused. Sent
 * at least every 3 s, if necessary without changes, and at most four times a second.
 */
export interface Changes {
  readonly kind: 'changes';
  readonly index: number;
  readonly at: number;
  readonly swarm?: SwarmRow;
  readonly nodes?: readonly (readonly [node: number, row?: PageNode])[];
  readonly services?: readonly (readonly [service: number, row?: PageService])[];
  /** The complete list, if any network has changed. */
  readonly networks?: readonly PageNetwork[];
  readonly cells?: readonly (CellRow | readonly [cell: number])[];
  /** The complete lists, if a problem or notice has changed. */
  readonly troubles?: readonly ProblemRow[];
  readonly notices?: readonly ProblemRow[];
  readonly load?: readonly LoadRow[];
}

export interface SwarmRow {
  readonly id: string;
  /** From the swarm's label `natswarm.name`. */
  readonly name?: string;
  /** Name of the responding node. */
  readonly hostname: string;
  readonly version: string;
  /** The leader's node number. Absent while the swarm has no leader, in which case the state cannot change. */
  readonly leader?: number;
  /** Present if the swarm encrypts the traffic of all overlay networks. */
  readonly encrypted?: true;
}

export interface PageNode {
  readonly id: string;
  readonly name: string;
  readonly state: 'ready' | 'down' | 'unknown' | 'disconnected';
  /** When it went down, if known. */
  readonly since?: number;
  readonly addr: string;
  readonly cpus: number;
  readonly memory: number;
  /** Absent for workers. */
  readonly manager?: 'reachable' | 'unreachable' | 'unknown';
  /** Absent for active nodes. */
  readonly availability?: 'pause' | 'drain';
  /** Its label `natswarm.zone`: nodes of a zone are neighbours on the map. */
  readonly zone?: string;
  /** How many of its tasks are meant to stop and have not stopped yet. They have no cells. Absent for none. */
  readonly stopping?: number;
}

export interface PageService {
  readonly id: string;
  /** With the stack's name, as in Docker: `shop_web`. */
  readonly name: string;
  readonly stack?: string;
  readonly mode: 'replicated' | 'global' | 'replicated-job' | 'global-job';
  /** Desired tasks; for a job, the completions that its last run needs. */
  readonly wanted: number;
  /** For jobs: completed tasks of the last run. */
  readonly done?: number;
  /** Without its digest: `nginx:1.27`. */
  readonly image: string;
  /** When its spec last changed or an update began, or when it was created. */
  readonly changedAt: number;
  readonly update?: UpdateRow;
  /** The IDs of its networks. */
  readonly networks?: readonly string[];
  /** As `docker service ls` has them: `*:8080->80/tcp`. */
  readonly ports?: string;
  /** The resources that each task reserves. */
  readonly reservedCpus?: number;
  readonly reservedMemory?: number;
  /** For jobs: when the last run began, and when the next one is due. */
  readonly lastRunAt?: number;
  readonly nextRunAt?: number;
  /**
   * Present for a job template, whose row also stands for its dispatched jobs. `wanted`
   * counts the tasks of its running jobs, and `done` the jobs that have succeeded.
   */
  readonly jobs?: JobCounts;
  /** The template was removed, but some of its jobs remain. The row has the ID and settings of the newest one. */
  readonly isRemoved?: true;
}

/** A job counts as running from when it leaves the queue. Finished jobs count for as long as they are retained. */
export type JobCounts = Readonly<
  Record<'queued' | 'running' | 'succeeded' | 'failed' | 'cancelled', number>
>;

export interface UpdateRow {
  readonly state: UpdateState;
  readonly startedAt?: number;
  readonly completedAt?: number;
  /** The previous image, if it differs. */
  readonly from?: string;
}

export interface PageNetwork {
  readonly id: string;
  readonly name: string;
}

/** Columns of the same length, by the cell's number. An unused number has the service -1. */
export interface CellColumns {
  readonly service: readonly number[];
  /** As in Docker: 0 for a global service, and for the first task of a job. */
  readonly slot: readonly number[];
  /** -1 for none. */
  readonly node: readonly number[];
  readonly state: readonly CellState[];
  /** When it entered this state, in SECONDS since 1970. */
  readonly since: readonly number[];
}
export type CellRow = readonly [
  cell: number,
  service: number,
  slot: number,
  node: number,
  state: CellState,
  since: number,
];

/**
 * The prefix of a restart loop's `key`. A loop leaves the list whenever its task runs for a while, and then returns with the same `since`.
 * The prefix lets the dashboard keep it muted in between.
 */
export const loopKeyPrefix = 'loop/';

/** A problem. Lists begin with the most urgent one. */
export interface ProblemRow extends Pick<Problem, 'stack' | 'volume' | 'remedy'> {
  /** Identifies the problem until it changes, for "Mute". */
  readonly key: string;
  /** `service-short`, `node-down` … (`domain/monitoring/problems/problem.ts`) */
  readonly kind: string;
  /** Numbers of the affected objects. Neither is present for problems of the cluster or of this manager. */
  readonly services?: readonly number[];
  readonly nodes?: readonly number[];
  /** The affected objects: `search`, `6 nodes`. */
  readonly title: string;
  /** Completes the title to a sentence: `has 9 of 12 tasks`. */
  readonly what: string;
  /** Absent if unknown. */
  readonly since?: number;
  /** The reason, and what to do. */
  readonly why: string;
  /** `critical`, `warning` or `notice`, and the command to run next. */
  readonly severity: string;
  readonly next?: string;
}

/** A node's load. Each value is a fraction from 0 to 1. */
export type LoadRow = readonly [node: number, cpu: number, memory: number, disk: number];
