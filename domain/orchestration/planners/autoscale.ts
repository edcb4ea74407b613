// Autoscaling. The leader samples a service's load at a fixed interval, and three steps lead from the samples to a replica count:
//
// 1. `demandOf` turns one sample into a "demand": the number of tasks that would have met the service's targets.
// 2. `replicasFor` derives a count from the recent demands. A service grows after 30 s of higher demand, and shrinks after 5 min of lower.
// 3. `planScale` changes the service, unless something forbids that, such as a running update.
import type { Service } from '../../model/objects.ts';
import type { Measure, ScaleRule, ScaleTarget } from '../../spec/labels/scale.ts';
import { scaleRuleOf } from '../../spec/labels/scale.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { singleDatabasePathOf } from '../volume-placement/single-database.ts';
import { replicasOf, scaledTo } from './sleep.ts';
import { isActive, isPaused } from './update-state.ts';

/** What a task uses: processors, and bytes of memory. */
export interface TaskUsage extends Readonly<Partial<Record<Measure, number>>> {
  /** The service's custom metric; absent if it is unknown. */
  readonly load?: number | undefined;
  readonly loadError?: string | undefined;
}

/** The connections of a service through all nodes. */
export interface Connections {
  readonly open: number;
  /** A node that should count connections, but does not report. */
  readonly silent?: string | undefined;
}

/** The number of tasks that a service needed at one time. A range, because some tasks may not have reported. */
export interface Demand {
  /** ms. */
  readonly at: number;
  /** The lower bound, which decides about scaling up. */
  readonly least: number;
  /** The upper bound, which decides about scaling down. */
  readonly most: number;
  /** The target that needs the most tasks, and the mean share of the reservation that was in use. */
  readonly target: ScaleTarget;
  readonly used: number;
}

/** The interval between two samples of the load, ms. */
export const scaleEveryMs = 10_000;
/** The custom metric counts as unavailable after this many samples without it. */
export const loadErrorsMin = 3;
/** A service grows after it has needed more tasks for `growAfterMs`, and shrinks after it has needed fewer tasks for `shrinkAfterMs`. */
const growAfterMs = 30_000;
const shrinkAfterMs = 300_000;
/** Use above a target by less than this factor does not make a service grow. */
const tolerance = 1.1;
/** One step up may double the number of tasks, or add this many if that is more. */
const stepMin = 4;
/** A metric value that a bus client has pushed is valid for this long, ms. */
const sentValidMs = 60_000;

/** Converts the last value that a bus client has pushed into a usage, as if each task had reported it. */
export const sentUsage = (
  sent: { readonly load: number; readonly at: number } | undefined,
  now: number,
): TaskUsage =>
  sent !== undefined && sent.at > now - sentValidMs
    ? { load: sent.load, loadError: undefined }
    : {
        load: undefined,
        loadError: 'no client has pushed a value in the last minute (service.load)',
      };

/**
 * Returns how many tasks one sample calls for, by the rule's most demanding target. Returns undefined if no metric is known.
 * @param usages one entry for each running task; undefined for those that have not reported
 * @param connections undefined for services that do not scale by them
 */
export function demandOf(
  { targets }: ScaleRule,
  usages: readonly (TaskUsage | undefined)[],
  at: number,
  connections?: Connections,
): Demand | undefined {
  const demands = targets.flatMap((target) => demandBy(target, usages, at, connections) ?? []);
  const [first, ...others] = demands;
  if (first === undefined) return undefined;
  // A target whose metric is unknown may need any number of tasks.
  const hasAllMetrics = demands.length === targets.length;
  const most = hasAllMetrics ? Math.max(...demands.map((demand) => demand.most)) : Infinity;
  const highest = others.reduce((a, b) => (b.least > a.least ? b : a), first);
  return { ...highest, most };
}

/**
 * Returns the demand by one target. Each task should use `share` of its `reserved` amount, for example 70% of its reserved CPU, so the
 * number of tasks needed is the total usage divided by both.
 */
function demandBy(
  target: ScaleTarget,
  usages: readonly (TaskUsage | undefined)[],
  at: number,
  connections: Connections | undefined,
): Demand | undefined {
  const { measure, reserved, share, isOfService = false } = target;
  if (measure === 'connections')
    return connections && demandByConnections(target, connections, usages.length, at);
  const reported = usages.flatMap((usage) => usage?.[measure] ?? []);
  if (reported.length === 0) return undefined;
  const sum = reported.reduce((total, value) => total + value, 0) / reserved;
  // For a metric of the whole service, every node has queried the same value, so the values are averaged.
  const total = isOfService ? sum / reported.length : sum;
  const tasksNeeded = total / share;
  // Each task that has not reported may be at its target, and so may be needed too.
  const tasksNeededMax = isOfService ? tasksNeeded : tasksNeeded + usages.length - reported.length;
  return {
    at,
    least: Math.ceil(tasksNeeded / tolerance),
    most: Math.ceil(tasksNeededMax),
    target,
    used: total / (isOfService ? usages.length : reported.length),
  };
}

