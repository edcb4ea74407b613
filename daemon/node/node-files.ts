/**
 * The files in a node's state directory:
 *
 * - node.json: the node's identity. The node is in a swarm if this file exists.
 * - certificates/: its certificate, its private key and the trusted roots. renewal.json exists while they are being replaced.
 * - managers.json, epoch.json: the managers that it knows, and the newest leader term that it has obeyed.
 * - ports.json, wireguard.key: its published ports and its tunnel keys.
 * - Only on managers (`managerFiles`): the keys of the state log, the other log servers (*peers*), and the log's data.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import type { AgentFiles } from '../../actors/node/agent/agent-part.ts';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import {
  type StartFile,
  startFileAfterDemotion,
} from '../../actors/node/manager/start-check/starts.ts';
import type { Joined, NodeDisk } from '../../actors/node/ports.ts';
import type { LeaderTerm } from '../../bus/protocol.ts';
import type { ManagerAddress } from '../../domain/managers/ca/membership.ts';
import { limits } from '../../domain/common/limits.ts';
import type { RoutePeer } from '../../domain/managers/membership/form.ts';
import type { NodeTls } from '../../domain/model/objects.ts';
import type { NodeRole } from '../../domain/model/spec.ts';
import { parseJson } from '../../lib/parse-json.ts';
import {
  generateKeys,
  isSealedPem,
  nodeTlsInfo,
  openKeyPem,
  PkiError,
  privateKeyToPem,
  readCertificate,
  sealKeyPem,
  unwrap,
  wrap,
} from '../../pki/mod.ts';
import { version as ownVersion } from '../version.ts';
import { TunnelKeyFile } from './tunnel-key-file.ts';

/** Keys that a manager needs before it can read the log. */
export interface ManagerKeys {
  /** Encrypts nats-server's store and the journal: 32 bytes, hex. */
  readonly dataKey: string;
  /** nkey seed of the account that signs the bus' user JWTs. */
  readonly busIssuerSeed: string;
}

/**
 * The content of keys.json: the manager's keys in the clear, or encrypted ("wrapped") with the cluster's unlock key.
 * `version` is the version of the cluster object from which that autolock setting came.
 */
type StoredKeys = (ManagerKeys | { readonly locked: string }) & { readonly version?: number };
const isWrapped = (stored: StoredKeys): stored is { readonly locked: string } => 'locked' in stored;
const lockPurpose = 'manager keys';

const tunnelKeyFile = 'wireguard.key';
const startsFile = 'starts.json';
const managerFiles = [
  'keys.json',
  'level.json',
  'peers.json',
  startsFile,
  'seen.json',
  'store',
  'journal',
  'aside',
  'events',
] as const;

/** PEM texts. */
export interface Certificates {
  readonly node: string;
  readonly key: string;
  readonly root: string;
}

/**
 * Reads and writes the node's state directory: its identity, certificates, keys and known managers. Files are replaced atomically;
 * keys have mode 0600 and directories 0700. With autolock, there are two layers of encryption:
 * - The cluster's unlock key encrypts ("locks" or "wraps") the manager's keys in keys.json, which include the data key.
 * - The data key encrypts ("seals") the node's private keys: those of its certificate and of its WireGuard tunnels.
 */
export class NodeFiles implements NodeDisk, AgentFiles {
  readonly #dir: string;
  readonly #certificateListeners = new Set<() => void>();
  readonly #peerListeners = new Set<() => void>();
  /** The unlock key that encrypts the keys on the disk, as far as this process knows; undefined: none. */
  #unlockKey: Buffer | undefined;
  /** The version of the cluster object from which the current autolock setting came. */
  #lockVersion = 0;
  /** Autolock was just turned on, so the next `writeKeys` must also generate a key for renewing the certificate. */
  #needsFreshKey = false;
  /** The manager's keys, if rewriting them after an autolock change has failed. The next call of `lock` retries. */
  #unsavedKeys: ManagerKeys | undefined;
  /** The term that was last passed to `terms.save`, which may not be on the disk yet. `wipe` clears it. */
  #latestTerm: LeaderTerm | undefined;
  readonly tunnelKeys: TunnelKeyFile;

