/*
 * The rule for replicated databases: natswarm stops a member only while all other members of its cluster are up.
 *
 * 1. The members are the replicas of the services whose present `natswarm.quorum` label names the cluster. A task's labels do not matter.
 * 2. A member is up if it runs on a live node, is healthy, is not recovering from a crash, and no backup holds it.
 * 3. A member that does not run can be replaced at any time, because that stops nothing.
 * 4. After a leader change or an outage, nobody relies on a member until its node has had the time to report it.
 *
 * In this file, "cluster" means one database's cluster, not the swarm, and `quorum` is that cluster's name from the label.
 * A backup "holds" a member while it keeps the member's container frozen or stopped.
 * `membersOf` lists a cluster's members with their state, and `stopObstacle` applies the rule to an operation such as a reboot.
 */
import { limits } from '../../common/limits.ts';
import { majorityOf } from '../../common/majority.ts';
import { isLostWith } from '../../model/node-state.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import { quorumOverride } from '../../model/reason.ts';
import { backupPlanOf, volumesSavedBy } from '../../spec/labels/backup.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import { homesOf } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted, taskStateRank } from '../../common/task-state.ts';
import { listed } from '../../common/words.ts';
import { currentIn, healthIn, presentSlots } from './exits.ts';
import { type Health, isCrashing } from './health.ts';
import { newestOf, type Slot } from './slot.ts';

export interface QuorumMember {
  readonly service: Service;
  readonly slot: Slot;
  /** Its service's name, followed by the slot if the service has several. */
  readonly name: string;
  /** The node that it runs on, or has last been on; '' before its first task is placed. */
  readonly nodeId: string;
  readonly health: Health;
  /** Its container may be serving. Until its grace period ends, that also holds on a node that is down. */
  readonly isRunning: boolean;
  /** Until when its container may have exited without the leader knowing, ms. */
  readonly reportDueAt: number;
  /** Why it is not up, as text that follows its name, such as "is unhealthy"; undefined if it is up. */
  readonly absence: string | undefined;
}

export const servicesOfQuorum = (view: View, quorum: string | undefined): readonly Service[] =>
  quorum === undefined ? [] : [...view.where('service', 'quorum', quorum)];

/** Returns the name of the database cluster that the task's service belongs to, or undefined if it is not a member. */
export const quorumOfTask = (view: View, task: Pick<Task, 'serviceId'>): string | undefined =>
  quorumOf(view.service(task.serviceId)?.spec);

/** Returns the clusters that have a task on this node, or have had one. */
export const quorumsOn = (view: View, nodeId: string): ReadonlySet<string> =>
  new Set([...view.tasksOfNode(nodeId)].flatMap((task) => quorumOfTask(view, task) ?? []));

/** Returns the slots that are recorded as the users of these volumes, as `service.slot`. A `home` records which nodes have a volume. */
const usersOf = (view: View, volumes: readonly string[]): readonly string[] =>
  volumes.flatMap((name) => homesOf(view.get('home', name))).flatMap(({ users }) => users);

/** Returns the clusters with a member that keeps data in one of these volumes. */
export const quorumsUsing = (view: View, volumes: readonly string[]): ReadonlySet<string> =>
  new Set(
    usersOf(view, volumes).flatMap(
      (user) => quorumOf(view.serviceByName(user.replace(/\.\d+$/, ''))?.spec) ?? [],
    ),
  );

/** Reports whether the member keeps data in one of these volumes. */
export const usesAnyOf = (
  view: View,
  { service, slot }: Pick<QuorumMember, 'service' | 'slot'>,
  volumes: readonly string[],
): boolean => usersOf(view, volumes).includes(`${service.spec.Name}.${slot.key}`);

/** Reports whether the task is a backup that freezes or stops the users of its volumes. */
export function interruptsUsers({ spec }: Pick<Task, 'spec'>): boolean {
  const method = backupPlanOf(spec)?.method;
  return method === 'pause' || method === 'stop';
}

