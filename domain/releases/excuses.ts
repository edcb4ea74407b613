import { isGlobal, isJob } from '../model/mode.ts';
import { absenceOf } from '../model/node-state.ts';
import type { Node, Service } from '../model/objects.ts';
import type { Release, StackContent, UnchangedServices } from '../model/release.ts';
import { exitsIn, healthIn, presentSlots, replicasIn } from '../orchestration/replicas/exits.ts';
import { isHealthyReplica } from '../orchestration/replicas/health.ts';
import { replicasOf } from '../orchestration/planners/sleep.ts';
import type { Slot } from '../orchestration/replicas/slot.ts';
import { sameData } from '../common/same-data.ts';
import type { View } from '../store/view.ts';
import { comparable, driftedIn, servicesOf } from './content.ts';
import { historyOf, ranWell } from './history.ts';

/*
 * Decides whether a release (a deploy or rollback) is to blame for a service's missing replicas. A service is "excused" if the release does
 * not change the service, the service was already short of replicas when the release began, and it has lost no further replicas since.
 * Undoing the release would not help such a service, and would take a fix away from the other services.
 * `well` is a count of working replicas. A release records it for each unchanged service when it begins (`countedAt`).
 */

/** How long a replica may take to restart before it counts as missing, ms. */
const restartMs = 60_000;

/**
 * Reports whether a replica works, or has just run and restarts outside a restart loop.
 * If such a replica does not return after a release has begun, the release may be the cause.
 */
function isExpected(view: View, slot: Slot, now: number): boolean {
  const health = healthIn(view, slot, now);
  if (health.state !== 'down') return isHealthyReplica(health) || health.state === 'recovering';
  const hasRun = (exitsIn(slot).at(-1)?.ranMs ?? 0) > 0;
  return hasRun && health.forMs < restartMs;
}

/**
 * Counts the replicas of the services that a release leaves as they are. Jobs are left out, because a deploy runs them again.
 * @param contents the release's own content, and any other that it may return to
 */
export function unchangedIn(
  view: View,
  stack: string,
  contents: readonly StackContent[],
  now: number,
): UnchangedServices {
  const isUnchanged = ({ spec }: Service): boolean =>
    contents.every(({ services }) => {
      const other = services.find((one) => one.spec.Name === spec.Name);
      return other !== undefined && sameData(comparable(other.spec), comparable(spec));
    });
  const services = servicesOf(view, stack)
    .filter((service) => !isJob(service) && isUnchanged(service))
    .map((service) => {
      const slots = presentSlots(view, service);
      const wanted = isGlobal(service) ? Math.max(1, slots.length) : replicasOf(service);
      const well = slots.filter((slot) => isExpected(view, slot, now)).length;
      return { name: service.spec.Name, well, wanted };
    });
  return { countedAt: now, services };
}

/** Reports whether the node had already failed at this time, but was declared down only later. */
function wasFailingAt(node: Node | undefined, at: number): boolean {
  const absence = node && absenceOf(node);
  if (absence === undefined || absence.since <= at) return false;
  const { reason, since, until, graceFrom = since } = absence;
  // `graceFrom` is the node's last heartbeat. In a mass failure, it also includes the wait for the node's turn, which is subtracted.
  const heardAt = reason === 'mass-failure' ? graceFrom - (until - since) : graceFrom;
  return heardAt <= at;
}

/** Reports whether the service is excused, so that the unfinished release is not to blame for the replicas that it lacks. */
export function isExcused(view: View, { work }: Release, name: string, now: number): boolean {
  const { countedAt = 0, services = [] } = work?.unchanged ?? {};
  const counted = services.find((one) => one.name === name);
  const service = view.serviceByName(name);
  if (counted === undefined || service === undefined) return false;
  // These tasks were counted as working although their node had already failed, so the release did not cause their loss.
  const miscounted = [...view.tasksOfService(service.id)].filter(
    ({ status, nodeId }) =>
      status.state === 'running' && wasFailingAt(view.node(nodeId), countedAt),
  );
  const wellBefore = counted.well - miscounted.length;
  return wellBefore < counted.wanted && wellCountOf(view, name, now) >= wellBefore;
}

/** Counts the replicas of the named service that are well. */
export function wellCountOf(view: View, name: string, now: number): number {
  const service = view.serviceByName(name);
  return service ? replicasIn(view, service, now).filter(isHealthyReplica).length : 0;
}

/**
 * Reports whether a finished release has excused this service, and the service has at least as many working replicas now as it had then.
 * In that case no later release can have broken the service.
 */
export function staysExcused(view: View, { failure }: Release, name: string, now: number): boolean {
  const excused = failure?.isExcused && failure.services.find((one) => one.name === name);
  return excused !== undefined && wellCountOf(view, name, now) >= (excused.well ?? 0);
}

/** Returns the names of a finished release's excused services that are unchanged since the last earlier release that ran well. */
export function excusedAndUnchangedIn(view: View, release: Release): readonly string[] {
  const { stack, number, content, failure } = release;
  if (!failure?.isExcused) return [];
  const earlier = historyOf(view, stack).findLast((one) => one.number < number && ranWell(one));
  const changed = driftedIn(earlier?.content ?? content, content).map(({ name }) => name);
  return failure.services.map(({ name }) => name).filter((name) => !changed.includes(name));
}
