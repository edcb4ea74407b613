/**
 * The JSON protocol of the dashboard. The page requests paths below `/api/` with the header `Authorization: Bearer TOKEN`; errors have
 * the body `{ "message": "…" }`.
 *
 * | request | response |
 * |---|---|
 * | `GET /api/watch` | lines of JSON, each a `Line`: an `Access`, then a `Whole`, then `Changes`; a `Status` if the daemon has no state |
 * | `GET /api/services/ID` | `ServiceDetails` |
 * | `GET /api/nodes/ID` | `NodeDetails` |
 * | `GET /api/networks/ID` | `NetworkDetails` |
 * | `GET /api/files` | `FileRow[]`: secrets and configs, by name only |
 * | `GET /api/services/ID/logs?tail=N&follow=1`, `GET /api/tasks/ID/logs?…` | lines of JSON, each a `PageLogLine` |
 * | `GET /api/tasks/ID` | `PageTask` |
 * | `GET /api/tasks/ID/why` | `Why` |
 * | `GET /api/events?since=MS&only=service,node,task.failed` | `PastEvents`: the newest 5,000 since then, cached |
 * | `GET /api/usage?service=NAME&node=ID&sums=1` | `UsageOverview`; each parameter is optional |
 * | `GET /api/past?at=MS` | `PastState` |
 * | `POST /api/preview` with an `Action` | `Preview` |
 * | `POST /api/actions` with an `Action` | `{}`; refused without `--write`, and with 409 if `version` is outdated |
 *
 * Times are ms since 1970, by the manager's clock. Sizes are bytes. Optional fields are absent if they are empty.
 */

import type { EventData } from '../../domain/interface/events/schemas.ts';
import type { Outcome } from '../../api/watch/responses.ts';
import type { Changes, Whole } from '../../api/watch/rows.ts';

export type * from '../../api/watch/responses.ts';
export * from '../../api/watch/rows.ts';

/** A line of `GET /api/watch`. */
export type Line = Access | Whole | Changes | Status | Age;

/** The options of this dashboard. It is always the first line. */
export interface Access {
  readonly kind: 'access';
  /** With `--write`, actions are carried out. */
  readonly mayWrite: boolean;
  /** False with `--no-logs`: logs and error texts are left out. */
  readonly hasLogs: boolean;
}

/** The age of the lines that a page has just received from the server's cache. It follows those lines. */
export interface Age {
  readonly kind: 'age';
  /** How long ago the daemon sent the last of them, ms. */
  readonly ms: number;
}

/** There is no state, or it is outdated. The stream continues with a `Whole` when the state is available again. */
export interface Status {
  readonly kind: 'status';
  readonly at: number;
  /** `away`: the daemon does not respond. `leaderless`: the state is unavailable without a leader. `outside`: in no swarm. */
  readonly state: 'away' | 'leaderless' | 'locked' | 'worker' | 'outside';
  /** The daemon's own text. */
  readonly message: string;
}

export interface ServiceDetails {
  readonly id: string;
  readonly name: string;
  /** For `Action.version`. */
  readonly version: number;
  readonly createdAt: number;
  /** With its digest, if it is pinned. */
  readonly image: string;
  /** Why the service's actual state differs from its spec. */
  readonly reasons: readonly string[];
  /** The current tasks and the retained task history, sorted by slot. The newest task of each slot comes first. */
  readonly tasks: readonly PageTask[];
  /** There are more tasks than these. */
  readonly hasMoreTasks?: true;
  readonly updateMessage?: string;
  /** The names of its environment variables, secrets and configs, without their values. */
  readonly env: readonly string[];
  readonly secrets: readonly string[];
  readonly configs: readonly string[];
  /** The IDs of its networks. */
  readonly networks: readonly string[];
  /** Paths in the container. */
  readonly mounts: readonly string[];
  readonly constraints: readonly string[];
  readonly limits: { readonly cpus?: number; readonly memory?: number };
  readonly reserved: { readonly cpus?: number; readonly memory?: number };
  readonly updates: {
    /** 0: all at once. */
    readonly parallelism: number;
    readonly delayMs: number;
    readonly onFailure: string;
    readonly order: string;
  };
  readonly labels: readonly LabelRow[];
  /** Absent if there is no previous spec. */
  readonly rollback?: Rollback;
}