/** Returns the backup tasks that freeze or stop a member and were allowed to start. Those that have ended are included. */
export const backupsOf = (
  view: View,
  member: Pick<QuorumMember, 'service' | 'slot' | 'nodeId'>,
): readonly Task[] =>
  [...view.tasksOfNode(member.nodeId)].filter(
    (task) =>
      task.desired === 'complete' &&
      interruptsUsers(task) &&
      usesAnyOf(view, member, volumesSavedBy(task.spec)),
  );

/** Reports whether a backup task keeps the volume's users frozen or stopped. Once the task is `running`, only the upload remains. */
export const holdsUsers = ({ status }: Task): boolean =>
  taskStateRank[status.state] < taskStateRank.running;

/** Reports whether a backup keeps the member frozen or stopped now. */
export const isHeldByBackup = (
  view: View,
  member: Pick<QuorumMember, 'service' | 'slot' | 'nodeId'>,
): boolean => backupsOf(view, member).some(holdsUsers);

/**
 * Returns the members that one service contributes to its cluster, each with its health.
 * @param service the caller's working copy, with its `slots`, or else the stored one
 */
export function membersIn(
  view: View,
  service: Service,
  now: number,
  slots: readonly Slot[] = slotsOfMembers(view, service),
): readonly QuorumMember[] {
  const { Name, Mode } = service.spec;
  return slots.map((slot) => {
    const nodeId = slot.tasks.findLast((task) => task.nodeId !== '')?.nodeId ?? '';
    const isRunning = slot.tasks.some((task) => mayBeServing(view, task));
    const name = Mode.Replicated?.Replicas === 1 ? Name : `${Name}.${slot.key}`;
    const health = healthIn(view, slot, now);
    const reportDueAt = reportDueAtOf(view.node(nodeId), currentIn(slot));
    const member = { service, slot, name, nodeId, isRunning, health, reportDueAt };
    return { ...member, absence: absenceOf(view, member) };
  });
}

/** Reports whether the task runs, is not about to be stopped, and has not been lost with its node. */
const mayBeServing = (view: View, task: Task): boolean =>
  task.status.state === 'running' &&
  isWanted(task.desired) &&
  !task.displaced &&
  !isLostWith(view.node(task.nodeId), task);

/**
 * Returns until when the node may still report that the task has exited, ms. A node is ready as soon as it reconnects, and only then
 * finds out what a reboot has done to its containers.
 */
function reportDueAtOf(node: Node | undefined, task: Task | undefined): number {
  // The node has not opened a session with the present leader yet.
  if (node?.isUnheard) return Infinity;
  // Only a task that was running before the node last connected can have exited unnoticed.
  const helloAt = Math.max(node?.heardAt ?? 0, node?.backAt ?? 0);
  return (task?.runningAt ?? Infinity) < helloAt ? helloAt + limits.findingMs : 0;
}

/** Returns the text that follows the name of a member whose node has yet to report on it. */
export const unreportedText = (view: View, { nodeId }: QuorumMember): string =>
  `has yet to be reported by node ${hostOfNode(view, nodeId)}`;

/** Returns the service's slots, including empty ones for replicas that have no task yet, up to a bound that no database reaches. */
function slotsOfMembers(view: View, service: Service): readonly Slot[] {
  const slots = presentSlots(view, service).filter((slot) => newestOf(slot) !== undefined);
  const count = Math.min(service.spec.Mode.Replicated?.Replicas ?? 1, slots.length + 100);
  const keys = new Set(slots.map(({ key }) => key));
  for (let key = 1; slots.length < count; key++) if (!keys.has(key)) slots.push({ key, tasks: [] });
  return slots;
}

