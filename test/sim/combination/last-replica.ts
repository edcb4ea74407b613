import { strict as assert } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import type { Task } from '../../../domain/model/objects.ts';
import { replicasOf } from '../../../domain/orchestration/planners/sleep.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { containersOf } from './containers.ts';

/**
 * Checks that a scale above zero, by a user or by autoscaling, leaves a container. It judges when a node receives the order to remove
 * one, because the others may crash while that one stops.
 * @param serviceId a service without a policy, members or per-slot volumes
 */
export function checkLastReplica(
  world: World,
  serviceId: string,
  applied: readonly Applied[],
): void {
  const service = world.store.service(serviceId);
  if (service === undefined || replicasOf(service) === 0) return;
  const ordered = new Set(
    applied.flatMap(({ kind, id, before }) =>
      kind === 'task' && before?.serviceId === serviceId && before.desired === 'running' ? id : [],
    ),
  );
  if (ordered.size === 0) return;
  // a container that an update stops at the same time is not lost to the scale
  const wasHealthy = ({ id, desired }: Task): boolean => desired === 'running' || ordered.has(id);
  const healthy = containersOf(world, service).filter(wasHealthy);
  // an update may need the memory of the container that it replaces
  const yieldsToUpdate = ({ spec }: Task): boolean =>
    spec.Resources?.Reservations?.MemoryBytes !== undefined &&
    !isDeepStrictEqual(spec, service.spec.TaskTemplate);
  assert(
    healthy.length === 0 ||
      healthy.some((task) => task.desired !== 'remove' || yieldsToUpdate(task)),
    `a scale to ${replicasOf(service)} has removed the last healthy replica of ${serviceId}`,
  );
}
