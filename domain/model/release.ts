import type { DependencyKind } from './dependency.ts';
import type { Network, Stored } from './objects.ts';
import type { ServiceSpec } from './spec.ts';

/**
 * The states of a release. `recorded`: a snapshot of what ran before the stack's history began, or of changes by other commands (drift).
 * `cancelled`: the stack was removed, or the swarm was restored, while the release ran.
 */
export const outcomes = [
  'running',
  'rolling-back',
  'succeeded',
  'recorded',
  'failed',
  'rolled-back',
  'replaced',
  'cancelled',
] as const;
export type Outcome = (typeof outcomes)[number];

/** What a stack consists of. It has the IDs of secrets and configs, but not their contents. */
export interface StackContent {
  readonly services: readonly { readonly id: string; readonly spec: ServiceSpec }[];
  readonly files: readonly FileVersion[];
  readonly networks: readonly Pick<Network, 'id' | 'spec'>[];
}

export interface FileVersion {
  readonly kind: DependencyKind;
  readonly name: string;
  readonly id: string;
  /** The digest of a config's content, by which it is recognised under another ID. */
  readonly digest?: number;
}

/**
 * One deploy or rollback of a stack. The stack is the set of its releases. In the comments below, "it" is the release.
 * A release first has the nodes fetch its images (`request`, `fetch`), is then applied to the stack (`work`), and ends with an `outcome`.
 */
export interface Release extends Stored {
  readonly stack: string;
  readonly number: number;
  /** It repeats the release with the same number, changing at most replica counts, and is not part of the history. */
  readonly isRepeat?: true;
  /** It has not changed the stack: it is still fetching its images, or has ended during that. It cannot be the target of a rollback. */
  readonly isUnapplied?: true;
  /** The command to carry out once the images are fetched. */
  readonly request?: ReleaseRequest;
  /** Present while nodes fetch its images, or those of its rollback. */
  readonly fetch?: ReleaseFetch;
  /** The nodes that fetch each changed image. Until the release ends, its updates prefer them. */
  readonly likelyNodes?: readonly ServiceNodes[];
  /** The services whose images come from a registry that it starts. */
  readonly ownRegistries?: readonly OwnRegistry[];
  /** Warnings about images that too few nodes could fetch, at most one for each service. */
  readonly warnings?: readonly string[];
  /** Set if this release is a rollback: the number of the release whose content it restores. */
  readonly restores?: number;
  /** The number of the release that becomes current again if this release is rolled back. */
  readonly returnsTo?: number;
  /** `author`, `commit` and `key` are stated by the client, and are not verified. */
  readonly author?: string;
  readonly commit?: string;
  readonly key?: string;
  /** What the stack's last full deploy came from. Each release passes it on, so that it outlives the retained history. */
  readonly origin?: ReleaseOrigin;
  /** It changes at most the images of marked services, or restarts them (`domain/interface/commands/ship.ts`). */
  readonly isShip?: true;
  /** The submitter's identity, as the manager has verified it. */
  readonly sender?: string;
  readonly content: StackContent;
  readonly outcome: Outcome;
  readonly failure?: ReleaseFailure;
  /** What the rollback after a failure has done, and what it could not do. */
  readonly undone?: { readonly steps: readonly string[]; readonly errors: readonly string[] };
  /** The service that entered a restart loop after the release had succeeded, and when. */
  readonly loop?: { readonly service: string; readonly at: number };
  /**
   * A service that has crashed soon after the release succeeded, and has not recovered yet. It is recorded here, because scaling the
   * service to 0 would remove the tasks that show the crash.
   */
  readonly suspect?: string;
  /** On the current release: the last changes by other commands that ran well, the oldest first. */
  readonly drifts?: readonly StackContent[];
  /** When its submitter last confirmed that it is still waiting for the outcome. */
  readonly attendedAt?: number;
  /** The state of the running release. It is present until the release has ended, and serves as the stack's lock. */
  readonly work?: ReleaseWork;
  /** When its present phase times out. All times are in ms. */
  readonly deadline?: number;
  /** Since when old tasks finish their requests. That time is added to the deadline. */
  readonly drainingSince?: number;
  /** `runningSince`: since when all services run. `failingSince`: since when a service has been failing. */
  readonly runningSince?: number;
  readonly failingSince?: number;
  readonly endedAt?: number;
  /** On the newest release or repeat: the waiting deploys. Each expires when its client has not polled for a while. */
  readonly queue?: readonly {
    readonly key: string;
    readonly until: number;
    /** The number of a release that has gone ahead of this deploy, which is then refused. */
    readonly overtakenBy?: number;
    readonly isShip?: true;
  }[];
  /** On the newest release: since when the stack has no services. */
  readonly removedAt?: number;
}