/** What a rollback would change. */
export interface Rollback {
  /** The image, with its digest, and the replica count that it restores. */
  readonly image?: string;
  readonly replicas?: number;
  /** Names of the other fields. */
  readonly fields: readonly string[];
}

export interface PageTask {
  readonly id: string;
  readonly service: string;
  /** As in Docker: `shop_web.3`. */
  readonly name: string;
  readonly slot: number;
  /** The node's ID; absent if the task has no node. */
  readonly node?: string;
  readonly image: string;
  /** As in Docker: `running`, `failed`. */
  readonly state: string;
  readonly desired: string;
  readonly since: number;
  readonly createdAt: number;
  readonly exitCode?: number;
  readonly error?: string;
}

/** Only labels below `com.docker.stack.` and `natswarm.` have a value here. */
export interface LabelRow {
  readonly name: string;
  readonly value?: string;
}

export interface NodeDetails {
  readonly id: string;
  readonly name: string;
  readonly version: number;
  readonly message: string;
  readonly reasons: readonly string[];
  readonly tasks: readonly PageTask[];
  readonly hasMoreTasks?: true;
  readonly os: string;
  readonly architecture: string;
  readonly engine: string;
  readonly labels: readonly LabelRow[];
  /** Failing parts of natswarm on this node; absent if it does not respond. */
  readonly failing?: readonly { readonly address: string; readonly error: string }[];
}

export interface NetworkDetails {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly subnets: readonly string[];
  readonly isEncrypted: boolean;
  readonly isInternal: boolean;
}

/** A secret or config, without its content. */
export interface FileRow {
  readonly kind: 'secret' | 'config';
  readonly id: string;
  readonly name: string;
  readonly changedAt: number;
  /** IDs of the services that use it. */
  readonly services: readonly string[];
}

/** A log line, without control characters. */
export interface PageLogLine {
  readonly at?: number;
  /** `shop_web.3` */
  readonly task: string;
  readonly isError?: true;
  readonly text: string;
  /** The line is longer than `text`. */
  readonly isCut?: true;
}

export interface PastEvents {
  /** The oldest first. */
  readonly events: readonly PastEvent[];
  /** Some events since `since` are no longer known. */
  readonly hasGap?: true;
}

export interface PastEvent
  extends Pick<EventData, 'exitCode' | 'error' | 'node' | 'slot' | 'previousState' | 'by' | 'via'> {
  readonly at: number;
  readonly kind:
    | 'service'
    | 'node'
    | 'task'
    | 'network'
    | 'secret'
    | 'config'
    | 'client'
    | 'cluster';
  /** `created`, `updated`, `removed`, or the new state of a task or node. */
  readonly action: string;
  /** The object's ID and name; for a task those of its service. */
  readonly id: string;
  readonly name: string;
  readonly task?: string;
  /** For services and nodes: what has changed, in the wording of `natswarm audit`. */
  readonly words?: string;
  /** For services and tasks. */
  readonly image?: string;
  readonly previousImage?: string;
  readonly replicas?: number;
  readonly previousReplicas?: number;
}

export type Action = ServiceAction | NodeAction | StackAction | { readonly do: 'rebalance' };
interface ServiceAction {
  readonly do: 'scale' | 'image' | 'rollback' | 'restart';
  /** ID. */
  readonly service: string;
  /** `Preview.version`; required to carry out the action. */
  readonly version?: number;
  /** For `scale`. */
  readonly replicas?: number;
  readonly image?: string;
}
interface NodeAction {
  readonly do: 'drain' | 'pause' | 'activate';
  /** ID. */
  readonly node: string;
  readonly version?: number;
}
export interface StackAction {
  readonly do: 'release-rollback';
  readonly stack: string;
  readonly version?: number;
}

/** The effect of an action. */
export interface Preview extends Outcome {
  /** For `Action.version`. */
  readonly version: number;
  /** The equivalent command. */
  readonly command: string;
}