  constructor(stateDir: string) {
    this.#dir = stateDir;
    this.tunnelKeys = new TunnelKeyFile(this.path(tunnelKeyFile), this);
  }

  readonly certificates = {
    node: (): string => join(this.#dir, 'certificates', 'swarm-node.crt'),
    key: (): string => join(this.#dir, 'certificates', 'swarm-node.key'),
    root: (): string => join(this.#dir, 'certificates', 'swarm-root-ca.crt'),
    /** The key of the current renewal. */
    pendingKey: (): string => join(this.#dir, 'certificates', 'swarm-node.pending.key'),
  };
  path(...names: string[]): string {
    return join(this.#dir, ...names);
  }

  /** Returns the node's identity, or undefined outside a swarm. Init writes it last, so an interrupted init leaves the node outside. */
  identity(): NodeIdentity | undefined {
    return this.#read<NodeIdentity>('node.json');
  }

  /** Returns the manager's keys, or undefined if there are none yet. Throws while they are locked. */
  keys(): ManagerKeys | undefined {
    if (this.#unsavedKeys !== undefined) return this.#unsavedKeys;
    const stored = this.#read<StoredKeys>('keys.json');
    if (stored === undefined || !isWrapped(stored)) return stored;
    if (this.#unlockKey === undefined) throw new Error(`${this.path('keys.json')} is locked`);
    return unwrapKeys(stored.locked, this.#unlockKey);
  }

  /** Returns the manager's keys. Throws if there are none, or while they are locked. */
  mustKeys(): ManagerKeys {
    const keys = this.keys();
    if (keys === undefined) throw new Error(`${this.path('keys.json')} is missing`);
    return keys;
  }

  certificate(name: 'node' | 'key' | 'root'): string {
    return name === 'key'
      ? this.#openKey(this.certificates.key())
      : readFileSync(this.certificates[name](), 'utf8');
  }

  certifiedRole(): NodeRole | undefined {
    const { role } = readCertificate(this.certificate('node'));
    return role === 'client' ? undefined : role;
  }

  /** Returns the TLS info for the node's description: its trusted roots and its certificate's issuer. */
  tls(): NodeTls {
    const info = nodeTlsInfo(this.certificate('node'), this.certificate('root'));
    return {
      trustRoot: info.TrustRoot,
      issuerSubject: info.CertIssuerSubject,
      issuerPublicKey: info.CertIssuerPublicKey,
    };
  }

  /** Returns the key of the renewal in progress, or undefined if there is none. */
  pendingKey(): string | undefined {
    const file = this.certificates.pendingKey();
    return existsSync(file) ? this.#openKey(file) : undefined;
  }

  /**
   * Returns the private key for renewing the certificate. If there is none yet, it generates a key and writes it to disk.
   * Retries reuse that key, because the request of any attempt may get certified, and managers must know the certified key.
   */
  beginRenewal(): string {
    return this.pendingKey() ?? this.#generatePendingKey();
  }

  /** Reports whether the keys on disk are encrypted with an unlock key that this process has. */
  locks(): boolean {
    return this.#unlockKey !== undefined;
  }

  /** Reports whether the keys are still locked, so that none of this manager's state can be read before `unlock`. */
  isLocked(): boolean {
    if (this.#unsavedKeys !== undefined) return false;
    const stored = this.#read<StoredKeys>('keys.json');
    return stored !== undefined && isWrapped(stored) && this.#unlockKey === undefined;
  }

  /** Unlocks the manager's keys, and seals any private key that is still in the clear. Returns false if the unlock key is wrong. */
  unlock(key: Buffer): boolean {
    const stored = this.#read<StoredKeys>('keys.json');
    if (stored === undefined || !isWrapped(stored)) return true;
    try {
      unwrapKeys(stored.locked, key);
    } catch (error) {
      if (error instanceof PkiError) return false;
      throw error;
    }
    this.#unlockKey = key;
    this.#lockVersion = stored.version ?? 0;
    this.#sealPrivateKeys();
    return true;
  }

  /**
   * Applies the cluster's autolock setting to the manager's keys on disk. `key` is the unlock key, or undefined to store the keys in
   * the clear. `version` is the version of the cluster object that has this setting. Returns whether anything changed.
   * - If `version` is not newer than the applied version, the setting is ignored: a manager that has just started may have an old
   *   state. Such a call only retries a write that has failed earlier.
   * - If the unlock key is unchanged, nothing happens.
   * - Otherwise the keys are rewritten. If the disk fails, this throws, and the next call completes the work.
   * Turning autolock on also begins a renewal of the certificate, with a private key that was never stored in the clear.
   */
  lock(key: Buffer | undefined, version: number): boolean {
    const stored = this.#read<StoredKeys>('keys.json');
    const appliedVersion = Math.max(this.#lockVersion, stored?.version ?? 0);
    if (version <= appliedVersion) return this.#saveUnsavedKeys();
    if (this.#isCurrentUnlockKey(key)) return false;
    const keys = this.keys();
    this.#needsFreshKey = this.#unlockKey === undefined;
    this.#unlockKey = key;
    this.#lockVersion = version;
    this.#unsavedKeys = keys;
    this.#saveUnsavedKeys();
    return true;
  }

  #isCurrentUnlockKey(key: Buffer | undefined): boolean {
    if (key === undefined) return this.#unlockKey === undefined;
    return this.#unlockKey?.equals(key) === true;
  }

  /** Writes the keys that an autolock change has left unsaved. Returns whether there were any. */
  #saveUnsavedKeys(): boolean {
    if (this.#unsavedKeys === undefined) return false;
    this.writeKeys(this.#unsavedKeys);
    this.#unsavedKeys = undefined;
    return true;
  }

  writeIdentity(identity: NodeIdentity): void {
    // A new node gets an empty list of published ports, because a missing file marks a node that was upgraded from an earlier version.
    if (!existsSync(this.path('node.json'))) this.#write('ports.json', []);
    this.#write('node.json', identity);
  }

  /**
   * Records the feature level for `state_obstacle` in deploy/lib.sh, which cannot decrypt the state. Earlier installers read this file,
   * so its fields must stay.
   */
  writeLevel(featureLevel: number): void {
    this.#write('level.json', { featureLevel, version: ownVersion });
  }

  /** Returns the managers that a worker knows. They are persisted across restarts. */
  managers(): readonly ManagerAddress[] {
    return this.#read<{ managers: readonly ManagerAddress[] }>('managers.json')?.managers ?? [];
  }

  /** Saves the managers if they have changed. Every session resends them, and a write to a slow disk would block the heartbeats. */
  writeManagers(managers: readonly ManagerAddress[]): void {
    const file = this.path('managers.json');
    if (existsSync(file) && readFileSync(file, 'utf8') === jsonText({ managers })) return;
    this.#write('managers.json', { managers });
  }

  /** Returns the managers whose servers may be in the log's cluster, including this one. */
  peers(): readonly RoutePeer[] {
    return this.#read<{ peers: readonly RoutePeer[] }>('peers.json')?.peers ?? [];
  }

  /** Saves the peers and notifies the listeners, unless they are unchanged. */
  writePeers(peers: readonly RoutePeer[]): void {
    if (JSON.stringify(peers) === JSON.stringify(this.peers())) return;
    this.#write('peers.json', { peers });
    for (const listener of this.#peerListeners) listener();
  }

  /** Pins an additional key for a peer's server, until the peers are next replaced. Returns whether the key was added. */
  acceptKey(nodeId: string, pin: string): boolean {
    const peers = this.peers();
    const peer = peers.find((one) => one.nodeId === nodeId);
    if (peer === undefined || peer.pins.includes(pin)) return false;
    const pins = [...peer.pins.slice(-limits.pinnedKeysMax), pin];
    this.writePeers(peers.map((one) => (one === peer ? { ...peer, pins } : one)));
    return true;
  }

  onPeers(listener: () => void): () => void {
    this.#peerListeners.add(listener);
    return () => this.#peerListeners.delete(listener);
  }

  /** Writes the manager's keys, locked if there is an unlock key. Then it seals or unseals the certificate's and the tunnel's keys. */
  writeKeys(keys: ManagerKeys): void {
    // Generate the renewal key before writing the lock, so that a crash in between repeats both steps.
    if (this.#needsFreshKey) this.#generatePendingKey(keys.dataKey);
    this.#needsFreshKey = false;
    const before = this.#read<StoredKeys>('keys.json')?.version ?? 0;
    const version = Math.max(this.#lockVersion, before);
    const stored: StoredKeys =
      this.#unlockKey === undefined
        ? { ...keys, ...(version > 0 && { version }) }
        : { locked: wrapKeys(keys, this.#unlockKey), version };
    this.#write('keys.json', stored);
    this.#sealPrivateKeys();
  }

  /**
   * Replaces the private key, the certificate and the roots. Three files cannot be replaced atomically, so all three texts are first
   * written to renewal.json. After a crash, `recover` finishes the replacement from that file.
   */
  writeCertificates(pems: Certificates): void {
    const stored = { ...pems, key: this.#storedKey(pems.key) };
    this.#write('renewal.json', stored);
    this.#placeCertificates(stored);
    for (const listener of this.#certificateListeners) listener();
  }

  /** Stores what a manager has granted to this joining node: its certificate, the trusted roots and the managers' addresses. */
  enter({ grant, key }: Joined): void {
    this.prepare();
    this.writeCertificates({ node: grant.certificate, key, root: grant.roots });
    this.writeManagers(grant.managers);
  }

  /** Replaces the trusted roots. */
  writeRoots(pem: string): void {
    if (pem === this.certificate('root')) return;
    writeFileAtomic.sync(this.certificates.root(), pem, { mode: 0o644 });
    for (const listener of this.#certificateListeners) listener();
  }

  /** Completes a `writeCertificates` that a crash has interrupted. */
  recover(): void {
    const pems = this.#read<Certificates>('renewal.json');
    if (pems !== undefined) this.#placeCertificates(pems);
  }

  /** Registers a listener for changes of the certificates, and returns a function that removes it. */
  onCertificates(listener: () => void): () => void {
    this.#certificateListeners.add(listener);
    return () => this.#certificateListeners.delete(listener);
  }

  /** Reads a private key, and decrypts it if it is sealed. */
  #openKey(file: string): string {
    const pem = readFileSync(file, 'utf8');
    return isSealedPem(pem) ? openKeyPem(pem, this.mustKeys().dataKey) : pem;
  }

  /** Returns a private key as it is stored: encrypted with the data key under autolock, otherwise unchanged. */
  #storedKey(pem: string, dataKey = this.#unlockKey && this.keys()?.dataKey): string {
    return dataKey === undefined ? pem : sealKeyPem(pem, dataKey);
  }

  #generatePendingKey(dataKey?: string): string {
    const key = privateKeyToPem(generateKeys().privateKey);
    this.#mkdir(this.path('certificates'));
    const file = this.certificates.pendingKey();
    writeFileAtomic.sync(file, this.#storedKey(key, dataKey), { mode: 0o600 });
    return key;
  }

  /** Encrypts ("seals") or decrypts the private keys on disk, so that they match the current autolock setting. */
  #sealPrivateKeys(): void {
    for (const file of [this.certificates.key(), this.certificates.pendingKey()]) {
      if (!existsSync(file)) continue;
      const isSealed = isSealedPem(readFileSync(file, 'utf8'));
      const shouldBeSealed = this.#unlockKey !== undefined;
      if (isSealed === shouldBeSealed) continue;
      writeFileAtomic.sync(file, this.#storedKey(this.#openKey(file)), { mode: 0o600 });
    }
    this.tunnelKeys.setLocked(this.locks());
  }

  #placeCertificates(pems: Certificates): void {
    this.#mkdir(this.path('certificates'));
    writeFileAtomic.sync(this.certificates.root(), pems.root, { mode: 0o644 });
    writeFileAtomic.sync(this.certificates.key(), pems.key, { mode: 0o600 });
    writeFileAtomic.sync(this.certificates.node(), pems.node, { mode: 0o644 });
    rmSync(this.certificates.pendingKey(), { force: true });
    rmSync(this.path('renewal.json'), { force: true });
  }

  /** Stores the newest leader term (a log generation and an election epoch) that the agent has obeyed. The agent ignores older terms. */
  readonly terms = {
    load: (): LeaderTerm =>
      this.#latestTerm ?? this.#read<LeaderTerm>('epoch.json') ?? { generation: 0, epoch: 0 },
    save: async (term: LeaderTerm): Promise<void> => {
      this.#latestTerm = term;
      await writeFileAtomic(this.path('epoch.json'), jsonText(term), { mode: 0o600 });
      // the node has left meanwhile, and must obey the leaders of its next swarm
      if (this.#latestTerm === undefined) rmSync(this.path('epoch.json'), { force: true });
    },
  };

  /** Makes the state directory. */
  prepare(): void {
    this.#mkdir(this.#dir);
  }

  /** Removes everything that natswarm made in the state directory. */
  wipe(): void {
    rmSync(this.path('node.json'), { force: true });
    for (const name of [
      ...managerFiles,
      'certificates',
      'managers.json',
      'renewal.json',
      'epoch.json',
      'ports.json',
      tunnelKeyFile,
    ])
      rmSync(this.path(name), { recursive: true, force: true });
    this.#unlockKey = undefined;
    this.#lockVersion = 0;
    this.#unsavedKeys = undefined;
    this.#latestTerm = undefined;
  }

  /** Removes a demoted manager's files; the node stays in the swarm. Workers have no autolock, so the private keys are decrypted. */
  wipeManager(): void {
    const key = this.certificate('key');
    this.tunnelKeys.setLocked(false);
    this.#unlockKey = undefined;
    this.#lockVersion = 0;
    this.#unsavedKeys = undefined;
    writeFileAtomic.sync(this.certificates.key(), key, { mode: 0o600 });
    rmSync(this.certificates.pendingKey(), { force: true });
    // The history of this server's starts, which detects a rolled-back disk, is the only manager file that outlives a demotion.
    const starts = this.#formerStarts();
    const obsoleteFiles =
      starts === undefined ? managerFiles : managerFiles.filter((name) => name !== startsFile);
    for (const name of obsoleteFiles) rmSync(this.path(name), { recursive: true, force: true });
    if (starts !== undefined) this.#write(startsFile, startFileAfterDemotion(starts));
  }

  /** Returns the start history. A damaged file counts as missing, so that `wipeManager` removes it. */
  #formerStarts(): StartFile | undefined {
    try {
      return this.#read<StartFile>(startsFile);
    } catch {
      return undefined;
    }
  }

  #mkdir(dir: string): void {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    chmodSync(dir, 0o700);
  }

  #read<T>(name: string): T | undefined {
    const file = this.path(name);
    if (!existsSync(file)) return undefined;
    try {
      return parseJson(readFileSync(file, 'utf8')) as T;
    } catch (error) {
      throw new Error(`${file} is damaged: ${(error as Error).message}`, { cause: error });
    }
  }

  #write(name: string, value: object): void {
    this.prepare();
    writeFileAtomic.sync(this.path(name), jsonText(value), { mode: 0o600 });
  }
}

const jsonText = (value: object): string => `${JSON.stringify(value, undefined, 2)}\n`;

const wrapKeys = (keys: ManagerKeys, key: Buffer): string =>
  wrap(Buffer.from(JSON.stringify(keys)), key, lockPurpose).toString('base64');
const unwrapKeys = (wrapped: string, key: Buffer): ManagerKeys =>
  JSON.parse(
    unwrap(Buffer.from(wrapped, 'base64'), key, lockPurpose).toString('utf8'),
  ) as ManagerKeys;
