/**
 * Swarm.Spec of Docker's API (swarm-compat §2.3, §2.5). The types mirror Docker's Go structs: an `always` field gets its zero value if
 * it is absent, a `pointer` stays absent, and an empty `omitEmpty` field is dropped. A number is the field's first minor API version.
 */
import { limits } from '../common/limits.ts';
import type { ClusterSpec, ExternalCa } from '../model/spec.ts';
import { checkClusterLabels } from './labels/cluster.ts';
import type { TypeOf } from '../model/decode.ts';
import {
  always,
  boolType,
  decode,
  duration,
  int64,
  listType,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  textType,
  uint32,
  uint64,
} from '../model/decode.ts';
import { badRequest, invalid, notSupportedYet } from './faults.ts';
import { quote } from './go-text.ts';
import { checkLabelNames } from './labels/known.ts';

const externalCaType = struct('swarm.ExternalCA', {
  Protocol: always(textType('swarm.ExternalCAProtocol')),
  URL: always(textType()),
  Options: omitEmpty(stringMap),
  CACert: always(textType()),
});
/** The wire format of Docker's Swarm.Spec. */
export const clusterType = struct('swarm.Spec', {
  Name: always(textType()),
  Labels: always(stringMap),
  Orchestration: always(
    struct('swarm.OrchestrationConfig', { TaskHistoryRetentionLimit: pointer(int64()) }),
  ),
  Raft: always(
    struct('swarm.RaftConfig', {
      SnapshotInterval: always(uint64),
      KeepOldSnapshots: pointer(uint64),
      LogEntriesForSlowFollowers: always(uint64),
      ElectionTick: always(int64('int')),
      HeartbeatTick: always(int64('int')),
    }),
  ),
  Dispatcher: always(struct('swarm.DispatcherConfig', { HeartbeatPeriod: always(duration) })),
  CAConfig: always(
    struct('swarm.CAConfig', {
      NodeCertExpiry: always(duration),
      ExternalCAs: omitEmpty(listType(externalCaType, '[]*swarm.ExternalCA')),
      SigningCACert: always(textType()),
      SigningCAKey: always(textType()),
      ForceRotate: omitEmpty(uint64),
    }),
  ),
  // The log driver is accepted and ignored, as in Docker.
  TaskDefaults: always(
    struct('swarm.TaskDefaults', {
      LogDriver: pointer(
        struct('swarm.Driver', { Name: omitEmpty(textType()), Options: omitEmpty(stringMap) }),
      ),
    }),
  ),
  EncryptionConfig: always(
    struct('swarm.EncryptionConfig', { AutoLockManagers: always(boolType) }),
  ),
});
type Wire = TypeOf<typeof clusterType>;

const initType = struct('swarm.InitRequest', {
  ListenAddr: always(textType()),
  AdvertiseAddr: always(textType()),
  DataPathAddr: always(textType()),
  DataPathPort: always(uint32(), 40),
  ForceNewCluster: always(boolType),
  Spec: always(clusterType),
  AutoLockManagers: always(boolType),
  Availability: always(textType('swarm.NodeAvailability')),
  DefaultAddrPool: always(listType(textType()), 39),
  SubnetSize: always(uint32(), 39),
});

/** Decodes the body of POST /swarm/init, with all fields. Its `Spec` can be passed to `clusterSpecForInit`. */
export const decodeInitRequest = (input: unknown, apiVersion: string): TypeOf<typeof initType> =>
  decode(initType, input, apiVersion);

const second = 1e9;
const hour = 3600 * second;
const leastCertExpiry = hour;

/** Swarm's defaults; `swarm init` merges the client's spec over them. */
export const clusterDefaults: ClusterSpec = {
  Name: 'default',
  Labels: {},
  Orchestration: { TaskHistoryRetentionLimit: 5 },
  Raft: {
    SnapshotInterval: 10_000,
    KeepOldSnapshots: 0,
    LogEntriesForSlowFollowers: 500,
    ElectionTick: 10,
    HeartbeatTick: 1,
  },
  Dispatcher: { HeartbeatPeriod: 5 * second },
  CAConfig: { NodeCertExpiry: 90 * 24 * hour },
  TaskDefaults: {},
  EncryptionConfig: { AutoLockManagers: false },
};

/** The base of an update, which replaces the whole spec: absent numbers become 0. */
const blank: ClusterSpec = {
  ...clusterDefaults,
  Orchestration: { TaskHistoryRetentionLimit: 0 },
  Raft: {
    SnapshotInterval: 0,
    KeepOldSnapshots: 0,
    LogEntriesForSlowFollowers: 0,
    ElectionTick: 0,
    HeartbeatTick: 0,
  },
  Dispatcher: { HeartbeatPeriod: 0 },
  CAConfig: { NodeCertExpiry: 0 },
};

/** Returns the CA with its protocol in Docker's spelling. `checkWire` has accepted it in upper or lower case. */
const externalCaFrom = (ca: ExternalCa): ExternalCa => ({ ...ca, Protocol: 'cfssl' });

