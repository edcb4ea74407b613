/** A swarm in the field names of Docker's API, as far as a migration needs it. */
import type { Labels } from './spec.ts';

export interface FoundNode {
  readonly ID: string;
  readonly Spec: {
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

export interface FoundMount {
  readonly Type?: string;
  readonly Source?: string;
  readonly Target?: string;
  readonly ReadOnly?: boolean;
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
interface Reference {
  readonly SecretID?: string;
  readonly SecretName?: string;
  readonly ConfigID?: string;
  readonly ConfigName?: string;
}
export interface Spec {
  readonly Name: string;
  readonly Labels?: Labels | null;
  readonly Mode: {
    readonly Replicated?: object;
    readonly Global?: object;
    readonly ReplicatedJob?: { readonly TotalCompletions?: number };
    readonly GlobalJob?: object;
  };
  readonly TaskTemplate: {
    readonly ContainerSpec?: {
      readonly Image?: string;
      readonly Mounts?: readonly FoundMount[] | null;
      readonly Secrets?: readonly Reference[] | null | undefined;
      readonly Configs?: readonly Reference[] | null | undefined;
    };
    readonly Placement?: { readonly Constraints?: readonly string[] | null };
    readonly Networks?: readonly Attachment[] | null;
  };
  /** Where old clients put networks. */
  readonly Networks?: readonly Attachment[] | null;
  readonly EndpointSpec?: { readonly Mode?: string; readonly Ports?: readonly Port[] | null };
}
export interface FoundService {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: Spec;
  readonly Endpoint?: { readonly Ports?: readonly Port[] | null };
  readonly ServiceStatus?: { readonly RunningTasks: number; readonly CompletedTasks?: number };
}

export interface FoundTask {
  readonly ServiceID: string;
  readonly NodeID?: string;
}

export interface FoundNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: string;
  readonly EnableIPv6?: boolean;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Options?: Labels | null;
    readonly Config?: readonly object[] | null;
  };
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly ConfigFrom?: { readonly Network?: string };
  readonly Options?: Labels | null;
  readonly Labels?: Labels | null;
}

export interface FoundFile {
  readonly ID: string;
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: Labels | null;
    readonly Data?: string;
    readonly Driver?: object;
    readonly Templating?: { readonly Name: string };
  };
}

/** A volume of the cluster, which a CSI plugin provides. */
export interface FoundVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Options?: Labels | null;
  readonly Labels?: Labels | null;
  readonly ClusterVolume: {
    readonly ID: string;
    readonly Version: { readonly Index: number };
    readonly Spec: {
      readonly Group?: string;
      readonly AccessMode?: { readonly Scope?: string; readonly Sharing?: string };
      readonly Secrets?: readonly { readonly Key?: string; readonly Secret?: string }[] | null;
      readonly Availability?: string;
    };
    /** Absent until the plugin has created it. */
    readonly Info?: { readonly VolumeID?: string };
    readonly PublishStatus?:
      | readonly { readonly NodeID?: string; readonly PublishContext?: Labels }[]
      | null;
  };
}

export interface FoundCluster {
  readonly ID: string;
  readonly Spec: {
    readonly Labels?: Labels | null;
    readonly Orchestration?: object;
    readonly Dispatcher?: object;
    readonly CAConfig?: { readonly NodeCertExpiry?: number; readonly ExternalCAs?: unknown };
    readonly EncryptionConfig?: { readonly AutoLockManagers?: boolean };
  };
  readonly DefaultAddrPool?: readonly string[] | null;
  readonly SubnetSize?: number;
}

export interface FoundSwarm {
  readonly cluster: FoundCluster;
  readonly nodes: readonly FoundNode[];
  readonly services: readonly FoundService[];
  /** Tasks whose desired state is running. */
  readonly tasks: readonly FoundTask[];
  readonly networks: readonly FoundNetwork[];
  readonly secrets: readonly FoundFile[];
  readonly configs: readonly FoundFile[];
  readonly volumes: readonly FoundVolume[];
  /** It is natswarm's, and moves to Docker Swarm. */
  readonly isNatswarm: boolean;
}