export interface ReleaseOrigin {
  /** The `name` that its Compose file declared. */
  readonly project?: string;
  readonly commit?: string;
}

export interface ReleaseRequest {
  readonly command: `release.${'submit' | 'rollback'}` | `stack.${'ship' | 'rollback' | 'restart'}`;
  /** The command's body, which has the values of secrets. */
  readonly json: string;
  readonly baseline?: Baseline;
}

/** Snapshot of the stack when a release was submitted, from which later changes are recognised. */
export interface Baseline {
  readonly services: StackContent['services'];
  /** The secrets and configs that the release does not change. */
  readonly keptFiles: readonly FileVersion[];
  /** The specs that the swarm may restore by itself. Without a spec, it may remove the service. */
  readonly fallbacks: readonly { readonly name: string; readonly spec?: ServiceSpec }[];
}

/** A service whose image comes from a registry that the same release starts. */
export interface OwnRegistry {
  readonly serviceId: string;
  /** The ID of the registry's service. */
  readonly registryId: string;
  /** The hostname of the registry's route, if the proxy orders its certificate. */
  readonly domain?: string;
}

/** The phase in which a release waits for the nodes to fetch its images. */
export interface ReleaseFetch {
  /** When the release continues without the images. */
  readonly until: number;
  /** None of the release's services existed when it began. */
  readonly isFirst?: true;
  readonly progress: readonly {
    readonly name: string;
    readonly state: 'done' | 'waiting' | 'failed';
    readonly text: string;
  }[];
}

export interface ServiceNodes {
  readonly serviceId: string;
  readonly nodeIds: readonly string[];
  /** The number of these nodes that suffices for its tasks. */
  readonly needed: number;
}

/** One node's progress in fetching one image. `unknown`: the node could not find out, for example because its engine is down. */
export interface FetchReport {
  readonly state: 'fetching' | 'here' | 'failed' | 'unknown';
  /** How many bytes were received from the registry. */
  readonly bytes?: number;
  /** How much of the image was received from other nodes. */
  readonly percent?: number;
  readonly error?: string;
}

export interface ReleaseFailure {
  /** What went wrong, as the rest of a sentence whose subject is the services. */
  readonly what: string;
  readonly services: readonly {
    readonly name: string;
    readonly text: string;
    /** A task waited for a node with its volume, so the text may advise to give that data up. */
    readonly awaitsVolume?: true;
    /** For an excused service (see `isExcused`): how many replicas were healthy at the end. Earlier versions do not record that. */
    readonly well?: number;
  }[];
  /**
   * All these services are "excused": the release has not changed them, and they already lacked replicas (`domain/releases/excuses.ts`).
   * So the release has kept its changes.
   */
  readonly isExcused?: true;
  /** An earlier failed release may have broken an excused service, so this release is not good either. */
  readonly isUnproven?: true;
}

/** The services that a release does not change, with their healthy (`well`) and desired (`wanted`) replicas when it was applied. */
export interface UnchangedServices {
  readonly countedAt: number;
  readonly services: readonly {
    readonly name: string;
    readonly well: number;
    readonly wanted: number;
  }[];
}

/** What the leader needs to finish or roll back a running release. */
export interface ReleaseWork {
  /** No client waits for its outcome. */
  readonly isDetached: boolean;
  /** IDs of stopped services that are removed once its changes are certain to stay. */
  readonly pruned: readonly string[];
  /** The release's time limit, ms. This and `unchanged` are absent if a leader before 0.6 has begun the release. */
  readonly timeoutMs?: number;
  readonly unchanged?: UnchangedServices;
  /** Snapshot of the stack before the release. It is present only if a failure is to be rolled back. */
  readonly before?: StackContent;
  /** The names of the services to which a ship has given new images. Its rollback restores only those images. */
  readonly shipped?: readonly string[];
  /** The services that were already not running before the release. The rollback does not wait for them. */
  readonly broken?: readonly string[];
  /** The secrets, configs and networks that the release has created. The rollback removes them. */
  readonly created: readonly { readonly kind: DependencyKind | 'network'; readonly id: string }[];
}
