/**
 * Tolerant readers for stored objects. They drop fields of the wrong type, because Docker's clients refuse a whole list for one such field.
 */
import type { ClusterSpec, ServiceSpec, TaskSpec } from '../../domain/model/spec.ts';
import { clusterType } from '../../domain/spec/cluster.ts';
import {
  always,
  base64Bytes,
  boolType,
  int64,
  listType,
  omitEmpty,
  pointer,
  readerOf,
  stringMap,
  struct,
  textType,
  uint32,
} from '../../domain/model/decode.ts';
import { nodeType } from '../../domain/spec/node.ts';
import { portType } from '../../domain/spec/ports.ts';
import { serviceType, taskType } from '../../domain/spec/service.ts';
import { containerType, genericType } from '../../domain/model/task-types.ts';

/** Returns the value if it is an object, and otherwise `{}`. `textOf` and `integerOf` likewise fall back to '' and 0. */
export const fieldsOrNone = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};

export const textOf = (value: unknown): string => (typeof value === 'string' ? value : '');
export const integerOf = (value: unknown): number =>
  Number.isSafeInteger(value) ? Number(value) : 0;
/** Returns a non-negative integer, for fields that Go reads as unsigned. */
export const unsignedOf = (value: unknown): number => Math.max(0, integerOf(value));

// The schemas follow Go's JSON rules: an `always` field gets its zero value if missing, an `omitEmpty` field is left out if empty, and a
// `pointer` field is optional. `readerOf` turns a schema into a tolerant reader.

/** Reads a node's description: its hostname, platform, resources and engine. */
export const readDescription = readerOf(
  struct('description', {
    hostname: always(textType()),
    platform: always(
      struct('platform', { architecture: always(textType()), os: always(textType()) }),
    ),
    resources: always(
      struct('resources', {
        nanoCpus: always(int64()),
        memoryBytes: always(int64()),
        generic: omitEmpty(listType(genericType)),
      }),
    ),
    engine: always(
      struct('engine', {
        version: always(textType()),
        labels: always(stringMap),
        plugins: always(
          listType(struct('plugin', { type: always(textType()), name: always(textType()) })),
        ),
      }),
    ),
    csi: omitEmpty(
      listType(
        struct('csi', {
          PluginName: omitEmpty(textType()),
          NodeID: omitEmpty(textType()),
          MaxVolumesPerNode: omitEmpty(int64()),
          AccessibleTopology: pointer(struct('topology', { Segments: omitEmpty(stringMap) })),
        }),
      ),
    ),
    tls: pointer(
      struct('tls', {
        trustRoot: always(textType()),
        issuerSubject: always(base64Bytes),
        issuerPublicKey: always(base64Bytes),
      }),
    ),
  }),
);

export const readNodeSpec = readerOf(nodeType);

const readCluster = readerOf(clusterType);
export const readClusterSpec = (value: unknown): ClusterSpec =>
  readCluster(value) as unknown as ClusterSpec;

export const readNetworkSpec = readerOf(
  struct('network', {
    Name: always(textType()),
    Labels: always(stringMap),
    Driver: always(textType()),
    Options: always(stringMap),
    Internal: always(boolType),
    Attachable: always(boolType),
    Ingress: always(boolType),
    IPAM: always(
      struct('IPAM', {
        Driver: always(textType()),
        Options: always(stringMap),
        Config: always(
          listType(
            struct('config', {
              Subnet: omitEmpty(textType()),
              IPRange: omitEmpty(textType()),
              Gateway: omitEmpty(textType()),
            }),
          ),
        ),
      }),
    ),
    ConfigFrom: omitEmpty(textType()),
  }),
);

const rangeFields = {
  subnet: always(textType()),
  gateway: always(textType()),
  range: omitEmpty(textType()),
};
const bothRanges = { ...rangeFields, ipv6: pointer(struct('range', rangeFields)) };
const subnetFields = { vni: always(uint32()), ...bothRanges };
export const readOverlay = readerOf(
  struct('overlay', {
    ...subnetFields,
    more: omitEmpty(listType(struct('subnet', subnetFields))),
  }),
);
export const readPluginNetwork = readerOf(
  struct('plugin', {
    ranges: always(listType(struct('range', bothRanges))),
    options: omitEmpty(stringMap),
  }),
);
/** Returns all subnets of an overlay network. The first subnet is stored at the top level, and the others in `more`. */
export function readSubnets(overlay: unknown) {
  const { more = [], ...first } = readOverlay(overlay);
  return [first, ...more] as const;
}

const readAddressList = readerOf(
  struct('addresses', {
    addresses: always(
      listType(struct('address', { networkId: always(textType()), address: always(textType()) })),
    ),
  }),
);
export const readAddresses = (addresses: unknown) => readAddressList({ addresses }).addresses;

const readPortList = readerOf(struct('status', { ports: omitEmpty(listType(portType)) }));
// The reader is skipped for absent ports and generic resources, because most tasks of a long list have neither.
export const readPorts = (ports: unknown) =>
  ports === undefined ? undefined : readPortList({ ports }).ports;

const readGenericList = readerOf(
  struct('resources', { generic: omitEmpty(listType(genericType)) }),
);
export const readGenerics = (generic: unknown) =>
  generic === undefined ? undefined : readGenericList({ generic }).generic;

const readTask = readerOf(taskType);
const readService = readerOf(serviceType);

/** Reads a task spec, and adds an empty `ContainerSpec` if it has none, because clients access that without a check. */
export function readTaskSpec(value: unknown): TaskSpec {
  const spec = readTask(value);
  return (
    spec.ContainerSpec === undefined ? { ...spec, ContainerSpec: containerType.zero } : spec
  ) as TaskSpec;
}

/** Reads a service spec. If its mode is unreadable, the service gets one replica, as it does in the orchestrator's plan. */
export function readServiceSpec(value: unknown): ServiceSpec {
  const spec = readService(value);
  const { Name, Mode, TaskTemplate } = spec;
  if (Name !== undefined && TaskTemplate.ContainerSpec !== undefined && isMode(Mode))
    return spec as ServiceSpec;
  return {
    ...spec,
    Name: Name ?? '',
    TaskTemplate: readTaskSpec(TaskTemplate),
    Mode: isMode(Mode) ? Mode : { Replicated: { Replicas: 1 } },
  } as ServiceSpec;
}

type Mode = ReturnType<typeof readService>['Mode'];
const isMode = ({ Replicated, Global, ReplicatedJob, GlobalJob }: Mode): boolean =>
  Global !== undefined ||
  GlobalJob !== undefined ||
  Replicated?.Replicas !== undefined ||
  (ReplicatedJob?.MaxConcurrent !== undefined && ReplicatedJob.TotalCompletions !== undefined);
