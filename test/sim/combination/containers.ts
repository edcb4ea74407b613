import { isOutdated } from '../../../domain/model/node-state.ts';
import type { Node, Service, Task } from '../../../domain/model/objects.ts';
import { replicasOf } from '../../../domain/orchestration/planners/sleep.ts';
import { nodeMatches, parseConstraints } from '../../../domain/spec/constraint.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';

/** What someone sees who logs in to each server. */

export const isUp = ({ store }: World, nodeId: string): boolean =>
  store.node(nodeId)?.status.state === 'ready';

const hasPower = (world: World, nodeId: string): boolean =>
  isUp(world, nodeId) || isOutdated(world.store.node(nodeId));

export const containersOf = (world: World, { id }: Pick<Service, 'id'>): readonly Task[] =>
  world
    .tasks(id)
    .filter(({ status, nodeId }) => status.state === 'running' && hasPower(world, nodeId));

/** A global service needs at least one container, if any node may run it. */
export function lacksContainers(world: World, service: Service): boolean {
  const { length } = containersOf(world, service);
  if (!service.spec.Mode.Global) return length < replicasOf(service);
  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  const mayRun = (node: Node): boolean =>
    node.spec.Availability === 'active' && nodeMatches(constraints, node);
  return length === 0 && [...world.store.list('node')].some(mayRun);
}
