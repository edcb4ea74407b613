import type { View } from '../../store/view.ts';
import { trustedRootsPem } from './signing.ts';

/** The roots and managers of the cluster, which every node must know to stay in it. */
export interface Membership {
  /** Trusted roots, PEM; the present one first. */
  readonly roots: string;
  /** The managers, by ID; `addr` is the join listener's, `bus` the bus server's `host:port`. */
  readonly managers: readonly ManagerAddress[];
}
export interface ManagerAddress {
  readonly nodeId: string;
  readonly addr: string;
  readonly bus: string;
}

/** Returns the cluster's trusted roots and managers, or undefined before the cluster is initialized. */
export function membershipOf(view: View): Membership | undefined {
  const cluster = view.cluster();
  if (cluster === undefined) return undefined;
  const managers: ManagerAddress[] = [];
  for (const { id, manager } of view.managers())
    if (manager !== undefined && manager.joining !== true)
      managers.push({ nodeId: id, addr: manager.addr, bus: manager.bus });
  return { roots: trustedRootsPem(cluster), managers };
}
