import type { StartCheckResponse, StartCheckRequest } from '../../../bus/bodies.ts';
import type {
  Bus,
  Checkpoint,
  Journal,
  LimitedUser,
  LogGroup,
  StateLog,
} from '../../../bus/ports.ts';
import type { ManagerAddress } from '../../../domain/managers/ca/membership.ts';
import type { DiskSpace } from '../../../domain/common/disk-space.ts';
import type { RoutePeer } from '../../../domain/managers/membership/form.ts';
import type { ManagerReport } from '../../../domain/model/objects.ts';
import type { Registry } from '../../../supervisors/registry.ts';
import type { Report } from '../../../lib/report.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { Manager } from '../../manager/manager.ts';
import type { ManagerOptions } from '../../manager/ports.ts';
import type { NodeIdentity } from '../identity.ts';
import type {
  CertificateIssuer,
  CertificateTools,
} from '../membership/certificate/certificate-issuer.ts';
import type { KeyLock, LogOffer } from './log-membership.ts';
import type { SeenDisksFile, StartDisk } from './start-check/starts.ts';

/**
 * A manager's files. Each generation (one JetStream stream) of the state log has a "journal", the manager's own copy of the state, and
 * a "store", nats-server's copy of the log. What is written is durable when the method returns, or its promise resolves.
 */
export interface ManagerFiles {
  readonly starts: StartDisk;
  readonly seen: SeenDisksFile;
  /** Returns the managers that came with the node's certificate. */
  managers(): readonly ManagerAddress[];
  /** Returns the managers whose servers may be in the log's group, including this one. */
  peers(): readonly RoutePeer[];
  writePeers(peers: readonly RoutePeer[]): void;
  /** Trusts a key digest (`pin`) for another manager's server until the state lists its keys. Returns whether it was refused before. */
  acceptKey(nodeId: string, pin: string): boolean;
  /** Returns the trusted root certificates, PEM. */
  roots(): string;
  /** Returns the digest of the current certificate's key. */
  pin(): string;
  /** Reports whether a certificate renewal is in progress. */
  isRenewing(): boolean;
  /** Encrypts the stored keys with the lock's unlock key, or stores them unencrypted if it has none. Returns whether anything changed. */
  applyLock(lock: KeyLock): boolean;
  /** Stores the seed that signs the bus' user JWTs. Creates the manager's own keys if there are none. */
  takeBusIssuer(seed: string): void;
  journal(generation: number): Journal;
  /** Begins a new generation from this checkpoint (a state snapshot). First removes the journal and store of a crashed earlier attempt. */
  beginGeneration(generation: number, checkpoint: Checkpoint): Promise<void>;
  /** Begins the journal of a generation with this state; its store stays. */
  beginJournal(generation: number, checkpoint: Checkpoint): Promise<void>;
  /** Removes the files of all other generations. */
  keepOnly(generation: number): void;
  /** Removes the server's copy of a generation's log: the others see the next server as a new one. */
  forgetStore(generation: number): void;
  /** Archives a generation's journal, and its store if `isWhole`. Returns the archive's location. Throws if there are too many archives. */
  archive(generation: number, isWhole: boolean): string;
}

/** A client for other managers' join listeners. Promises reject with the other's `Fault`, or with `Unavailable` without a response. */
export interface ManagerClient {
  offer(addr: string, scope: AbortSignal): Promise<LogOffer>;
  enroll(addr: string, announcement: ManagerReport, scope: AbortSignal): Promise<void>;
  checkpoint(addr: string, generation: number, scope: AbortSignal): Promise<Checkpoint>;
  announceStart(
    addr: string,
    announcement: StartCheckRequest,
    scope: AbortSignal,
  ): Promise<StartCheckResponse>;
}

/** This manager's nats-server process. */
export interface OwnServer {
  /** Resolves when it has ended by itself, with the reason. */
  readonly exited: Promise<string>;
  /** Resolves with the write error that made the server close its store. The process keeps running; only a restart reopens the store. */
  readonly storeLost: Promise<string>;
  /** Resolves when the other servers have removed it: its store is no longer of use. */
  readonly removed: Promise<void>;
  stop(graceMs?: number): Promise<void>;
}

