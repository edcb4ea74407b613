// Objects of the Docker Engine API as clients receive them from natswarm or dockerd: the fields that natswarm reads.

import type { Labels } from './spec.ts';

interface Versioned {
  readonly ID: string;
  readonly Version: { readonly Index: number };
}

export interface ApiNode extends Versioned {
  readonly Spec: {
    readonly Name?: string;
    readonly Role: 'manager' | 'worker';
    readonly Availability: string;
    readonly Labels?: Labels | null;
  };
  readonly Description: {
    readonly Hostname: string;
    readonly Platform?: { readonly Architecture?: string; readonly OS?: string };
    readonly Engine?: { readonly Labels?: Labels | null };
  };
  readonly Status: { readonly State: string; readonly Addr?: string };
  readonly ManagerStatus?: { readonly Leader?: boolean };
}

export interface ApiMount {
  readonly Type?: string;
  readonly Source?: string;
  readonly Target?: string;
  readonly ReadOnly?: boolean;
  readonly VolumeOptions?: {
    readonly NoCopy?: boolean;
    readonly Labels?: Labels;
    readonly DriverConfig?: { readonly Name?: string; readonly Options?: Labels };
  };
}
interface Attachment {
  readonly Target?: string;
}
export interface Port {
  readonly Protocol?: string;
  readonly TargetPort?: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}
/** A service's reference to a secret or a config. */
interface Reference {
  readonly File?:
    | {
        readonly Name?: string;
        readonly UID?: string;
        readonly GID?: string;
        readonly Mode?: number;
      }
    | null
    | undefined;
  readonly SecretID?: string;
  readonly SecretName?: string;
  readonly ConfigID?: string;
  readonly ConfigName?: string;
}
/** A service's spec. */
export interface Spec {
  readonly Name: string;
  readonly Labels?: Labels | null;
  readonly Mode: {
    readonly Replicated?: { readonly Replicas?: number };
    readonly Global?: object;
    readonly ReplicatedJob?: { readonly TotalCompletions?: number };
    readonly GlobalJob?: object;
  };
  readonly TaskTemplate: {
    readonly LogDriver?: { readonly Name?: string } | null;
    readonly ContainerSpec?: {
      readonly Image?: string;
      readonly Command?: readonly string[] | null | undefined;
      readonly Labels?: Labels | null;
      /** `StartPeriod` is in ns. */
      readonly Healthcheck?: { readonly StartPeriod?: number } | null | undefined;
      readonly Mounts?: readonly ApiMount[] | null;
      readonly Secrets?: readonly Reference[] | null | undefined;
      readonly Configs?: readonly Reference[] | null | undefined;
    };
    readonly RestartPolicy?: {
      readonly Condition?: string;
      /** ns. */
      readonly Delay?: number;
      readonly MaxAttempts?: number;
    };
    readonly Placement?: { readonly Constraints?: readonly string[] | null };
    readonly Networks?: readonly Attachment[] | null;
  };
  readonly UpdateConfig?: { readonly Monitor?: number } | undefined;
  /** Where old clients put networks. */
  readonly Networks?: readonly Attachment[] | null;
  readonly EndpointSpec?: { readonly Mode?: string; readonly Ports?: readonly Port[] | null };
}
export interface ApiService extends Versioned {
  readonly CreatedAt?: string;
  readonly Spec: Spec;
  readonly PreviousSpec?: Spec;
  readonly Endpoint?: { readonly Ports?: readonly Port[] | null };
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks?: number;
  };
  readonly JobStatus?: Pick<ApiTask, 'JobIteration'> & {
    readonly LastExecution?: string;
    readonly Result?: { readonly Outcome: string };
    readonly Dispatch?: { readonly Template: string; readonly Key: string; readonly Stage: string };
  };
  readonly UpdateStatus?: {
    readonly State: string;
    readonly Message?: string;
    readonly StartedAt?: string;
  };
}

export interface ApiTask {
  readonly UpdatedAt?: string;
  readonly ID?: string;
  readonly ServiceID: string;
  readonly Slot?: number;
  readonly CreatedAt: string;
  readonly DesiredState?: string;
  readonly JobIteration?: { readonly Index?: number };
  readonly Spec?: object;
  readonly Status: {
    readonly Timestamp?: string;
    readonly State: string;
    readonly Message?: string;
    readonly Err?: string;
    /** natswarm only: the code of some errors. */
    readonly Reason?: string | undefined;
    readonly ContainerStatus?: { readonly ContainerID?: string; readonly ExitCode?: number };
  };
  readonly NodeID?: string;
  /** natswarm only: the task has failed, belongs to no slot, and is kept only so that its log can be read. */
  readonly IsEvidence?: boolean | undefined;
}

/** Omits the failed tasks that are kept for their logs, which are irrelevant to a service's present health and placement. */
export const withoutEvidence = <T>(listed: readonly T[]): readonly T[] =>
  listed.filter((one) => !(one as Partial<ApiTask>).IsEvidence);

export interface ApiNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: string;
  readonly EnableIPv4?: boolean;
  readonly EnableIPv6?: boolean;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Options?: Labels | null;
    readonly Config?: readonly { readonly Subnet?: string; readonly Gateway?: string }[] | null;
  };
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly ConfigFrom?: { readonly Network?: string };
  readonly Options?: Labels | null;
  readonly Labels?: Labels | null;
}

/** A secret or a config. */
export interface ApiFile {
  readonly ID: string;
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: Labels | null;
    readonly Data?: string;
    readonly Driver?: object;
    readonly Templating?: { readonly Name: string };
  };
}

/** What a service, secret, config and network have in common. Networks have `Id` and `Name` instead of `ID` and `Spec`. */
export type ApiObject = Partial<ApiFile & Pick<ApiNetwork, 'Id' | 'Name'>>;

/** A volume of the cluster, which a CSI plugin provides. */
export interface ApiVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Options?: Labels | null;
  readonly Labels?: Labels | null;
  readonly ClusterVolume: Versioned & {
    readonly Spec: {
      readonly Group?: string;
      readonly AccessMode?: { readonly Scope?: string; readonly Sharing?: string };
      readonly Secrets?: readonly { readonly Key?: string; readonly Secret?: string }[] | null;
      readonly Availability?: string;
    };
    /** Absent until the plugin has created it. */
    readonly Info?: { readonly VolumeID?: string };
    readonly PublishStatus?:
      | readonly {
          readonly NodeID?: string;
          readonly State?: string;
          readonly PublishContext?: Labels;
        }[]
      | null;
  };
}

export interface ApiCluster extends Versioned {
  readonly Spec: {
    readonly Labels?: Labels | null;
    readonly Orchestration?: object;
    readonly Dispatcher?: object;
    readonly CAConfig?: { readonly NodeCertExpiry?: number; readonly ExternalCAs?: unknown };
    readonly EncryptionConfig?: { readonly AutoLockManagers?: boolean };
  };
  readonly DefaultAddrPool?: readonly string[] | null;
  readonly SubnetSize?: number;
  readonly DataPathPort?: number;
}

export interface ApiContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly Labels?: Labels;
  readonly Mounts?: readonly { readonly Source?: string }[];
  readonly NetworkSettings: {
    readonly Networks?: Readonly<Record<string, Record<'IPAddress' | 'NetworkID', string>>> | null;
  };
}

/** Appends filters to the path of one of Docker's list endpoints. */
export const filtered = (path: string, filters: Readonly<Record<string, readonly string[]>>) =>
  `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`;
