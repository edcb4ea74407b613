import { convergenceOf, type Convergence } from '../../model/convergence.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';

/** The phase of a service, as `natswarm tree` shows it. */
export type ServicePhase = Convergence | 'removing';

/**
 * Returns the service's phase for `natswarm tree`.
 * @param isSettled whether the last plan changed nothing and left nothing undone
 */
export function servicePhase(view: View, id: string, isSettled: boolean): ServicePhase {
  const service = view.service(id);
  if (service === undefined) return 'removing';
  return convergenceOf(service.updateStatus?.state, isSettled && areTasksConverged(view, id));
}

/** Reports whether every wanted task runs, and every other one has ended. */
function areTasksConverged(view: View, id: string): boolean {
  for (const { desired, status } of view.tasksOfService(id))
    if (!isTerminal(status.state) && (desired !== 'running' || status.state !== 'running'))
      return false;
  return true;
}
