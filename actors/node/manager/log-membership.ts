import {
  type RoutePeer,
  routePeers,
  clusteredGeneration,
} from '../../../domain/managers/membership/form.ts';
import type { LogForm } from '../../../domain/model/objects.ts';
import type { View } from '../../../domain/store/view.ts';

/** A manager's place in the state log, as stored on its disk: the generation, the topology, and whether it is founding or joining. */
export interface LogMembership {
  readonly nodeId: string;
  /** Generation of the log that this manager's store belongs to (docs/internals/state-log.md); 0 while none is known. */
  readonly generation: number;
  /** The topology: `alone` (standalone, the default) or `several` (clustered). */
  readonly form?: LogForm['form'];
  /** Set while this manager begins the generation and its log does not exist yet. `after` is the last sequence of the previous one. */
  readonly founding?: { readonly after: number };
  /** Set while this manager is joining, and gets its state from another one. */
  readonly joining?: true;
}

/** Reports whether a new membership requires another server or another copy of the log. */
export const requiresRestart = (from: LogMembership, to: LogMembership): boolean =>
  to.generation !== from.generation ||
  to.form !== from.form ||
  (to.joining === true && from.joining === undefined);

/** How managers must keep their keys on the disk, by the cluster's `version`. */
export interface KeyLock {
  readonly version: number;
  /** The unlock key, `SWMKEY-1-…`. If absent, the keys are stored unencrypted. */
  readonly unlockKey?: string;
}

/** Another manager's description of the current log, with everything that is needed to join it. */
export interface LogOffer extends LogForm {
  /** Signs the bus' user JWTs: every manager authenticates clients for the others' servers. */
  readonly busIssuerSeed: string;
  readonly peers: readonly RoutePeer[];
  readonly lock: KeyLock;
  /** The index of the state from which the offer is made. */
  readonly index: number;
  /** The generation of the manager that makes the offer. */
  readonly current: number;
}

export function lockOf(view: View): KeyLock {
  const cluster = view.cluster();
  if (cluster === undefined) return { version: 0 };
  const { meta, unlockKey } = cluster;
  return { version: meta.version, ...(unlockKey !== undefined && { unlockKey }) };
}

/** Returns the offer for other managers. `current` is the generation of the manager whose state `view` is. */
export function logOffer(view: View, current: number): LogOffer {
  const { generation, form } = clusteredGeneration(view);
  return {
    generation,
    form,
    busIssuerSeed: view.cluster()?.busIssuerSeed ?? '',
    peers: routePeers(view),
    lock: lockOf(view),
    index: view.index,
    current,
  };
}
