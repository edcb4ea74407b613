import type { InitRequest, JoinRequest } from '../../domain/managers/membership/requests.ts';
import type { Change } from '../../domain/store/changes.ts';
import type { View } from '../../domain/store/view.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Report } from '../../lib/report.ts';
import type { Runtime } from '../../lib/runtime.ts';
import type { AgentFiles, AgentPorts } from './agent/agent-part.ts';
import type { NodeIdentity, OwnAddresses } from './identity.ts';
import type { ManagerFiles, ManagerPorts } from './manager/ports.ts';
import type { Issued } from './membership/certificate/issued.ts';
import type { CertificateDisk } from './membership/certificate/node-renewal.ts';
import type { JoinAttempt } from './membership/join/joining.ts';

/** A manager's response to a join, and the key that it is for. */
export interface Joined {
  /** What the manager has issued: the node's ID, role and certificate, the root certificates, and the managers' addresses. */
  readonly grant: Issued;
  readonly key: string;
}

/** The node's own files. What is written is durable when the method returns. */
export interface NodeDisk
  extends Pick<AgentFiles, 'certifiedRole' | 'managers' | 'writeManagers'>,
    Pick<ManagerFiles, 'peers'> {
  /** Completes what a crash has interrupted. */
  recover(): void;
  /** Reads the node's identity. Returns undefined outside a swarm. */
  identity(): NodeIdentity | undefined;
  /** Writes the node's identity. A join calls it last, so that an interrupted join leaves the node outside the swarm. */
  writeIdentity(identity: NodeIdentity): void;
  /** Stores the key of a successful join, and the certificates and manager addresses that the node has received. */
  enter(joined: Joined): void;
  /** Reports whether the manager's keys are encrypted with a key that this process lacks. Nothing can be read before `unlock` then. */
  isLocked(): boolean;
  wipe(): void;
  /** Removes what only a manager has; the node stays in the swarm. */
  wipeManager(): void;
}

/** A cluster whose keys and certificates are on the disk, and of which nothing runs yet. */
export interface PreparedCluster {
  readonly identity: NodeIdentity;
  /** Returns the log's first transaction. Rejects if the engine cannot be described. */
  readonly firstObjects: () => Promise<readonly Change[]>;
}

/** The ways into a swarm. Errors for the client are `Fault`s with Docker's texts. */
export interface SwarmEntrances {
  /** Returns the node's addresses from the client's request, with `before` as the defaults. */
  addresses(request: InitRequest | JoinRequest, before?: OwnAddresses): Promise<OwnAddresses>;
  /** Generates and stores the keys and certificates of a new cluster. */
  prepareCluster(request: InitRequest): Promise<PreparedCluster>;
  /** Returns the error that the client receives for an init that failed. */
  initFault(error: unknown): unknown;
  /** Opens the manager's keys. Returns what is wrong with the unlock key; undefined for nothing. */
  unlock(key: string): 'malformed' | 'wrong' | undefined;
  /** For `docker swarm init --force-new-cluster`: begins a new standalone state log from this manager's state. Returns the new identity. */
  force(identity: NodeIdentity): Promise<NodeIdentity>;
  /** Archives the files of a generation of the state log. */
  archiveGeneration(generation: number): void;
  /** Returns the changes that apply a `--force-new-cluster` request to the existing cluster. */
  forcedChanges(view: View, identity: NodeIdentity, request: InitRequest): readonly Change[];
  /** For `docker swarm join`: returns the function that requests a certificate from one manager. */
  join(request: JoinRequest, advertiseHost: string): JoinAttempt<Joined>;
  /** Gets a new certificate for a member whose own is no longer accepted. */
  rejoin(identity: NodeIdentity, request: JoinRequest, scope: AbortSignal): Promise<void>;
}

/** Everything that a node's swarm membership needs from its host. */
export interface NodePorts extends Omit<Runtime, 'report'> {
  readonly disk: NodeDisk;
  readonly entrances: SwarmEntrances;
  readonly agent: AgentPorts;
  manager(nodeId: string): ManagerPorts;
  /** Returns the certificate files. `ownView` returns the state if this node is a running manager, which can then sign for itself. */
  certificates(identity: NodeIdentity, ownView: () => View | undefined): CertificateDisk<Issued>;
  /** Requests a new certificate from the manager whose join listener is at `addr`. Rejects with its `Fault`. */
  renew(addr: string, request: string, scope: AbortSignal): Promise<Issued>;
  /** Returns a warning about this machine for the user, or '' for none. */
  hostWarning(): string;
  /** Ends the daemon, which cannot continue; its next start begins from the disk. */
  readonly fail: (error: unknown) => void;
  readonly registry: Registry;
  /** Returns the logger for an actor, labelled with its node's ID where there is one. */
  readonly reportOf: (actor: string, nodeId?: string) => Report;
}