/** A manager's connections to its own nats-server. */
export interface ManagerLinks {
  readonly bus: Bus;
  readonly log: StateLog;
  readonly group: LogGroup;
  /** Resolves when enough servers are available to create a log. Rejects when the scope ends. */
  ready(scope: AbortSignal): Promise<void>;
  /** Creates the log if it does not exist. `first` is its first sequence, and `copies` its initial number of replicas. */
  create(first?: number, copies?: number): Promise<unknown>;
  /** Limits the number of connections to the server for each worker and bus client that `limitedOf` identifies. */
  limit(limitedOf: (id: string) => LimitedUser | undefined): void;
  /** Closes a node's connections to the server; it is authenticated again when it returns. Returns their number. */
  cutOff(nodeId: string): Promise<number>;
  close(): Promise<void>;
}

/** Handles requests at the join listener. `certificate` is the caller's TLS certificate (DER). All methods fail with `Fault`s. */
export interface JoinHandler {
  /** Returns the root certificate whose digest is in the join tokens, PEM. The files also have the roots of a rotation. */
  root(): string;
  readonly certificates: Pick<CertificateIssuer, 'admit' | 'renew' | 'rejoin'>;
  /** Handles another manager's announcement that its server is about to start. Works without a running manager. */
  handleStart(
    certificate: Uint8Array,
    announcement: StartCheckRequest,
  ): Promise<StartCheckResponse>;
  offer(certificate: Uint8Array): LogOffer;
  enroll(certificate: Uint8Array, announcement: ManagerReport): Promise<void>;
  checkpoint(certificate: Uint8Array, generation: number): Checkpoint;
}

/** The methods of a running manager that are needed to serve nodes and clients. */
export type RunningManager = Pick<
  Manager,
  'generation' | 'view' | 'read' | 'isLeading' | 'leaderId' | 'command' | 'watch'
>;

/** Authenticates connections to this manager's server, and serves clients of the bus. */
export interface BusAccess {
  /** Starts serving for this manager. Returns the function that stops it. */
  serve(manager: RunningManager): () => void;
  close(): Promise<void>;
}

/** Everything that a manager needs from its host. */
export interface ManagerPorts extends Omit<Runtime, 'report'> {
  readonly files: ManagerFiles;
  readonly client: ManagerClient;
  /** Renews an expired certificate with the manager's own keys. Called before anything runs that others identify by that certificate. */
  renewExpiredCertificate(identity: NodeIdentity, report: Report): Promise<void>;
  /**
   * Starts nats-server. Rejects if it cannot start.
   * @param onReload called when the server may close connections of nodes on purpose
   */
  startServer(
    identity: NodeIdentity,
    onReload: () => void,
    report: Report,
    scope: AbortSignal,
  ): Promise<OwnServer>;
  /** Connects to this manager's own server, and resolves when it responds. The connections are closed with the scope. */
  connect(identity: NodeIdentity, report: Report, scope: AbortSignal): Promise<ManagerLinks>;
  /** Connects the authentication service to this manager's own server, and resolves when it responds. */
  openAccess(identity: NodeIdentity, report: Report, scope: AbortSignal): Promise<BusAccess>;
  openManager(options: ManagerOptions): Promise<Manager>;
  certificateTools(report: Report): CertificateTools;
  listen(
    handler: JoinHandler,
    identity: NodeIdentity,
    report: Report,
  ): Promise<{ close(): Promise<void> }>;
  /** Returns the addresses and the feature level that this manager announces to the others. */
  announcement(identity: NodeIdentity): ManagerReport;
  /** Returns the ports that only the leader needs. */
  leading(
    report: Report,
  ): Pick<
    ManagerOptions,
    | 'newJoinToken'
    | 'newUnlockKey'
    | 'ca'
    | 'signClient'
    | 'probeHost'
    | 'secretDrivers'
    | 'siteCertificates'
    | 'recoveryStore'
    | 'sendAlert'
    | 'ownMetrics'
    | 'networkDrivers'
    | 'volumeControllers'
  >;
  /** Returns the space on the folder's disk. */
  readonly space: (dir: string) => Promise<DiskSpace>;
  /** Rejects unless a write with fsync succeeds in the folder. */
  readonly probeWrite: (dir: string) => Promise<unknown>;
  /** The folders of the manager's state and of its server's stores. */
  readonly dirs: { readonly state: string; readonly stores: string };
  /** The highest feature level that this version supports. */
  readonly featureLevel: number;
  /** Returns a unique hexadecimal ID for a start of the server. */
  readonly newStartId: () => string;
  readonly registry: Registry;
  readonly reportOf: (part: string) => Report;
}
