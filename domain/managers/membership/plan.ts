import { majorityOf } from '../../common/majority.ts';
import type { LogForm } from '../../model/objects.ts';
import type { Reason } from '../../model/reason.ts';
import type { View } from '../../store/view.ts';
import {
  formOf,
  isLeaving,
  isVoter,
  shouldYieldLeadership,
  type PlacedManager,
  placedManagers,
} from './form.ts';

/**
 * Plans which managers' nats-servers hold a replica of the state log, as managers are promoted, demoted or lose their disks.
 *
 * - "Replica" and "copy" both mean one server's copy of the log.
 * - A "placed" manager has reported its addresses. A "voter" is a manager that has finished joining, and so counts for majorities.
 * - A "leaving" manager has been demoted, or is marked as leaving. All other placed managers are "staying".
 * - The log is standalone (`alone`) or clustered (`several`). Switching the form closes the log's generation, and begins a new generation.
 * - There are two leaders: the swarm's leader (`self`) runs this plan, and the log's leader (`survey.leader`) is elected by JetStream.
 */

/** One nats-server in the JetStream cluster that stores the state log. */
export interface LogServer {
  /** Its ID in JetStream. A manager that has lost its disk returns with another one. */
  readonly peer: string;
  /** The ID of its node, or '' if the server has been silent since the present leader of the servers was elected. */
  readonly nodeId: string;
  readonly online: boolean;
  /** Its copy of the log; `behind` while it is incomplete. */
  readonly copy: 'none' | 'behind' | 'current';
  /** Its replica has every record. JetStream calls a new replica `current` only after the next record, or after two heartbeats. */
  readonly hasAllRecords?: boolean;
  /** The last record in its replica; 0 if the replica is out of service, and absent if that is unknown. */
  readonly lastRecord?: number | undefined;
}
/** The state of the log's servers, as JetStream reports it. The "group" below is the Raft group of these servers. */
export interface LogSurvey {
  /** The configured number of copies. */
  readonly replicas: number;
  readonly servers: readonly LogServer[];
  /** The node whose server leads the log; '' without a leader. */
  readonly leader: string;
  /** Describes what is not settled; absent when all servers are up, current and agree. */
  readonly unsettled?: string;
  /** Describes what is not settled among the online servers. While it is set, nothing may be changed. */
  readonly unsettledUp?: string;
}

/** JetStream supports at most five copies. Further managers read the log and forward commands. */
export const replicasMax = 5;

/** The leader's next step to bring the log to the right servers. */
export type MemberStep =
  | { readonly step: 'none' }
  | { readonly step: 'wait'; readonly why: Reason }
  /** Close this generation, and begin the next one here. */
  | { readonly step: 'close'; readonly form: LogForm['form'] }
  /** Mark a manager as leaving, after which its server may be removed. */
  | { readonly step: 'mark-leaving'; readonly nodeId: string }
  /** End the manager's log membership: it becomes a worker, or gets a new membership. */
  | { readonly step: 'release'; readonly nodeId: string }
  /** Remove a server from the group, because it will not return or its manager leaves. */
  | { readonly step: 'forget'; readonly server: string }
  | { readonly step: 'replicas'; readonly count: number }
  /** Let another server lead the log, so that one host does not have both leaders, or because the present one leaves. */
  | { readonly step: 'lead-elsewhere' }
  /** Let another manager lead, because this one becomes a worker. */
  | { readonly step: 'yield' };

const none: MemberStep = { step: 'none' };
const wait = (why: Reason): MemberStep => ({ step: 'wait', why });
const waitSettled = (detail: string): MemberStep => wait({ kind: 'log-unsettled', detail });

/**
 * Plans the next step from the state and the group alone, so that any leader can continue. Changes are made one at a time, and only
 * while the group is settled (docs/internals/state-log.md).
 * @param self the leader's node
 * @param survey the log's servers; not used for a standalone log
 */
export function planMembers(view: View, self: string, survey: LogSurvey | undefined): MemberStep {
  const { form, closed } = formOf(view);
  if (closed) return none;
  const placed = placedManagers(view);
  const leaving = placed.filter(isLeaving);
  const staying = placed.filter((node) => !isLeaving(node));
  if (shouldYieldLeadership(view, self)) return { step: 'yield' };
  const isSelfLeaving = leaving.some(({ id }) => id === self);
  // The last manager cannot leave, because nobody would hold the log.
  if (isSelfLeaving && staying.length === 0) return none;
  // A leader that is leaving gets here only if its successor cannot vote yet. Until the successor can vote, no manager leaves.
  const leavingNow = isSelfLeaving ? [] : leaving;
  return form === 'alone'
    ? planStandalone(self, staying, leavingNow)
    : planClustered(view, self, staying, leavingNow, survey);
}

