import type { LogForm, ManagerPlace, Node } from '../../model/objects.ts';
import type { NodeSpec } from '../../model/spec.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/**
 * The topology of the state log, and the managers that take part in it. The log is standalone (`alone`) with one manager, and clustered
 * (`several`) with more. nats-server cannot convert between the two, so each change closes the log and starts a new generation.
 */

/** The log's generation and topology if the cluster's state records none. */
export const firstForm: LogForm = { generation: 1, form: 'alone' };

/** Returns the log's present generation and topology. It is `closed` once the state names the next generation. */
export const formOf = (view: View): LogForm & { readonly closed: boolean } => {
  const log = view.cluster()?.log ?? firstForm;
  return { generation: log.generation, form: log.form, closed: 'next' in log };
};

/** Reports whether the log of `generation` is closed, so that nothing more is written to it. */
export const isClosed = (view: View, generation: number): boolean =>
  (view.cluster()?.log?.next?.generation ?? 0) > generation;

/** Returns the present clustered generation, or the one that will begin with a second manager. */
export function clusteredGeneration(view: View): LogForm {
  const next = view.cluster()?.log?.next;
  const { generation, form } = next ?? formOf(view);
  return { generation: form === 'several' ? generation : generation + 1, form: 'several' };
}

/** The generation and the last record that a manager reports. */
interface ReportedPosition {
  readonly generation: number;
  readonly index: number;
}

/** Sorts managers' reports, the newest generation and record first, because a manager that was left behind reports an old generation. */
export const bestInformedFirst = <T extends { readonly offer: ReportedPosition }>(
  found: readonly T[],
): readonly T[] =>
  [...found].sort(({ offer: a }, { offer: b }) => b.generation - a.generation || b.index - a.index);

/** A manager that has reported its addresses, and so takes part in the log. */
export type PlacedManager = Node & { readonly manager: ManagerPlace };
const isPlaced = (node: Node): node is PlacedManager => node.manager !== undefined;

/** Returns the managers that have reported their addresses, including those that are joining or leaving. */
export const placedManagers = (view: View): readonly PlacedManager[] =>
  [...view.managers()].filter(isPlaced);

/**
 * Reports whether the manager is leaving the log. Leaving cannot be cancelled once it has begun: a node that is promoted again
 * meanwhile still leaves, and then gets a new membership.
 */
export const isLeaving = ({ spec, manager }: PlacedManager): boolean =>
  spec.Role === 'worker' || manager.leaving === true;

/** Reports whether the node counts for majorities. */
export const isVoter = (node: Node): boolean =>
  node.manager !== undefined && node.manager.joining !== true;

/** Reports whether this manager is leaving while another voter stays, which should then take over as the leader. */
export const shouldYieldLeadership = (view: View, self: string): boolean => {
  const placed = placedManagers(view);
  const isSelfLeaving = placed.some((node) => node.id === self && isLeaving(node));
  return isSelfLeaving && placed.some((node) => isVoter(node) && !isLeaving(node));
};

/** What a manager's server must know about another one. */
export interface RoutePeer {
  readonly nodeId: string;
  readonly addr: string;
  readonly bus: string;
  /** `host:port` for the servers of other managers. */
  readonly route: string;
  /** Digests of the public keys with which its server may connect. */
  readonly pins: readonly string[];
}

/** Returns the nats-servers that may be part of the log's group, one for each manager. */
export const routePeers = (view: View): readonly RoutePeer[] =>
  placedManagers(view).map(({ id, pins = [], manager: { addr, bus, route } }) => ({
    nodeId: id,
    addr,
    bus,
    route,
    pins,
  }));

/**
 * Returns the changes that start a generation. A standalone generation ends the log membership of all other managers.
 * They become workers, and can rejoin as workers, except for those that keep their role (`staysManager`).
 */
export function enterGeneration(view: View, self: string, form: LogForm): readonly Change[] {
  const cluster = view.cluster();
  const recorded = cluster?.log ?? firstForm;
  // Nothing changes if the state already records this generation, and has not closed it.
  if (cluster === undefined || (recorded.generation === form.generation && !('next' in recorded)))
    return [];
  const otherManagers =
    form.form === 'several' ? [] : placedManagers(view).filter(({ id }) => id !== self);
  return [
    { op: 'patch', kind: 'cluster', id: cluster.id, fields: { log: form } },
    ...otherManagers.map((node) => membershipEnded(node, staysManager(node) ? node.spec : worker)),
  ];
}

const worker = { Role: 'worker' } as const;

/**
 * Reports whether the node keeps its role in a standalone generation, because it was joining, or was promoted again while it left.
 * It requests a new membership once it knows this generation.
 */
const staysManager = ({ spec, manager }: PlacedManager): boolean =>
  spec.Role === 'manager' && (manager.leaving === true || manager.joining === true);

/**
 * Ends a manager's log membership. The node becomes a worker, or a manager without membership. An unchanged spec is not written, so that
 * clients which have just read it can still change it.
 */
export const membershipEnded = ({ id, spec }: Node, as: Pick<NodeSpec, 'Role'> = spec): Change =>
  patchNode(id, {
    role: as.Role,
    ...(as.Role !== spec.Role && { spec: { ...spec, Role: as.Role } }),
    manager: undefined,
    pins: undefined,
    pinsSeenAt: undefined,
  });

/** Reports whether a manager can help to commit a record, as far as the leader knows. */
export const countsForQuorum = ({ manager }: Node): boolean =>
  manager?.reachability === 'reachable' && manager.stall === undefined;
