// Keeps a version that fails on one member of a replicated database from reaching the others, because one more failed member could
// cost the quorum.
import { currentIn, exitsIn, healthIn } from '../replicas/exits.ts';
import { membersIn, type QuorumMember, servicesOfQuorum } from '../replicas/quorum.ts';
import type { Slot } from '../replicas/slot.ts';
import { isMemberSpec, quorumOf } from '../../spec/labels/quorum.ts';
import { DirtyCheck, specDifference } from './dirty.ts';
import { isSameApartFromCount } from './next-version.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { keepsOldVersions } from './update-state.ts';

/** Returns the members of the service's cluster, with the changes of this plan. */
export function membersOfPlan(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
): readonly QuorumMember[] {
  const { view, service, now } = builder;
  return servicesOfQuorum(view, quorumOf(service.spec)).flatMap((one) =>
    one.id === service.id ? membersIn(view, service, now, slots) : membersIn(view, one, now),
  );
}

/** Reports whether the member has the present spec of its service, and fails with it. */
export function failsWithNewest(builder: ServicePlanBuilder, member: QuorumMember): boolean {
  const { service, slot, health } = member;
  const task = currentIn(slot);
  if (task === undefined || new DirtyCheck(service).isDirty(task, builder.nodeOf(task)))
    return false;
  if (health.loop.length > 0 || health.state === 'recovering') return true;
  // A member whose node went down between two attempts has not recovered either.
  const isBetweenAttempts = health.state === 'unknown' && task.status.state !== 'running';
  if (health.state === 'down' || health.state === 'ended' || isBetweenAttempts)
    return exitsIn(slot).length > 0;
  // a member that this deploy has left as it is may merely lack its quorum
  const isOfUpdate =
    service.id === builder.service.id ||
    (task.runningAt ?? 0) >= (builder.service.updateStatus?.startedAt ?? Infinity);
  return health.state === 'unhealthy' && isOfUpdate;
}

/** Reports whether the slot's present version is not worth keeping: it is in a restart loop, has exited for good, or has never run. */
export function needsRepair({ view, now }: ServicePlanBuilder, slot: Slot): boolean {
  const { state, loop } = healthIn(view, slot, now);
  const { runningAt, byUpdate = false, replaces } = currentIn(slot) ?? {};
  const isFirstStart = runningAt === undefined && (byUpdate || replaces === undefined);
  return state === 'ended' || loop.length > 0 || isFirstStart;
}

/** Reports whether the update would replace the slot's task only because of `--force`, and so brings no version that could fail. */
export function isForcedRestart({ service }: ServicePlanBuilder, slot: Slot): boolean {
  const { spec } = service;
  const { ForceUpdate } = spec.TaskTemplate;
  const task = currentIn(slot);
  if (task === undefined || task.spec.ForceUpdate === ForceUpdate) return false;
  // The first comparison covers the task template, and ignores how the docker CLI reorders and completes it. The second covers the
  // ports and the bus permissions, which are outside the template.
  return (
    isSameApartFromCount(spec, { ...spec, TaskTemplate: { ...task.spec, ForceUpdate } }) &&
    !specDifference(service, { ...task, spec: spec.TaskTemplate }).rest
  );
}

/** Reports whether an outdated member restarts with its old spec, because the update is paused or has failed on another member. */
export function restartsUnchanged(builder: ServicePlanBuilder, slot: Slot): boolean {
  if (!isMemberSpec(builder.service.spec)) return false;
  if (keepsOldVersions(builder.service)) return true;
  return (
    !needsRepair(builder, slot) &&
    membersOfPlan(builder, [...builder.slots.values()]).some((member) =>
      failsWithNewest(builder, member),
    )
  );
}