/** Plans the next step for a standalone log: it releases a leaving manager, or switches to a clustered log for a second manager. */
function planStandalone(
  self: string,
  staying: readonly PlacedManager[],
  leaving: readonly PlacedManager[],
): MemberStep {
  const [firstLeaving] = leaving;
  if (firstLeaving !== undefined) return { step: 'release', nodeId: firstLeaving.id };
  return staying.some(({ id }) => id !== self) ? { step: 'close', form: 'several' } : none;
}

/**
 * Plans the next step for a clustered log. The first rule that applies decides:
 * - Without a survey, wait.
 * - Forget an offline server that belongs to no manager, or that its manager has replaced.
 * - Wait until the server of a former manager has stopped.
 * - Continue the departure of a leaving manager.
 * - Adjust the number of replicas.
 * - If this node leads both the swarm and the log, let another server lead the log.
 */
function planClustered(
  view: View,
  self: string,
  staying: readonly PlacedManager[],
  leaving: readonly PlacedManager[],
  survey: LogSurvey | undefined,
): MemberStep {
  if (survey === undefined) return wait({ kind: 'log-servers-silent' });
  const unknown = survey.servers.find((server) => isUnknownServer(view, server, survey.servers));
  if (unknown !== undefined) return { step: 'forget', server: unknown.peer };
  // A server whose node is no longer a manager is still online. It can be removed once it has stopped.
  const formerManagerServer = survey.servers.find(
    ({ nodeId }) => nodeId !== '' && isGone(view, nodeId),
  );
  if (formerManagerServer !== undefined)
    return wait({ kind: 'log-server-stopping', node: formerManagerServer.nodeId });
  const departureStep = nextDepartureStep(staying, leaving, survey);
  if (departureStep !== undefined) return departureStep;
  const replicaStep = planReplicas(survey);
  if (replicaStep.step !== 'none' || survey.leader !== self) return replicaStep;
  // Nothing else is left to do, but this node leads both the swarm and the log. Another server should lead the log if one is online.
  const isAnotherOnline = survey.servers.some(({ nodeId, online }) => nodeId !== self && online);
  return isAnotherOnline && survey.unsettledUp === undefined ? { step: 'lead-elsewhere' } : none;
}

/** Plans the departure of each leaving manager, and returns the one step to take now. Returns undefined if no manager is leaving. */
function nextDepartureStep(
  staying: readonly PlacedManager[],
  leaving: readonly PlacedManager[],
  survey: LogSurvey,
): MemberStep | undefined {
  const [first, ...later] = begunRemovalsFirst(leaving, survey).map((node): MemberStep => {
    const otherVoters = [...staying, ...leaving.filter((other) => other !== node)].filter(isVoter);
    // If only one voter would remain, the log becomes standalone instead of losing a server.
    if (otherVoters.length === 1) return { step: 'close', form: 'alone' };
    return planDeparture(node, survey);
  });
  if (first?.step !== 'wait') return first;
  // The first departure may be waiting for the removal of another leaving server, so such a removal goes ahead of it.
  const removal = later.find(({ step }) => step === 'mark-leaving' || step === 'forget');
  return removal ?? first;
}

/** Adapts the number of copies. Servers that are offline keep their copies until they return or are demoted. */
function planReplicas({ servers, replicas, unsettledUp }: LogSurvey): MemberStep {
  const eligibleCount = servers.filter(({ online, copy }) => online || copy !== 'none').length;
  const count = Math.min(replicasMax, eligibleCount);
  if (count === replicas) return none;
  if (unsettledUp !== undefined) return waitSettled(unsettledUp);
  // Copies are added one at a time. The number falls only after servers have left, and then in one step.
  return { step: 'replicas', count: Math.min(replicas + 1, count) };
}

/**
 * Plans the end of a manager's membership. The manager's server leaves the group first, so the group never depends on a worker's server.
 * - If the server is no longer in the group, release the manager.
 * - Wait while the other servers lack a majority that is online, or a majority of current copies.
 * - If the server is offline or stalled, remove it without further waiting.
 * - Otherwise, first wait until the group has settled, adjust the number of replicas, and move the log's leadership off the server.
 *
 * The removal takes two steps: `mark-leaving`, and then `forget`.
 */
