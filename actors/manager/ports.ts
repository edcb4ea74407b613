import type { Bus, Journal, LogGroup, StateLog } from '../../bus/ports.ts';
import type { Delivery } from '../../domain/monitoring/alerts/delivery.ts';
import type { Envelope } from '../../domain/monitoring/alerts/formats.ts';
import type { Destination } from '../../domain/monitoring/alert-targets/target.ts';
import type { KnownState } from '../../domain/monitoring/problems/problem.ts';
import type { SecretRequest } from '../../domain/orchestration/sessions/secret-request.ts';
import type { CommandContext, NetworkPlugin } from '../../domain/interface/commands/command.ts';
import type { FreeSpaceLevel } from '../../domain/common/disk-space.ts';
import type { Cluster, LogForm, Network } from '../../domain/model/objects.ts';
import type { AcmeAccount, AcmeSettings, Registration } from '../../domain/model/proxy.ts';
import type { Labels } from '../../domain/model/spec.ts';
import type { ClusterVolume } from '../../domain/model/volume.ts';
import type { StepResult, VolumeStep } from '../../domain/orchestration/planners/volume-steps.ts';
import type { OrderResult, OrderSteps } from '../../domain/proxy/certificates.ts';
import type { SavedImage } from '../../domain/model/recovery.ts';
import type { RecoveryAccess } from '../../domain/volumes/recovery/repository.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Runtime } from '../../lib/runtime.ts';
import type { CaPorts } from './leader/reconcile/ca.ts';

/** Drivers of secrets that this manager can reach. */
export interface SecretDrivers {
  /** Rejects with a `Fault` if there is no such driver. */
  check(driver: string): Promise<void>;
  /** Returns a secret's base64-encoded content, within Docker's size limits. Errors never contain the content. */
  fetch(driver: string, request: SecretRequest, scope: AbortSignal): Promise<string>;
}

/** The Docker network plugins that this manager has. */
export interface NetworkDrivers {
  /** Looks up a plugin. Resolves with undefined if there is none. Rejects with a `Fault`. */
  find(driver: string): Promise<NetworkPlugin | undefined>;
  /** Has the plugin allocate a network, and resolves with the options with which nodes create it. */
  allocate(network: Network, scope: AbortSignal): Promise<Labels>;
  free(network: Network, scope: AbortSignal): Promise<void>;
}

/** The arguments of a CSI controller call. `node` is the plugin's ID of the node, or '' for steps without one. */
export interface VolumeRequest {
  readonly volume: ClusterVolume;
  readonly secrets: Labels;
  readonly node: string;
}

/** Controllers of CSI plugins that this manager can reach. Each step may be repeated. */
export interface VolumeControllers {
  run(
    step: Exclude<VolumeStep['do'], 'leave'>,
    request: VolumeRequest,
    scope: AbortSignal,
  ): Promise<StepResult>;
}

/**
 * Connects to the port that every daemon opens, outside of the bus. The result tells what has responded: the `daemon`, only the `host`
 * (it refuses the connection, so it runs without its daemon), or `nothing`. Resolves within a second, and never rejects.
 */
export type ProbeHost = (addr: string) => Promise<'daemon' | 'host' | 'nothing'>;

