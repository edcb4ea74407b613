import type { Bus, Journal, LogGroup, StateLog } from '../../bus/ports.ts';
import type { Delivery } from '../../domain/alerts/delivery.ts';
import type { Envelope } from '../../domain/alerts/formats.ts';
import type { Destination } from '../../domain/alert-targets/target.ts';
import type { KnownState } from '../../domain/problems/problem.ts';
import type { SecretRequest } from '../../domain/assign/secret-request.ts';
import type { CommandContext, NetworkPlugin } from '../../domain/commands/command.ts';
import type { Room } from '../../domain/disk-room.ts';
import type { Cluster, LogForm, Network } from '../../domain/model/objects.ts';
import type { AcmeAccount, AcmeSettings, Registration } from '../../domain/model/proxy.ts';
import type { Labels } from '../../domain/model/spec.ts';
import type { ClusterVolume } from '../../domain/model/volume.ts';
import type { StepResult, VolumeStep } from '../../domain/orchestrate/volume-steps.ts';
import type { OrderResult, OrderSteps } from '../../domain/proxy/certificates.ts';
import type { SavedImage } from '../../domain/model/recovery.ts';
import type { RecoveryAccess } from '../../domain/recovery/repository.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Runtime } from '../../lib/runtime.ts';
import type { CaPorts } from './leader/reconcile/ca.ts';

/** Drivers of secrets that this manager can reach. */
export interface SecretDrivers {
  /** Rejects with a `Fault` if there is no such driver. */
  check(driver: string): Promise<void>;
  /** The content of a secret, base64, within Docker's bounds. Rejects with an error that does not contain it. */
  fetch(driver: string, request: SecretRequest, scope: AbortSignal): Promise<string>;
}

/** Docker plugins that make networks, as far as this manager has them. */
export interface NetworkDrivers {
  /** Resolves with undefined if there is no such plugin. Rejects with a `Fault`. */
  find(driver: string): Promise<NetworkPlugin | undefined>;
  /** Resolves with the options with which nodes create the network. */
  allocate(network: Network, scope: AbortSignal): Promise<Labels>;
  free(network: Network, scope: AbortSignal): Promise<void>;
}

/** What a step concerns. `node` is the plugin's ID of the node, '' for steps without one. */
export interface VolumeAsk {
  readonly volume: ClusterVolume;
  readonly secrets: Labels;
  readonly node: string;
}

/** Controllers of CSI plugins that this manager can reach. Each step may be repeated. */
export interface VolumeControllers {
  run(
    step: Exclude<VolumeStep['do'], 'leave'>,
    ask: VolumeAsk,
    scope: AbortSignal,
  ): Promise<StepResult>;
}

/**
 * Connects to the port that every daemon opens, outside of the bus. `host`: the machine refuses, so it runs without its daemon.
 * Resolves within a second, and never rejects.
 */
export type ProbeHost = (addr: string) => Promise<'daemon' | 'host' | 'nothing'>;

export interface ManagerOptions extends Runtime {
  readonly nodeId: string;
  readonly generation: number;
  readonly form: LogForm['form'];
  /** This manager begins the generation: it gives the log up when no record can be written to it. */
  readonly isFounder?: boolean;
  readonly bus: Bus;
  readonly stateLog: StateLog;
  readonly journal: Journal;
  readonly newJoinToken: CommandContext['newJoinToken'];
  readonly newUnlockKey: CommandContext['newUnlockKey'];
  /** Since when this node has supported no leader's lease, on the clock. Default: since the manager's start. */
  readonly noGrantSince?: number;
  /** Without it no host answers. */
  readonly probeHost?: ProbeHost;
  /** Without it the CA stays as it is. */
  readonly ca?: CaPorts;
  /** Signs a bus client's request, and resolves with the certificate. Rejects with a `Fault`. Without it tasks get no credentials. */
  readonly signClient?: (cluster: Cluster, name: string, request: string) => Promise<string>;
  /** Loaded when the HTTPS proxy is enabled. */
  readonly siteCertificates?: () => Promise<SiteCertificates>;
  /** Loaded when recovery is enabled. */
  readonly recoveryStore?: () => Promise<RecoveryStore>;
  readonly sendAlert?: (to: Destination, message: Envelope) => Promise<Delivery>;
  /** What only this manager knows of its state directory and its certificate. */
  readonly ownFigures?: () => Promise<Pick<KnownState, 'disk' | 'certificates' | 'writeError'>>;
  /** Without it secrets have no drivers. */
  readonly secretDrivers?: SecretDrivers;
  /** Without it there are no networks of Docker plugins. */
  readonly networkDrivers?: NetworkDrivers;
  /** Without it no volumes of the cluster are created. */
  readonly volumeControllers?: VolumeControllers;
  /** Without it the log's servers stay as they are. */
  readonly group?: LogGroup;
  /** Records between two checkpoints of the journal, where not `limits.checkpointEveryRecords`. */
  readonly checkpointEvery?: number;
  /** The space on this manager's disk; absent: enough for everything. */
  readonly diskRoom?: () => Room;
  /** Why this manager's nats-server has stopped writing, if it has. */
  readonly writeError?: () => KnownState['writeError'];
  /** Where the leader's actors are reached. */
  readonly registry: Registry;
  readonly emit: (event: ManagerEvent) => void;
}

/** Events about which a manager notifies its node. */
export type ManagerEvent =
  /** A rule was broken, or the log holds what this natswarm does not support: the manager has stopped working. */
  | { readonly type: 'crashed'; readonly error: unknown }
  /** State and log contradict each other, and that has lasted. Until someone decides, the manager answers nothing. Sent once. */
  | { readonly type: 'contradicted'; readonly why: string }
  /** Up to which record each manager has its journal on its disk. Sent with every heartbeat. */
  | { readonly type: 'kept'; readonly kept: Readonly<Record<string, number>> }
  /** The log has the generation's first record. Sent repeatedly. */
  | { readonly type: 'begun' }
  /** The generation has ended, and `view` shows the next one: nothing is written any longer. Sent once. */
  | { readonly type: 'closed' }
  /** The log's servers are lost, and no other manager has counted yet: this one must continue alone. Sent once. */
  | { readonly type: 'stranded' };

/** Certificates for the sites of the HTTPS proxy. Failures are results. */
export interface SiteCertificates {
  newAccount(): AcmeAccount;
  /** Never rejects. */
  register(acme: AcmeSettings & AcmeAccount): Promise<Registration>;
  order(host: string, acme: AcmeSettings & AcmeAccount, steps: OrderSteps): Promise<OrderResult>;
  /** Validates a user's own chain and key. */
  read(host: string, pem: string, now: number): OrderResult;
}

/** The repositories of the state and the images, as this manager reaches them. Errors contain no credentials. */
export interface RecoveryStore {
  /** The tags of the complete snapshots of images. Creates their repository. */
  savedImageTags(access: RecoveryAccess, scope: AbortSignal): Promise<ReadonlySet<string>>;
  /** Stores the state, reads it back, and applies the retention. `neededTags` are those of the snapshots that remain. */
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
  /** Reads each image to its end. */
  readImages(
    access: RecoveryAccess,
    images: readonly SavedImage[],
    scope: AbortSignal,
  ): Promise<void>;
}

export interface ReadOptions {
  /** Waits through an election, but fails at once in a longer outage. For requests that the engine can answer without the swarm. */
  readonly failFast?: boolean;
}
