import type { Stored } from './objects.ts';
import type { Labels } from './spec.ts';

/** Where the data of a local volume is. The record outlives the services that use the volume. */
export interface VolumeHome extends Stored {
  /** The volume's name. */
  readonly id: string;
  readonly copies: readonly VolumeCopy[];
  /** The last search of the nodes, while the volume has no live copy. */
  readonly survey?: { readonly at: number; readonly silent: readonly string[] } | undefined;
  /** The nodes mount it from network storage or through a plugin, so it has no home. */
  readonly isShared?: boolean | undefined;
  /** A user has accepted that the volume starts empty. */
  readonly isReleased?: true | undefined;
  /** For an anonymous volume: `serviceId.slot`. */
  readonly anonymousOf?: string;
  readonly transfer?: VolumeTransfer | undefined;
  readonly lastTransfer?: { readonly id: string; readonly error?: string };
  readonly lastBackupAt?: number;
}

/**
 * - `live`: a home. A volume has several if its users are spread over nodes.
 * - `found`: existed before natswarm placed a task on it.
 * - `abandoned`: its tasks have continued on another node without it.
 * - `replaced`: a user has chosen other data.
 * - `moved`: the source of a completed move.
 * - `partial`: the target of an incomplete transfer.
 */
export type CopyState = 'live' | 'found' | 'abandoned' | 'replaced' | 'moved' | 'partial';

export interface VolumeCopy {
  readonly nodeId: string;
  /** For messages after the node was removed. */
  readonly hostname: string;
  readonly state: CopyState;
  /** The slots that belong here, as `service.slot`. */
  readonly users: readonly string[];
  /** When it was known to exist, ms; absent until a task has started on it. */
  readonly confirmedAt?: number;
  /** A slot that has continued elsewhere without this data, until a user acknowledges that. */
  readonly leftBy?: string | undefined;
  readonly bytes?: number;
  /** Its node is to delete it. */
  readonly isPruned?: true | undefined;
  /** Why its node could not delete it. */
  readonly error?: string | undefined;
}

export type TransferSource =
  | { readonly kind: 'move'; readonly from: string }
  | { readonly kind: 'import' }
  | {
      readonly kind: 'restore';
      readonly volume: string;
      readonly secret: string;
      readonly snapshot: string;
    };

/** The volume's users run until `stop`. */
export const transferSteps = ['inspect', 'prepare', 'copy', 'stop', 'finish'] as const;

/** Brings data to a node, which then becomes the home. Volumes that move together have the same `id` and `step`. */
export interface VolumeTransfer {
  readonly id: string;
  readonly source: TransferSource;
  readonly to: string;
  readonly mayOverwrite: boolean;
  readonly step: (typeof transferSteps)[number];
  readonly facts?: VolumeFacts;
  readonly copiedBytes?: number;
}

/** What the source of a move reports before the first copy. */
export interface VolumeFacts {
  readonly bytes: number;
  readonly labels: Labels;
  /** By the source's clock, ms. Files that change later are compared again. */
  readonly at: number;
}