/** Everything that a manager needs from its node, for one generation of the state log. */
export interface ManagerOptions extends Runtime {
  readonly nodeId: string;
  /** The number of the state log's stream. A new generation begins when the topology changes, or after `--force-new-cluster`. */
  readonly generation: number;
  /** The log's topology: `alone` (one manager) or `several` (clustered). */
  readonly form: LogForm['form'];
  /** Whether this manager begins the generation. If so, it abandons the log when no record can be written to it. */
  readonly isFounder?: boolean;
  readonly bus: Bus;
  readonly stateLog: StateLog;
  readonly journal: Journal;
  readonly newJoinToken: CommandContext['newJoinToken'];
  readonly newUnlockKey: CommandContext['newUnlockKey'];
  /** Since when this node has supported no leader's lease, on the clock. Default: since the manager's start. */
  readonly noGrantSince?: number;
  /** Checks whether a node's host is reachable. If absent, no host counts as reachable. */
  readonly probeHost?: ProbeHost;
  /** The tools for CA rotation. If absent, the CA stays as it is. */
  readonly ca?: CaPorts;
  /** Signs a bus client's request, and resolves with the certificate. Rejects with a `Fault`. Without it tasks get no credentials. */
  readonly signClient?: (cluster: Cluster, name: string, request: string) => Promise<string>;
  /** Loads the certificate issuer when the HTTPS proxy is enabled. */
  readonly siteCertificates?: () => Promise<SiteCertificates>;
  /** Loads the backup store when disaster recovery is enabled. */
  readonly recoveryStore?: () => Promise<RecoveryStore>;
  readonly sendAlert?: (to: Destination, message: Envelope) => Promise<Delivery>;
  /** Returns what only this manager knows about its state directory and its certificate. */
  readonly ownMetrics?: () => Promise<Pick<KnownState, 'disk' | 'certificates' | 'writeError'>>;
  /** The secret driver plugins. If absent, secrets cannot use drivers. */
  readonly secretDrivers?: SecretDrivers;
  /** The Docker network plugins. If absent, networks cannot use them. */
  readonly networkDrivers?: NetworkDrivers;
  /** The CSI controller plugins. If absent, no cluster volumes are created. */
  readonly volumeControllers?: VolumeControllers;
  /** Controls the nats-servers that hold the state log. If absent, they stay as they are. */
  readonly group?: LogGroup;
  /** The number of records between two checkpoints of the journal. Defaults to `limits.checkpointEveryRecords`. */
  readonly checkpointEvery?: number;
  /** Returns the level of free space on this manager's disk. If absent, there is always enough. */
  readonly freeSpaceLevel?: () => FreeSpaceLevel;
  /** Returns why this manager's nats-server has stopped writing, if it has. */
  readonly writeError?: () => KnownState['writeError'];
  /** Where the leader's actors are reached. */
  readonly registry: Registry;
  readonly emit: (event: ManagerEvent) => void;
}

/** Events about which a manager notifies its node. */
export type ManagerEvent =
  /** The manager has stopped working, because an invariant was violated or the log holds data that this version does not support. */
  | { readonly type: 'crashed'; readonly error: unknown }
  /** The state has diverged from the log for some time. The manager serves nothing until an operator decides. Sent once. */
  | { readonly type: 'contradicted'; readonly why: string }
  /** Up to which record each manager has its journal on its disk. Sent with every heartbeat. */
  | { readonly type: 'kept'; readonly kept: Readonly<Record<string, number>> }
  /** The log has the generation's first record. Sent repeatedly. */
  | { readonly type: 'begun' }
  /** The generation has ended, and `view` shows the next one: nothing is written any longer. Sent once. */
  | { readonly type: 'closed' }
  /** The log's servers are lost, and no other manager has become a voter yet, so this manager must continue alone. Sent once. */
  | { readonly type: 'stranded' };

/** Obtains certificates for the HTTPS proxy's sites. Failures are returned as results, not thrown. */
export interface SiteCertificates {
  newAccount(): AcmeAccount;
  /** Registers the account with the ACME server. Never rejects. */
  register(acme: AcmeSettings & AcmeAccount): Promise<Registration>;
  order(host: string, acme: AcmeSettings & AcmeAccount, steps: OrderSteps): Promise<OrderResult>;
  /** Validates a user's own chain and key. */
  read(host: string, pem: string, now: number): OrderResult;
}

/** The repositories of the state and the images, as this manager reaches them. Errors contain no credentials. */
export interface RecoveryStore {
  /** Returns the tags of the complete image snapshots. Creates their repository if necessary. */
  savedImageTags(access: RecoveryAccess, scope: AbortSignal): Promise<ReadonlySet<string>>;
  /** Stores the state, reads it back, and applies the retention. `neededTags` are the image tags that the remaining snapshots need. */
  saveState(
    access: RecoveryAccess,
    state: {
      readonly content: Uint8Array;
      /** When it was read, ms. */
      readonly at: number;
      readonly imageKeys: readonly string[];
      readonly keep: readonly string[];
      readonly mayCreate: boolean;
    },
    scope: AbortSignal,
  ): Promise<{ readonly warning: string | undefined; readonly neededTags: ReadonlySet<string> }>;
  /** Removes the images that no snapshot of the state needs. Resolves with a warning if the repository refuses that. */
  expireImages(
    access: RecoveryAccess,
    neededTags: ReadonlySet<string>,
    scope: AbortSignal,
  ): Promise<string | undefined>;
  /** Tests the saved images by reading each to its end. */
  readImages(
    access: RecoveryAccess,
    images: readonly SavedImage[],
    scope: AbortSignal,
  ): Promise<void>;
}

export interface ReadOptions {
  /** Waits through an election, but fails at once in a longer outage. Meant for requests that the engine can serve without the swarm. */
  readonly failFast?: boolean;
}
