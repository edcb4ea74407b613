import type { Topology } from './csi.ts';
import type { Stored } from './objects.ts';
import type { Annotations, Labels } from './spec.ts';

export interface VolumeAccessMode {
  readonly Scope: 'single' | 'multi';
  readonly Sharing: 'none' | 'readonly' | 'onewriter' | 'all';
  readonly MountVolume?: { readonly FsType?: string; readonly MountFlags?: readonly string[] };
  readonly BlockVolume?: Readonly<Record<string, never>>;
}

/** A volume that a CSI plugin provides, in the field names of Docker's API. Only the availability and the labels change. */
export interface VolumeSpec extends Annotations {
  readonly Driver: { readonly Name: string; readonly Options?: Labels };
  readonly Group?: string;
  readonly AccessMode: VolumeAccessMode;
  readonly AccessibilityRequirements?: {
    readonly Requisite?: readonly Topology[];
    readonly Preferred?: readonly Topology[];
  };
  readonly CapacityRange?: { readonly RequiredBytes: number; readonly LimitBytes: number };
  /** IDs of secrets, by the plugin's names for them. */
  readonly Secrets?: readonly { readonly Key: string; readonly Secret: string }[];
  readonly Availability: 'active' | 'pause' | 'drain';
}

/** The volume as its plugin has created it. */
export interface VolumeInfo {
  /** The plugin's ID for the volume. */
  readonly VolumeID: string;
  readonly CapacityBytes?: number;
  readonly VolumeContext?: Labels;
  readonly AccessibleTopology?: readonly Topology[];
}

/**
 * The states of a volume on one node, in order. `published`: the plugin's controller has attached it, and tasks mount it.
 * A volume that no task uses leaves the node first, and then the controller detaches it.
 */
export type PublishState =
  'pending-publish' | 'published' | 'pending-node-unpublish' | 'pending-controller-unpublish';

export interface VolumePublication {
  readonly nodeId: string;
  readonly state: PublishState;
  /** The plugin's ID of the node, with which it is detached even if the node has been removed. */
  readonly pluginNode?: string;
  /** Why the last attempt at the next step has failed. */
  readonly error?: string;
  /** The publish context, which the controller passes to the node's plugin. */
  readonly context?: Labels;
}

export interface ClusterVolume extends Stored {
  readonly spec: VolumeSpec;
  /** Absent until the plugin has created it. */
  readonly info?: VolumeInfo;
  readonly publications: readonly VolumePublication[];
  /** Why the plugin has not created or removed it yet. */
  readonly error?: string;
  /** A user has removed it, and the plugin has not yet. */
  readonly isRemoved?: true;
}
