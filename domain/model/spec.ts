/**
 * Specs as users write them, with the field names of Docker's API everywhere: in requests, log, store and on the bus.
 * All durations are nanoseconds, as in Docker's API. A stored spec is canonical: see `domain/spec/`.
 */
import type { TypeOf } from './decode.ts';
import type {
  configReferenceType,
  containerType,
  genericType,
  mountType,
  placementType,
  resourcesType,
  restartType,
  secretReferenceType,
  updateConfigType,
} from './task-types.ts';
import type { PluginSpec } from './plugin.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Annotations {
  readonly Name: string;
  readonly Labels: Labels;
}

export interface RestartPolicy extends TypeOf<typeof restartType> {
  readonly Condition?: 'none' | 'on-failure' | 'any';
}

export type DiscreteOrNamedResource = TypeOf<typeof genericType>;
export type ResourceRequirements = TypeOf<typeof resourcesType>;

export interface Placement extends Omit<TypeOf<typeof placementType>, 'Preferences'> {
  readonly Preferences?: readonly { readonly Spread?: { readonly SpreadDescriptor: string } }[];
}

export type Platform = NonNullable<Placement['Platforms']>[number];

export type MountType = 'bind' | 'volume' | 'tmpfs' | 'npipe' | 'cluster';
export interface Mount
  extends Pick<
    TypeOf<typeof mountType>,
    'Source' | 'Target' | 'ReadOnly' | 'VolumeOptions' | 'TmpfsOptions'
  > {
  readonly Type: MountType;
  readonly BindOptions?: { readonly Propagation?: string; readonly NonRecursive?: boolean };
}

export type SecretReference = TypeOf<typeof secretReferenceType>;
export type ConfigReference = TypeOf<typeof configReferenceType>;
export type FileTarget = NonNullable<SecretReference['File']>;
export type Healthcheck = NonNullable<ContainerSpec['Healthcheck']>;

export interface ContainerSpec
  extends Omit<TypeOf<typeof containerType>, 'Privileges' | 'Mounts' | 'Isolation' | 'Init'> {
  readonly Privileges?: Readonly<Record<string, unknown>> | null;
  readonly Mounts?: readonly Mount[];
  readonly Isolation?: string;
  readonly Init?: boolean | null;
  /** Registry credentials (base64url JSON of X-Registry-Auth); stored with the spec, never shown by the API. */
  readonly PullOptions?: { readonly RegistryAuth: string };
  /** The local images that the name resolves to on each platform, if no registry has it. Managers resolve them; clients cannot set them. */
  readonly LocalImages?: readonly LocalImage[];
}

export interface LocalImage {
  /** The platform, such as `linux/amd64`. */
  readonly platform: string;
  /** A key that is equal for equal images, whichever image store the engine uses. */
  readonly key: string;
  /** The image's ID in the engine on which it was found. */
  readonly id: string;
}

export interface NetworkAttachmentConfig {
  readonly Target: string;
  readonly Aliases?: readonly string[];
  readonly DriverOpts?: Labels;
  /** The address that a user requested for an attached container; tasks of services have none. */
  readonly Address?: string;
}

/** The replica that a `natswarm run` copies. The fields have the names of a task's fields. */
export interface Original {
  readonly serviceId: string;
  readonly serviceName: string;
  readonly serviceLabels: Labels;
  readonly slot: number;
}

export interface TaskSpec {
  readonly ContainerSpec: ContainerSpec;
  /** Present only if `Runtime` is `plugin`. */
  readonly PluginSpec?: PluginSpec;
  readonly Resources?: ResourceRequirements;
  readonly RestartPolicy?: RestartPolicy;
  readonly Placement?: Placement;
  readonly Networks?: readonly NetworkAttachmentConfig[];
  readonly LogDriver?: { readonly Name: string; readonly Options?: Labels };
  readonly ForceUpdate: number;
  readonly Runtime?: string;
  /** Present in the job of a `natswarm run`. Only the leader sets it, and Docker's API does not show it. */
  readonly CopyOf?: Original;
}

export interface UpdateConfig extends TypeOf<typeof updateConfigType> {
  readonly FailureAction?: 'pause' | 'continue' | 'rollback';
  readonly Order?: 'stop-first' | 'start-first';
}

export interface PortConfig {
  readonly Name?: string;
  readonly Protocol: 'tcp' | 'udp' | 'sctp';
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode: 'ingress' | 'host';
}
export interface EndpointSpec {
  readonly Mode?: 'vip' | 'dnsrr';
  readonly Ports?: readonly PortConfig[];
}

/** A service's mode. Exactly one of the fields is set. */
export interface ServiceMode {
  readonly Replicated?: { readonly Replicas: number };
  readonly Global?: Readonly<Record<string, never>>;
  readonly ReplicatedJob?: ReplicatedJob;
  readonly GlobalJob?: Readonly<Record<string, never>>;
}
export interface ReplicatedJob {
  readonly MaxConcurrent: number;
  readonly TotalCompletions: number;
}

export interface ServiceSpec extends Annotations {
  readonly TaskTemplate: TaskSpec;
  readonly Mode: ServiceMode;
  readonly UpdateConfig?: UpdateConfig;
  readonly RollbackConfig?: UpdateConfig;
  readonly EndpointSpec?: EndpointSpec;
  /**
   * Present while the service runs an image that was shipped to it: the image that an administrator has last deployed. It is part of the
   * spec, so that every rollback restores it with the image. Only the leader sets it, and Docker's API does not show it.
   */
  readonly DeployedImage?: Pick<ContainerSpec, 'Image' | 'LocalImages'>;
}

export type NodeRole = 'worker' | 'manager';
export type Availability = 'active' | 'pause' | 'drain';
export interface NodeSpec {
  readonly Name?: string;
  readonly Labels: Labels;
  readonly Role: NodeRole;
  readonly Availability: Availability;
}

export interface ExternalCa {
  readonly Protocol: string;
  readonly URL: string;
  readonly Options?: Labels;
  readonly CACert?: string;
}
/** Swarm.Spec of Docker's API. */
export interface ClusterSpec extends Annotations {
  readonly Orchestration: { readonly TaskHistoryRetentionLimit: number };
  readonly Raft: {
    readonly SnapshotInterval: number;
    readonly KeepOldSnapshots: number;
    readonly LogEntriesForSlowFollowers: number;
    readonly ElectionTick: number;
    readonly HeartbeatTick: number;
  };
  readonly Dispatcher: { readonly HeartbeatPeriod: number };
  readonly CAConfig: {
    readonly NodeCertExpiry: number;
    readonly ExternalCAs?: readonly ExternalCa[];
    readonly ForceRotate?: number;
  };
  readonly TaskDefaults: Readonly<Record<string, never>>;
  readonly EncryptionConfig: { readonly AutoLockManagers: boolean };
}