/** Merges `wire` into `base`. Zero means unchanged, except for fields that can distinguish null from zero. */
function merge(wire: Wire, base: ClusterSpec): ClusterSpec {
  const { Raft, CAConfig } = wire;
  const limit = wire.Orchestration.TaskHistoryRetentionLimit;
  return {
    Name: 'default',
    Labels: wire.Labels,
    Orchestration: {
      TaskHistoryRetentionLimit: limit ?? base.Orchestration.TaskHistoryRetentionLimit,
    },
    Raft: {
      SnapshotInterval: Raft.SnapshotInterval || base.Raft.SnapshotInterval,
      KeepOldSnapshots: Raft.KeepOldSnapshots ?? base.Raft.KeepOldSnapshots,
      LogEntriesForSlowFollowers:
        Raft.LogEntriesForSlowFollowers || base.Raft.LogEntriesForSlowFollowers,
      ElectionTick: Raft.ElectionTick || base.Raft.ElectionTick,
      HeartbeatTick: Raft.HeartbeatTick || base.Raft.HeartbeatTick,
    },
    Dispatcher: {
      HeartbeatPeriod: wire.Dispatcher.HeartbeatPeriod || base.Dispatcher.HeartbeatPeriod,
    },
    CAConfig: {
      NodeCertExpiry: CAConfig.NodeCertExpiry || base.CAConfig.NodeCertExpiry,
      ...(CAConfig.ExternalCAs === undefined
        ? {}
        : { ExternalCAs: CAConfig.ExternalCAs.map(externalCaFrom) }),
      ...(CAConfig.ForceRotate === undefined ? {} : { ForceRotate: CAConfig.ForceRotate }),
    },
    TaskDefaults: {},
    EncryptionConfig: wire.EncryptionConfig,
  };
}

function checkWire(wire: Wire): void {
  if (wire.Name !== '' && wire.Name !== 'default')
    throw badRequest('swarm spec must be named "default"');
  const other = wire.CAConfig.ExternalCAs?.find((ca) => ca.Protocol.toLowerCase() !== 'cfssl');
  if (other !== undefined) throw badRequest(`invalid protocol: ${quote(other.Protocol)}`);
  if ((wire.CAConfig.ExternalCAs?.length ?? 0) > limits.externalCasMax)
    throw invalid(`at most ${limits.externalCasMax} external CAs can be given`);
}

function checkRules(spec: ClusterSpec): void {
  const { NodeCertExpiry } = spec.CAConfig;
  if (NodeCertExpiry !== 0 && NodeCertExpiry < leastCertExpiry)
    throw invalid('minimum certificate expiry time is: 1h0m0s');
  if (spec.Dispatcher.HeartbeatPeriod < 0)
    throw invalid('heartbeat time period cannot be a negative duration');
  checkClusterLabels(spec.Labels);
}

/** The CA fields of a request that are not kept in the spec; the signing key is stored only with the root. */
export interface CaRequest {
  readonly signingCert: string;
  readonly signingKey: string;
  readonly forceRotate: number;
  readonly externalCas: readonly ExternalCa[];
}

const caRequestOf = ({ CAConfig }: Wire): CaRequest => ({
  signingCert: CAConfig.SigningCACert,
  signingKey: CAConfig.SigningCAKey,
  forceRotate: CAConfig.ForceRotate ?? 0,
  externalCas: CAConfig.ExternalCAs?.map(externalCaFrom) ?? [],
});

/** Refuses external CAs and root rotations, for callers that cannot perform them. `rotations` is the cluster's ForceRotate count. */
export function refuseCaRequest(request: CaRequest, rotations: number): void {
  if (request.externalCas.length > 0) throw notSupportedYet('external CAs are');
  refuseRotation(request, rotations);
}

function refuseRotation(request: CaRequest, rotations: number): void {
  if (request.signingCert !== '' || request.signingKey !== '' || request.forceRotate !== rotations)
    throw notSupportedYet('rotation of the root CA is');
}

function specFrom(input: unknown, base: ClusterSpec): { spec: ClusterSpec; ca: CaRequest } {
  const wire = decode(clusterType, input);
  checkWire(wire);
  const spec = merge(wire, base);
  checkRules(spec);
  return { spec, ca: caRequestOf(wire) };
}

/**
 * Merges `input` (Swarm.Spec as sent) into the defaults for a new cluster, or into `base` for an existing cluster. Throws if `input` has a
 * signing certificate or key, because a new cluster generates its own root CA. External CAs can sign for the cluster if they have the
 * same root, or after the cluster has rotated to their root.
 */
export function clusterSpecForInit(input: unknown, base = clusterDefaults): ClusterSpec {
  const { spec, ca } = specFrom(input, base);
  refuseRotation(ca, 0);
  checkLabelNames('cluster', spec.Labels, base.Labels);
  return spec;
}

/** Decodes the spec of an update, which replaces the present one, and its CA request. */
export const clusterSpecForUpdate = (
  input: unknown,
): { readonly spec: ClusterSpec; readonly ca: CaRequest } => specFrom(input, blank);
