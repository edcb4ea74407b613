import type { Service } from '../../../../domain/model/objects.ts';
import type { Plan } from '../../../../domain/orchestration/planners/plan.ts';
import { isActive } from '../../../../domain/orchestration/planners/update-state.ts';
import { never, scheduleOf } from '../../../../domain/spec/labels/schedule.ts';
import { updateWindowsOf, windowAt } from '../../../../domain/spec/labels/window.ts';
import { isDrill } from '../../../../domain/store/lookups.ts';
import type { Context, View } from '../../../../domain/store/view.ts';
import { nextRun } from '../next-run.ts';
import { type ObjectReconciler } from './reconciler.ts';

/** Stores the next run of scheduled jobs, and the next update window of services. The `services` reconciler follows these times. */
export const schedules: ObjectReconciler = {
  name: 'schedules',
  field: 'service',
  *all(view) {
    for (const { id } of view.list('service')) yield id;
  },
  *keys(applied) {
    for (const change of applied) if (change.kind === 'service') yield change.id;
  },
  needsActor: (view, id) => hasSchedule(view.service(id)),
  plan: planSchedule,
  isGone: (view, id) => !hasSchedule(view.service(id)),
};

const hasSchedule = (service: Service | undefined): boolean =>
  service !== undefined && (needsRun(service) || needsWindow(service));

/** Reports whether a service is a job with a cron schedule. With `natswarm.schedule=never`, a job runs only when it is forced. */
function needsRun(service: Service): boolean {
  const schedule = scheduleOf(service.spec);
  return schedule !== undefined && schedule.pattern !== never;
}

const needsWindow = (service: Service): boolean =>
  isActive(service) && updateWindowsOf(service.spec.Labels) !== undefined;

/** Stored times are recalculated only if the wall clock was set back by more than this, ms. A smaller step does not repeat a run. */
const setBackMsMin = 60_000;

/** Plans a service's next run or update window. Schedules use the wall clock (`wallNow`), whereas the log's time `now` never goes back. */
function planSchedule(
  view: View,
  id: string,
  { now, wallNow = now }: Pick<Context, 'now' | 'wallNow'>,
): Plan {
  const service = view.service(id);
  if (service === undefined || !hasSchedule(service)) return { changes: [] };
  // Scheduled jobs do not run in a restore drill, which is a restored copy of the swarm that runs beside the real one.
  if (needsRun(service) && isDrill(view)) return { changes: [] };
  // After the wall clock was set back, stored times may come from a clock that was ahead.
  const isSetBack = now - wallNow > setBackMsMin;
  const planner = needsRun(service) ? planRun : planWindow;
  const { wakeAt, ...plan } = planner(service, wallNow, isSetBack);
  // Convert the wake-up time from the wall clock to the log's time.
  return wakeAt === undefined ? plan : { ...plan, wakeAt: wakeAt + now - wallNow };
}

/** Stores a job's next run time if no time is stored. After the clock was set back, the time is recalculated and stored if earlier. */
function planRun(
  { id, spec, nextRunAt: storedRunAt }: Service,
  now: number,
  isSetBack: boolean,
): Plan {
  const schedule = scheduleOf(spec);
  const mustCalculate = storedRunAt === undefined || isSetBack;
  const nextRunAt = mustCalculate ? schedule && nextRun(schedule, now) : storedRunAt;
  if (nextRunAt === undefined) return { changes: [], reasons: [{ kind: 'schedule-finished' }] };
  const keepsStoredTime = storedRunAt !== undefined && storedRunAt <= nextRunAt;
  if (keepsStoredTime)
    return storedRunAt > now ? { changes: [], wakeAt: storedRunAt } : { changes: [] };
  return { changes: [{ op: 'patch', kind: 'service', id, fields: { nextRunAt } }] };
}

/**
 * Stores the current or next update window once the stored window has ended. After the clock was set back, the window is recalculated,
 * and stored if it begins earlier.
 */
function planWindow(
  { id, spec, updateWindow: storedWindow }: Service,
  now: number,
  isSetBack: boolean,
): Plan {
  const unexpiredWindow =
    storedWindow !== undefined && now < storedWindow.until ? storedWindow : undefined;
  const windows = updateWindowsOf(spec.Labels);
  const mustCalculate = unexpiredWindow === undefined || isSetBack;
  const updateWindow = mustCalculate ? windows && windowAt(windows, now, nextRun) : unexpiredWindow;
  if (updateWindow === undefined)
    return { changes: [], reasons: [{ kind: 'update-window-missing' }] };
  if (unexpiredWindow !== undefined && unexpiredWindow.from <= updateWindow.from)
    return { changes: [], wakeAt: unexpiredWindow.until };
  return { changes: [{ op: 'patch', kind: 'service', id, fields: { updateWindow } }] };
}
