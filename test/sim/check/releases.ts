import type { Service } from '../../../domain/model/objects.ts';
import { nodeMatches, parseConstraints } from '../../../domain/spec/constraint.ts';
import { servicesOf } from '../../../domain/releases/content.ts';
import type { View } from '../../../domain/store/view.ts';
import type { Seen } from './audit.ts';
import { Violation } from './violation.ts';

/** Jobs need no container, and neither do services that are switched off or whose last exit was clean. */
function shouldRun(view: View, { id, spec: { Mode, TaskTemplate } }: Service): boolean {
  const last = [...view.tasksOfService(id)].findLast(({ runningAt }) => runningAt !== undefined);
  if (last?.status.state === 'complete' && !last.endedInOutage) return false;
  if (!Mode.Global) return (Mode.Replicated?.Replicas ?? 0) > 0;
  const constraints = parseConstraints(TaskTemplate.Placement?.Constraints ?? []);
  return [...view.list('node')].some(
    (node) => node.spec.Availability === 'active' && nodeMatches(constraints, node),
  );
}

const runsOnLiveNode = (view: View, { id }: Service): boolean =>
  [...view.tasksOfService(id)].some(
    ({ status, nodeId }) =>
      status.state === 'running' && (view.node(nodeId)?.status.state ?? 'down') !== 'down',
  );

/** No release succeeds, or is excused, while a service that should be running has no container on a live node and is not named. */
export function checkReleases({ applied, store }: Pick<Seen, 'applied' | 'store'>): void {
  for (const { kind, before, after } of applied) {
    if (kind !== 'release' || after === undefined || after.outcome === before?.outcome) continue;
    if (after.outcome !== 'succeeded' && !after.failure?.isExcused) continue;
    const named = after.failure?.services.map(({ name }) => name) ?? [];
    const dead = servicesOf(store, after.stack).find(
      (one) =>
        !named.includes(one.spec.Name) && shouldRun(store, one) && !runsOnLiveNode(store, one),
    );
    if (dead)
      throw new Violation(
        'release',
        `release ${after.number} has passed without a container of ${dead.spec.Name}`,
      );
  }
}
