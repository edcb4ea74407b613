/*
 * Makes the backups of a replicated database's members (its replicas, see `replicas/quorum.ts`) take turns. The backup tasks make their
 * first pass over the files at the same time, and then wait in the state `ready`. The rules:
 *
 * 1. A backup freezes or stops its member only while no other backup holds one.
 * 2. It also waits for a member that is starting, but only for a few minutes.
 * 3. It never waits for a member on a dead node, or for one that keeps crashing, because it matters most then.
 */
import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import { templateFrom } from '../../model/template.ts';
import {
  absenceText,
  backupsOf,
  holdsUsers,
  interruptsUsers,
  isUp,
  membersOf,
  nextCheckAt,
  type QuorumMember,
  quorumOfTask,
  quorumsUsing,
  usesAnyOf,
} from '../replicas/quorum.ts';
import { volumesSavedBy } from '../../spec/labels/backup.ts';
import { homesOf } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { ownClaimsOf, slotsMounting } from '../volume-placement/claims.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

/** Reports whether the service is a backup that freezes or stops a member. */
export function takesTurns({ view, service }: ServicePlanBuilder): boolean {
  const spec = service.spec.TaskTemplate;
  if (!interruptsUsers({ spec })) return false;
  const volumes = volumesSavedBy(spec);
  // a released volume has no recorded users until its member is placed again
  const mounters = volumes.flatMap((name) => slotsMounting(view, name));
  return (
    quorumsUsing(view, volumes).size > 0 ||
    mounters.some((slot) => quorumOfTask(view, slot) !== undefined)
  );
}

/** Reports whether a task with the desired state `ready` may start. Only backups of members have to wait, and the plan then notes why. */
export function hasBackupTurn(builder: ServicePlanBuilder, task: Task): boolean {
  if (!takesTurns(builder)) return true;
  // A backup gets its turn only after its first pass, which may take long and would block the other backups.
  if (task.status.state !== 'ready') return false;
  const { view, now } = builder;
  const volumes = volumesSavedBy(task.spec);
  const members = [...quorumsUsing(view, volumes)].flatMap((quorum) =>
    membersOf(view, quorum, now),
  );
  const absentPeers = members.filter(
    (member) => !isUp(member) && !usesAnyOf(view, member, volumes),
  );
  const awaited = absentPeers.filter((peer) => waitsForPeer(builder, task, peer));
  if (awaited.length === 0) return true;
  builder.wake(nextCheckAt(awaited, now));
  builder.note({ kind: 'backup-member', missing: absenceText(awaited) });
  return false;
}

/** Reports whether a backup must wait for another member that is not up. If the wait is limited, it requests a plan for its end. */
function waitsForPeer(builder: ServicePlanBuilder, backup: Task, peer: QuorumMember): boolean {
  const { view, now } = builder;
  const peerBackups = nodesOf(view, peer).flatMap((nodeId) => backupsOf(view, { ...peer, nodeId }));
  const isFrozenOrStoppedByBackup = peerBackups.some(
    (task) => holdsUsers(task) && isNodeUp(view, task.nodeId),
  );
  if (isFrozenOrStoppedByBackup) return true;
  // Waiting does not bring back a member on a dead node, or one that keeps crashing.
  if (!isNodeUp(view, peer.nodeId)) return false;
  if (['restart-loop', 'ended'].includes(peer.health.state)) return false;
  // The peer is starting. Its own backups count here too, so that a member that one of them has stopped gets the full time.
  const waitStart = Math.max(...[backup, ...peerBackups].map(({ meta }) => meta.updatedAt));
  const waitEnd = waitStart + limits.memberWaitMs;
  if (now >= waitEnd) return false;
  builder.wake(waitEnd);
  return true;
}

/** Returns the nodes on which a member's backups may run. They run beside its data, even while its own task has no node. */
function nodesOf(view: View, { service, slot, nodeId }: QuorumMember): readonly string[] {
  const claims = ownClaimsOf(view, { ...templateFrom(service), slot: Number(slot.key) });
  const homes = claims.flatMap(({ name, user }) =>
    homesOf(view.get('home', name)).filter(({ users }) => users.includes(user)),
  );
  return [...new Set([nodeId, ...homes.map((home) => home.nodeId)])];
}