function demandByConnections(
  target: ScaleTarget,
  { open, silent }: Connections,
  running: number,
  at: number,
): Demand | undefined {
  const tasks = open / target.reserved;
  const most = silent === undefined ? Math.ceil(tasks) : Infinity;
  const demand = { at, least: Math.ceil(tasks / tolerance), most, target, used: tasks / running };
  return running === 0 ? undefined : demand;
}

/** Adds a demand, and drops those that no decision needs any longer. */
export const withDemand = (demands: readonly Demand[], next: Demand): readonly Demand[] => [
  ...demands.filter(({ at }) => at >= next.at - shrinkAfterMs - scaleEveryMs),
  next,
];

/** Returns the demands of the last `ms`. The list is empty if the samples do not reach back that far, or half of them are missing. */
function demandsCovering(demands: readonly Demand[], ms: number, now: number): readonly Demand[] {
  const first = demands[0];
  if (first === undefined || first.at > now - ms) return [];
  const recent = demands.filter(({ at }) => at > now - ms);
  return recent.length * scaleEveryMs * 2 > ms ? recent : [];
}

/** Returns the number of tasks that a service with `current` tasks should have. */
export function replicasFor(
  current: number,
  { min, max }: ScaleRule,
  demands: readonly Demand[],
  now: number,
): number {
  // At least one task remains. Only sleep.ts scales a service to zero, when it has no connections.
  const clamp = (count: number): number => Math.min(max, Math.max(min, count, 1));
  const recent = demandsCovering(demands, growAfterMs, now);
  // The minimum is what every recent sample needed, so a single spike does not scale up.
  const sustainedDemand = Math.min(...recent.map(({ least }) => least));
  if (recent.length > 0 && sustainedDemand > current)
    return clamp(Math.min(sustainedDemand, Math.max(current * 2, current + stepMin)));
  const shrinkWindow = demandsCovering(demands, shrinkAfterMs, now);
  const peakDemand = Math.max(...shrinkWindow.map(({ most }) => most));
  return clamp(shrinkWindow.length > 0 ? Math.min(current, peakDemand) : current);
}

/**
 * Returns the change that autoscales a service, if any.
 * - A service stays as it is while its update runs or is paused, and while it is scaled to 0.
 * - A service does not grow while some of its replicas do not run, except when it is below the rule's minimum.
 * - A database that has only ever had one replica does not grow, because a second replica would lack or corrupt the data.
 */
export function planScale(
  view: View,
  id: string,
  demands: readonly Demand[],
  now: number,
): readonly Change[] {
  const service = view.service(id);
  if (service === undefined || isActive(service) || isPaused(service)) return [];
  const rule = scaleRuleOf(service.spec);
  if (rule === undefined) return [];
  const current = replicasOf(service);
  const wanted = replicasFor(current, rule, demands, now);
  if (current === 0 || wanted === current) return [];
  // Growing up to the rule's minimum does not wait for all replicas to run.
  if (wanted > current && current >= rule.min && !areAllReplicasRunning(view, service)) return [];
  if (wanted > current && singleDatabasePathOf(view, service)) return [];
  const last = demands.at(-1);
  const cause = last && {
    measure: last.target.measure,
    share: last.target.share,
    used: last.used,
  };
  return [scaledTo(service, wanted, now, cause)];
}

/**
 * Records why the service's custom metric is unavailable, and clears that once the metric is back.
 * @param errors the errors of the samples since the metric was last known; undefined before the first sample
 */
export function planLoadError(
  view: View,
  id: string,
  errors: readonly string[] | undefined,
): readonly Change[] {
  const service = view.service(id);
  if (service === undefined || errors === undefined) return [];
  const loadError = errors.length < loadErrorsMin ? undefined : errors.at(-1);
  const isUnavailable = loadError !== undefined;
  // A few errors decide nothing yet.
  if (errors.length > 0 && !isUnavailable) return [];
  // Only a switch between available and unavailable is stored, not each new error text.
  const wasUnavailable = service.loadError !== undefined;
  if (wasUnavailable === isUnavailable) return [];
  return [{ op: 'patch', kind: 'service', id, fields: { loadError } }];
}

function areAllReplicasRunning(view: View, service: Service): boolean {
  let running = 0;
  for (const { desired, status } of view.tasksOfService(service.id))
    if (desired === 'running' && status.state === 'running') running += 1;
  return running >= replicasOf(service);
}
