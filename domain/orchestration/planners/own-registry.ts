/** An update keeps its old tasks until the registry of its image is ready, if the same release starts that registry. */
import type { Service, Task } from '../../model/objects.ts';
import type { OwnRegistry } from '../../model/release.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

/** Timeouts, ms. A registry gets `listen` to open its port on all nodes, and its route gets up to `certificate` for its certificate. */
const registryTimeMs = { poll: 1_000, listen: 5_000, certificate: 90_000 } as const;

export const runningTasksOf = (view: View, serviceId: string): readonly Task[] =>
  [...view.tasksOfService(serviceId)].filter(
    ({ status, desired }) => status.state === 'running' && isWanted(desired),
  );

/**
 * Returns the registry that the stack's last release starts for this service's image, if any. The wait for it continues after the
 * release has failed, because the old tasks would otherwise stop for an image that nobody serves.
 */
function ownRegistryOf(view: View, { id, spec }: Service): OwnRegistry | undefined {
  const releases = [...view.where('release', 'stack', stackOf(spec.Labels) ?? '')];
  const release = releases.findLast(({ isUnapplied }) => !isUnapplied);
  if (!release?.ownRegistries || release.outcome === 'succeeded' || release.undone)
    return undefined;
  const deployed = release.content.services.find((one) => one.id === id)?.spec;
  return deployed?.TaskTemplate.ContainerSpec.Image === spec.TaskTemplate.ContainerSpec.Image
    ? release.ownRegistries.find(({ serviceId }) => serviceId === id)
    : undefined;
}

/** Reports whether the update has to wait for its registry. If so, it notes the reason for `count` tasks. */
export function awaitsRegistry(builder: ServicePlanBuilder, count: number): boolean {
  const { view, service, now } = builder;
  const { registryId = '', domain } = ownRegistryOf(view, service) ?? {};
  const registry = view.service(registryId);
  if (registry === undefined) return false;
  const lacksCertificate = domain !== undefined && !view.get('domain', domain)?.certificate;
  const waitMs = lacksCertificate ? registryTimeMs.certificate : registryTimeMs.listen;
  // The wait counts from the later of the registry's start and the update's, because a running registry may only now get its port or route.
  const startedAt = service.updateStatus?.startedAt ?? now;
  const isReady = runningTasksOf(view, registryId).some(
    ({ runningAt = 0 }) => now - Math.max(runningAt, startedAt) >= waitMs,
  );
  if (isReady) return false;
  builder.note({ kind: 'update-registry', service: registry.spec.Name }, count);
  builder.wake(now + registryTimeMs.poll);
  return true;
}