function planDeparture(node: PlacedManager, survey: LogSurvey): MemberStep {
  const nodeServer = survey.servers.find(({ nodeId }) => nodeId === node.id);
  if (nodeServer === undefined) return { step: 'release', nodeId: node.id };
  const serverCount = survey.servers.length;
  const remaining = survey.servers.filter((server) => server !== nodeServer);
  // A stalled server may not vote, and the group would never settle with it.
  const isWorking = nodeServer.online && node.manager.stall === undefined;

  // The present group must agree on the removal, for which a working server votes too. The remaining group must then have a majority.
  const neededForRemoval = majorityOf(serverCount) - (isWorking ? 1 : 0);
  const neededAfterRemoval = majorityOf(serverCount - 1);
  const onlineCount = remaining.filter(({ online }) => online).length;
  const hasEnoughOnline = onlineCount >= Math.max(neededForRemoval, neededAfterRemoval);
  const copyCount = remaining.filter(({ copy }) => copy !== 'none').length;
  const currentCount = remaining.filter(({ online, copy }) => online && copy === 'current').length;
  const hasEnoughCurrentCopies = currentCount >= majorityOf(copyCount);
  if (!hasEnoughOnline || !hasEnoughCurrentCopies)
    return wait({ kind: 'log-servers-short', up: onlineCount, of: serverCount, node: node.id });

  // The mark is stored first, so that a manager that is promoted again knows that this membership has ended, even under a new leader.
  const removalStep: MemberStep =
    node.manager.leaving === true
      ? { step: 'forget', server: nodeServer.peer }
      : { step: 'mark-leaving', nodeId: node.id };
  if (!isWorking) return removalStep;
  if (survey.unsettledUp !== undefined) return waitSettled(survey.unsettledUp);
  const step = planReplicas(survey);
  if (step.step !== 'none') return step;
  return survey.leader === node.id ? { step: 'lead-elsewhere' } : removalStep;
}

/** Continues begun removals first: managers whose server has left, then those marked as leaving. */
function begunRemovalsFirst(
  leaving: readonly PlacedManager[],
  survey: LogSurvey,
): readonly PlacedManager[] {
  const rank = (node: PlacedManager): number => {
    if (hasLeft(node, survey)) return 0;
    return node.manager.leaving === true ? 1 : 2;
  };
  return [...leaving].sort((a, b) => rank(a) - rank(b));
}

/** Reports whether the manager's server has left the group. The manager still counts as a member until the `release` step. */
const hasLeft = ({ id }: PlacedManager, { servers }: LogSurvey): boolean =>
  servers.every(({ nodeId }) => nodeId !== '' && nodeId !== id);

/** Explains why the node's server lacks the log. Returns undefined if it has the log, or needs no copy because five servers have one. */
export function missingReplicaReason(survey: LogSurvey, nodeId: string): string | undefined {
  const nodeServer = survey.servers.find((server) => server.nodeId === nodeId && server.online);
  if (nodeServer === undefined) return 'its nats-server has not joined the JetStream cluster yet';
  if (nodeServer.copy === 'current' || nodeServer.hasAllRecords === true) return undefined;
  const copies = survey.servers.filter(({ copy }) => copy !== 'none').length;
  if (nodeServer.copy === 'none' && copies >= replicasMax) return undefined;
  if (nodeServer.copy === 'behind') return 'its state log replica is catching up';
  const cause = survey.unsettledUp === undefined ? '' : `: ${survey.unsettledUp}`;
  return `it is waiting for a state log replica${cause}`;
}

const isGone = (view: View, nodeId: string): boolean => view.node(nodeId)?.manager === undefined;

/** Reports whether an offline server belongs to no manager, or its manager has returned with another server. */
function isUnknownServer(view: View, server: LogServer, all: readonly LogServer[]): boolean {
  if (server.online) return false;
  // The server's node is unknown. If every manager already has a known server, this server cannot belong to any manager.
  if (server.nodeId === '')
    return placedManagers(view).every(({ id }) => all.some(({ nodeId }) => nodeId === id));
  if (isGone(view, server.nodeId)) return true;
  return all.some(({ nodeId, online }) => nodeId === server.nodeId && online);
}
