// Queries that include the failed task which each service may keep beyond its history, for its log (`Evidence`). They serve the
// readers of tasks and logs, never decisions.
import type { Evidence } from '../model/evidence.ts';
import type { Task } from '../model/objects.ts';
import type { View } from './view.ts';

/** Returns the kept tasks of these records. A task that is still in the history too, after a plan was cut short, is left out. */
export const keptTasksOf = (view: View, records: Iterable<Evidence | undefined>): readonly Task[] =>
  [...records].flatMap((one) =>
    one === undefined || view.task(one.task.id) ? [] : { ...one.task, isEvidence: true as const },
  );

export const taskOrKept = (view: View, id: string): Task | undefined =>
  view.task(id) ?? keptTasksOf(view, view.where('evidence', 'task', id))[0];

/** Returns a service's kept failed task, if it has one, followed by its other tasks. */
export const tasksWithKept = (view: View, serviceId: string): readonly Task[] => [
  ...keptTasksOf(view, [view.get('evidence', serviceId)]),
  ...view.tasksOfService(serviceId),
];

export function* allTasksWithKept(view: View): Iterable<Task> {
  yield* keptTasksOf(view, view.list('evidence'));
  yield* view.list('task');
}