/** Returns why the member is not up, as text that follows its name, or undefined if it is up. */
function absenceOf(view: View, member: Omit<QuorumMember, 'absence'>): string | undefined {
  const { nodeId, slot, health, isRunning } = member;
  const node = view.node(nodeId);
  if (nodeId === '') return 'has no node yet';
  if (node === undefined) return 'was on a node that has been removed';
  const where = `node ${hostOfNode(view, nodeId)}`;
  if (!isNodeUp(view, nodeId)) return `is down with ${where}`;
  if (node.spec.Availability === 'drain') return `is being drained from ${where}`;
  if (isHeldByBackup(view, member)) return 'is held by its backup';
  if (health.state === 'restart-loop') return 'is in a restart loop';
  if (health.state === 'recovering') return 'is recovering from a crash';
  if (health.state === 'unhealthy') return 'is unhealthy';
  if (health.state === 'ended') return 'has exited';
  if (health.state === 'up' && isRunning) return undefined;
  return currentIn(slot)?.status.state === 'starting' ? 'is not healthy yet' : 'is not running';
}

/** Returns all members of a cluster, across its services. `membersIn` returns the members of a single service. */
export const membersOf = (view: View, quorum: string, now: number): readonly QuorumMember[] =>
  servicesOfQuorum(view, quorum).flatMap((service) => membersIn(view, service, now));

export const isUp = ({ absence }: QuorumMember): boolean => absence === undefined;

/** Returns when a plan that waits for these members must check again, ms. A member recovers from a crash without any stored change. */
export const nextCheckAt = (members: readonly QuorumMember[], now: number): number =>
  members.some(({ health, isRunning }) => isRunning && isCrashing(health)) ? now + 1_000 : Infinity;

/** Returns a summary such as "2 of 3 members are up". */
export function tallyText(members: readonly QuorumMember[]): string {
  const up = members.filter(isUp).length;
  return `${up} of ${members.length} members ${up === 1 ? 'is' : 'are'} up`;
}

/** Lists the members that are not up with their reasons, such as "db3 is down with node s3". */
export const absenceText = (members: readonly QuorumMember[]): string =>
  listed(members.flatMap(({ name, absence }) => (absence ? `${name} ${absence}` : [])));

/**
 * Explains why an operation may not stop some members now; undefined if it may.
 * @param stops whether the operation stops this member. Those that it stops together do not wait for each other.
 * @param isLastCheck the stop follows at once, so a member whose node has yet to report on it counts as not up. Earlier checks ignore that.
 */
export function stopObstacle(
  view: View,
  quorums: Iterable<string>,
  stops: (member: QuorumMember) => boolean,
  now: number,
  isLastCheck = false,
): string | undefined {
  const withPendingReport = (one: QuorumMember): QuorumMember =>
    isLastCheck && isUp(one) && now < one.reportDueAt
      ? { ...one, absence: unreportedText(view, one) }
      : one;
  for (const quorum of quorums) {
    const members = membersOf(view, quorum, now).map(withPendingReport);
    const stopped = members.filter((one) => one.isRunning && stops(one)).map(({ name }) => name);
    const absentOthersText = absenceText(members.filter((one) => !stops(one)));
    if (stopped.length > 0 && absentOthersText !== '')
      return `${listed(stopped)} must keep running while ${absentOthersText} (${tallyText(members)}); ${quorumOverride}`;
  }
  return undefined;
}

/**
 * Reports whether the volume belongs to a member, and a majority of its cluster is up without it. The member can then copy its data
 * from the others. Texts in stored tasks depend on this, so it is judged as of the cluster's last change. That can only understate
 * how many members are up.
 */
export function canRefill(view: View, volume: string): boolean {
  const quorums = [...quorumsUsing(view, [volume])];
  const hasMajority = (quorum: string): boolean => {
    const members = membersOf(view, quorum, lastChangeOf(view, quorum));
    const upPeers = members.filter((one) => isUp(one) && !usesAnyOf(view, one, [volume]));
    return upPeers.length >= majorityOf(members.length);
  };
  return quorums.length > 0 && quorums.every(hasMajority);
}

/** Returns when a task of the cluster, or the node of such a task, was last changed, ms. */
function lastChangeOf(view: View, quorum: string): number {
  let changedAt = 0;
  for (const service of servicesOfQuorum(view, quorum))
    for (const task of view.tasksOfService(service.id)) {
      const nodeChangedAt = view.node(task.nodeId)?.meta.updatedAt ?? 0;
      changedAt = Math.max(changedAt, task.meta.updatedAt, nodeChangedAt);
    }
  return changedAt;
}
