import { wantedRootPem } from '../../domain/managers/ca/signing.ts';
import type { Cluster } from '../../domain/model/objects.ts';
import type { ClusterSpec } from '../../domain/model/spec.ts';
import { omitEmptyField, metaOf } from './meta.ts';
import { fieldsOrNone, readClusterSpec, textOf, unsignedOf } from './readable.ts';

/** TLSInfo of Docker's API. */
export interface RootInfo {
  readonly TrustRoot: string;
  readonly CertIssuerSubject: string;
  readonly CertIssuerPublicKey: string;
}
/** Reads a root certificate (PEM). */
export type ReadTlsInfo = (certPem: string) => RootInfo;

/** Returns the cluster spec as Docker shows it. The CA's signing key is never included, even if one is stored. */
function specView(spec: ClusterSpec) {
  const { Raft, CAConfig } = spec;
  return {
    ...omitEmptyField('Name', spec.Name),
    Labels: spec.Labels,
    Orchestration: { TaskHistoryRetentionLimit: spec.Orchestration.TaskHistoryRetentionLimit },
    Raft: {
      ...omitEmptyField('SnapshotInterval', Raft.SnapshotInterval),
      KeepOldSnapshots: Raft.KeepOldSnapshots,
      ...omitEmptyField('LogEntriesForSlowFollowers', Raft.LogEntriesForSlowFollowers),
      ElectionTick: Raft.ElectionTick,
      HeartbeatTick: Raft.HeartbeatTick,
    },
    Dispatcher: omitEmptyField('HeartbeatPeriod', spec.Dispatcher.HeartbeatPeriod),
    CAConfig: {
      ...omitEmptyField('NodeCertExpiry', CAConfig.NodeCertExpiry),
      ...omitEmptyField('ExternalCAs', CAConfig.ExternalCAs),
      ...omitEmptyField('ForceRotate', CAConfig.ForceRotate),
    },
    TaskDefaults: {},
    EncryptionConfig: { AutoLockManagers: spec.EncryptionConfig.AutoLockManagers },
  };
}

/**
 * Returns the cluster's TLSInfo. During a rotation the issuer is already the new root, because `docker swarm ca --rotate` first counts the
 * nodes with certificates from that issuer, and then those that trust the new root.
 */
const tlsInfoOf = (cluster: Cluster, readTlsInfo: ReadTlsInfo): RootInfo => ({
  ...issuerOf(cluster, readTlsInfo),
  TrustRoot: textOf(fieldsOrNone(cluster.rootCa)['certPem']),
});

/** Returns the issuer fields of the desired root certificate. They are empty if it cannot be parsed. */
function issuerOf(cluster: Cluster, readTlsInfo: ReadTlsInfo): Omit<RootInfo, 'TrustRoot'> {
  try {
    return readTlsInfo(wantedRootPem(cluster));
  } catch {
    return { CertIssuerSubject: '', CertIssuerPublicKey: '' };
  }
}

function poolView(stored: unknown): readonly string[] | null {
  const pool = Array.isArray(stored) ? stored.filter((item) => typeof item === 'string') : [];
  return pool.length === 0 ? null : pool;
}

/** Returns Docker's ClusterInfo (swarm-compat §2.5) as /info shows it, without join tokens. */
export const clusterView = (cluster: Cluster, readTlsInfo: ReadTlsInfo) => ({
  ...metaOf(cluster),
  Spec: specView(readClusterSpec(cluster.spec)),
  TLSInfo: tlsInfoOf(cluster, readTlsInfo),
  RootRotationInProgress: cluster.rootRotation !== undefined,
  DefaultAddrPool: poolView(cluster.defaultAddrPool),
  SubnetSize: unsignedOf(cluster.subnetSize),
  DataPathPort: unsignedOf(cluster.dataPathPort),
  ...(cluster.encryptsTraffic === true && { TrafficEncrypted: true }),
});

/** Returns Docker's Swarm object, the response to `GET /swarm`. */
export const swarmView = (cluster: Cluster, readTlsInfo: ReadTlsInfo) => ({
  ...clusterView(cluster, readTlsInfo),
  JoinTokens: tokensView(fieldsOrNone(fieldsOrNone(cluster.rootCa)['tokens'])),
});

const tokensView = ({ worker, manager }: Readonly<Record<string, unknown>>) => ({
  Worker: textOf(worker),
  Manager: textOf(manager),
});
