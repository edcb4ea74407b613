import type { Node, Service, Task } from '../../../domain/model/objects.ts';
import { replicasOf } from '../../../domain/orchestrate/sleep.ts';
import { nodeMatches, parseConstraints } from '../../../domain/spec/constraint.ts';
import { isWanted } from '../../../domain/task-state.ts';
import type { World } from '../../unit/domain/orchestrate/world.ts';

/** What someone sees who logs in to each server. */

export const isUp = ({ store }: World, nodeId: string): boolean =>
  store.node(nodeId)?.status.state === 'ready';

export const containersOf = (world: World, { id }: Service): readonly Task[] =>
  world.tasks(id).filter(({ status, nodeId }) => status.state === 'running' && isUp(world, nodeId));

/** The containers, and the tasks that have yet to become one. */
const replicasOn = (world: World, service: Service): readonly Task[] => [
  ...containersOf(world, service),
  ...world.tasks(service.id).filter(({ desired, runningAt }) => isWanted(desired) && !runningAt),
];

/**
 * Whether a replica has crashed three times in ten minutes, and has not yet run for 10 s and for twice as long as before its last crash.
 * Only the time since its node's last outage counts, because nobody would have seen a crash during it.
 */
export const isInRestartLoop = (world: World, service: Service): boolean =>
  replicasOn(world, service).some(({ slot, nodeId, runningAt = world.now }) => {
    const crashes = world
      .tasks(service.id)
      .filter((task) => (service.spec.Mode.Global ? task.nodeId === nodeId : task.slot === slot))
      .filter(({ status }) => status.state === 'failed' && world.now - status.at < 600_000);
    const last = crashes.at(-1);
    const ranMs = last?.runningAt === undefined ? 0 : last.status.at - last.runningAt;
    const seenSince = Math.max(runningAt, world.store.node(nodeId)?.backAt ?? 0);
    return crashes.length >= 3 && world.now - seenSince < Math.max(10_000, 2 * ranMs);
  });

/** A global service needs at least one container, if any node may run it. */
export function lacksContainers(world: World, service: Service): boolean {
  const { length } = containersOf(world, service);
  if (!service.spec.Mode.Global) return length < replicasOf(service);
  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  const mayRun = (node: Node): boolean =>
    node.spec.Availability === 'active' && nodeMatches(constraints, node);
  return length === 0 && [...world.store.list('node')].some(mayRun);
}
