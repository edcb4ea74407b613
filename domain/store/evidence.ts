// Queries that include the failed task which each service may keep beyond its history, for its log (`Evidence`). They serve the
// readers of tasks and logs, never decisions.
import type { Evidence } from '../model/evidence.ts';
import type { Task } from '../model/objects.ts';
import type { View } from './view.ts';

/** Returns the kept tasks of these records. A task that is still in the history too, after a plan was cut short, is left out. */
export const evidenceTasksOf = (
  view: View,
  records: Iterable<Evidence | undefined>,
): readonly Task[] =>
  [...records].flatMap((one) =>
    one === undefined || view.task(one.task.id) ? [] : { ...one.task, isEvidence: true as const },
  );

export const taskOrEvidence = (view: View, id: string): Task | undefined =>
  view.task(id) ?? evidenceTasksOf(view, view.where('evidence', 'task', id))[0];

/** Returns a service's kept failed task, if it has one, followed by its other tasks. */
export const tasksWithEvidence = (view: View, serviceId: string): readonly Task[] => [
  ...evidenceTasksOf(view, [view.get('evidence', serviceId)]),
  ...view.tasksOfService(serviceId),
];

export function* allTasksWithEvidence(view: View): Iterable<Task> {
  yield* evidenceTasksOf(view, view.list('evidence'));
  yield* view.list('task');
}
