import { createPublicKey } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { type Backup, unpackBackup } from '../../actors/manager/replica/backup.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../../actors/manager/replica/checkpoint.ts';
import type { NodeIdentity, OwnAddresses } from '../../actors/node/identity.ts';
import { lockOf } from '../../actors/node/manager/log-membership.ts';
import {
  authorityOf,
  certificateLifeMs,
  trustedRootsPem,
} from '../../domain/managers/ca/signing.ts';
import { errorText } from '../../domain/common/errors.ts';
import { levelOf, requireLevel } from '../../domain/store/format/levels.ts';
import type { Node } from '../../domain/model/objects.ts';
import { isRestoring } from '../../domain/model/recovery.ts';
import { Store } from '../../domain/store/store.ts';
import {
  Authority,
  generateKeys,
  newKey,
  PkiError,
  privateKeyToPem,
  unwrap,
  wrap,
} from '../../pki/mod.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Config } from '../../daemon/config.ts';
import { engineFacts } from '../../engine/engine-facts.ts';
import { newId } from '../../daemon/wiring.ts';
import type { Interfaces } from '../../daemon/node/addresses.ts';
import { managerPlace } from '../../daemon/node/found-cluster.ts';
import { beginGeneration } from '../../daemon/node/generation.ts';
import { applyLock } from '../../daemon/node/key-lock.ts';
import type { NodeFiles } from '../../daemon/node/node-files.ts';
import { ownAddresses } from '../../daemon/node/own-addresses.ts';
import { keysOfCertificate } from '../../daemon/node/own-certificate.ts';

/** Binds the encryption to this use, so that other encrypted data cannot pass for a backup. */
const purpose = 'backup';
/** Added to the backup's log index, so that no index is reused even if the cluster continued for long after the backup. */
const recordsGap = 1e9;

/** Encrypts a packed backup. `openBackup` decrypts and unpacks it. */
export const sealBackup = (bytes: Uint8Array, key: Buffer): Buffer => wrap(bytes, key, purpose);

/** Decrypts and unpacks a backup. Throws an error that names the problem with the file or the key. */
export function openBackup(sealed: Uint8Array, key: Buffer): Backup {
  try {
    return unpackBackup(unwrap(sealed, key, purpose));
  } catch (error) {
    if (!(error instanceof PkiError)) throw error;
    throw new Error('the file is not a backup, is damaged, or needs another key', { cause: error });
  }
}

/** Returns a one-line summary of a backup's content. */
export function describeBackup({ data, seq, at }: Backup): string {
  const { objects } = decodeCheckpoint(data);
  const { node, service, task } = objects;
  return (
    `${node.length} nodes, ${service.length} services, ${task.length} tasks ` +
    `at index ${seq}, ${new Date(at).toISOString()}`
  );
}

/**
 * Checks that the backup can be restored on this host, before the user is prompted for the key. Returns the host's addresses.
 * @param interfaces This machine's network interfaces.
 */
export async function prepareRestore(
  files: NodeFiles,
  config: Config,
  interfaces: Interfaces = networkInterfaces(),
): Promise<OwnAddresses> {
  if (files.identity() !== undefined)
    throw new Error('this host is part of a swarm; leave it with "docker swarm leave" first');
  // only the engine knows its own addresses, such as docker0's
  const engineSubnets = (): Promise<readonly string[]> =>
    engineFacts(config.engineSocket, timeoutSignal(engineMs)).then(
      ({ subnets }) => subnets,
      () => [],
    );
  const requested = { ...config, dataPathAddr: '' };
  try {
    return await ownAddresses(config, engineSubnets, requested, interfaces);
  } catch (error) {
    throw new Error(`${errorText(error)}; specify an address with --advertise-addr`, {
      cause: error,
    });
  }
}
const engineMs = 5_000;

/** Throws unless a daemon at this feature level can continue the swarm. Returns the cluster and its certificate authority. */
export function requireRestorable(store: Store, level: number) {
  const cluster = store.cluster();
  requireLevel(cluster, level);
  const authority = cluster && authorityOf(cluster);
  if (cluster === undefined || authority === undefined)
    throw new Error(
      'cannot restore this backup: an external CA holds the root key, so no node could join afterwards',
    );
  return { cluster, authority };
}

/**
 * Writes the files from which the daemon starts as a new node, the only manager of the restored cluster. The identity is written last,
 * so an interrupted restore leaves the host outside the swarm.
 */
export async function restoreBackup(
  backup: Backup,
  files: NodeFiles,
  config: Config,
  addresses: OwnAddresses,
  nowMs: number,
): Promise<NodeIdentity> {
  const state = decodeCheckpoint(backup.data);
  const store = Store.load(backup.seq, state.objects);
  const { cluster, authority } = requireRestorable(store, config.featureLevel);
  // The restored swarm begins a new generation of the log. The time in seconds exceeds any generation that began after the backup.
  const generation = Math.max(backup.generation + 1, Math.floor(nowMs / 1_000));
  const { privateKey } = generateKeys();
  const founded = {
    nodeId: newId(),
    clusterId: cluster.id,
    ...addresses,
    generation,
    form: 'alone',
  } as const;
  const certificate = new Authority(authority).signNode({
    nodeId: founded.nodeId,
    role: 'manager',
    publicKey: createPublicKey(privateKey),
    validityMs: certificateLifeMs(cluster),
    nowMs,
  });
  const seq = backup.seq + recordsGap;
  const at = Math.max(state.at, nowMs);
  // During `natswarm recovery restore`, the node stays paused, so that no task starts before its volumes are restored.
  const object = managerNode(founded, config, certificate, isRestoring(store) ? 'pause' : 'active');
  store.apply({ index: seq, at, changes: [{ op: 'put', kind: 'node', object }] });

  files.wipe();
  files.prepare();
  applyLock(files, lockOf(store));
  files.writeCertificates({
    node: certificate,
    key: privateKeyToPem(privateKey),
    root: trustedRootsPem(cluster),
  });
  files.writeKeys({
    dataKey: newKey().toString('hex'),
    busIssuerSeed: cluster.busIssuerSeed,
  });
  const data = encodeCheckpoint({ ...state, at, objects: store.dump() });
  await beginGeneration(files, generation, { seq, hash: backup.hash, data });
  files.writeLevel(levelOf(cluster));
  const identity = { ...founded, founding: { after: seq } };
  files.writeIdentity(identity);
  return identity;
}

const managerNode = (
  identity: NodeIdentity,
  config: Config,
  certificate: string,
  Availability: Node['spec']['Availability'],
): Omit<Node, 'meta'> => ({
  id: identity.nodeId,
  spec: { Labels: config.labels, Role: 'manager', Availability },
  role: 'manager',
  status: { state: 'unknown', message: '', addr: identity.advertiseHost },
  ...keysOfCertificate(certificate),
  manager: { ...managerPlace(identity, config), reachability: 'reachable' },
});
