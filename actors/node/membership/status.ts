import { errorText } from '../../../domain/common/errors.ts';
import { isManager, type NodeIdentity } from '../identity.ts';

/** A part of the node, as the log and the actors' tree name it. */
export type PartId = 'bus-server' | 'bus-auth' | 'manager' | 'join-listener' | 'renewal' | 'agent';

/** Sent by the node's parts to the membership's machine. */
export type PartEvent =
  /** The node's parts are starting with this identity, or the manager's membership in the state log has changed. */
  | { readonly type: 'part.placed'; readonly identity: NodeIdentity }
  /** All parts are about to end. */
  | { readonly type: 'part.removed' }
  | { readonly type: 'part.up'; readonly part: PartId }
  | { readonly type: 'part.failed'; readonly part: PartId; readonly error: unknown }
  /** Something else about the node has changed. */
  | { readonly type: 'part.status'; readonly status: Partial<Omit<NodeStatus, 'failures'>> };

/** What the node knows about its parts. */
export interface NodeStatus {
  /** Why parts do not run, by part. */
  readonly failures: Readonly<Partial<Record<PartId, string>>>;
  /** What is missing before the manager is a member of the log; '' for nothing. */
  readonly waitsFor: string;
  /** Why this version cannot run the manager; '' if it can. */
  readonly unsupported: string;
  readonly isWorker: boolean;
  /** Whether this manager is a full member of the state log, neither joining nor founding it. */
  readonly hasPlace: boolean;
  readonly isRunning: boolean;
  /** Whether the manager is restarting, with another log membership or with other files. */
  readonly isMoving: boolean;
  readonly hasSession: boolean;
  /** Whether the node has its certificate, but not all of its parts have come up yet. */
  readonly isArriving: boolean;
  /** Why a join in the background has failed. */
  readonly joinError: string;
  /** Why the engine could not be described; '' if it was. */
  readonly engine: string;
  readonly encryptsNetworks: boolean;
  /** Why the node cannot set up its overlay networks; '' if it can. */
  readonly networkError: string;
}

export const initialStatus: NodeStatus = {
  failures: {},
  waitsFor: '',
  unsupported: '',
  isWorker: false,
  hasPlace: false,
  isRunning: false,
  isMoving: false,
  hasSession: false,
  isArriving: false,
  joinError: '',
  engine: '',
  encryptsNetworks: false,
  networkError: '',
};

/** Reports whether a join is complete: the node has a session with the leader, and a manager also runs and is a member of the log. */
export const hasArrived = (status: NodeStatus): boolean =>
  status.hasSession && (status.isWorker || (status.hasPlace && status.isRunning));

/** Returns what a joining node is waiting for, or '' for nothing. */
export function arrivalWarning(
  { waitsFor, isArriving, engine }: NodeStatus,
  isConnected: boolean,
  buses: () => readonly string[],
): string {
  if (waitsFor !== '') return `the manager is being prepared: ${waitsFor}`;
  if (!isArriving) return '';
  return isConnected ? engine : `no bus of a manager can be reached yet: ${buses().join(', ')}`;
}

export const hasManagerFailed = ({ failures }: NodeStatus): boolean =>
  failures['bus-server'] !== undefined || failures.manager !== undefined;

/** Applies a part's event to the status. Clears `isArriving` as soon as the join is complete. */
export function nextStatus(status: NodeStatus, event: PartEvent): NodeStatus {
  const next = { ...status, ...changeOf(status, event) };
  return next.isArriving && hasArrived(next) ? { ...next, isArriving: false } : next;
}

function changeOf({ failures }: NodeStatus, event: PartEvent): Partial<NodeStatus> {
  switch (event.type) {
    case 'part.placed': {
      const { generation, joining, founding } = event.identity;
      const isWorker = !isManager(event.identity);
      const hasPlace = generation > 0 && joining === undefined && founding === undefined;
      const waitsFor = isWorker || hasPlace ? '' : 'it is locating its position in the state log';
      return { isWorker, hasPlace, waitsFor, unsupported: '', isMoving: false };
    }
    case 'part.removed':
      return { failures: {}, waitsFor: '', hasPlace: false, isMoving: false };
    case 'part.up': {
      const { [event.part]: _, ...others } = failures;
      return { failures: others };
    }
    case 'part.failed':
      return { failures: { ...failures, [event.part]: errorText(event.error) } };
    case 'part.status':
      return event.status;
  }
}
