import { peakFields } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { clientNetworksOf } from '../network/entrances.ts';
import { idleMsOf, isAsleep } from '../../spec/labels/scale.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isActive, isPaused } from './update-state.ts';

// Scale to zero: an idle service "sleeps" without tasks, and wakes when a client connects.

export const replicasOf = ({ spec }: Service): number => spec.Mode.Replicated?.Replicas ?? 1;

/** Returns when the service was scaled to zero, ms. */
export const asleepSince = ({ scaled, meta }: Service): number =>
  scaled?.to === 0 ? scaled.at : meta.updatedAt;

/** Changes the number of tasks and nothing else, so that no update begins. */
export const scaledTo = (
  service: Service,
  count: number,
  now: number,
  cause: Partial<Service['scaled']> = {},
): Change =>
  patchOf('service', service.id, {
    spec: { ...service.spec, Mode: { Replicated: { Replicas: count } } },
    changedAt: now,
    ...peakFields(service, count),
    scaled: { ...cause, at: now, from: replicasOf(service), to: count },
  });

/**
 * Scales a service to zero if it had no connections for its idle time. One that clients cannot reach stays, or it would never wake.
 * @param usedAt when it was last known to have connections, ms
 */
export function planSleep(view: View, id: string, usedAt: number, now: number): readonly Change[] {
  const service = view.service(id);
  const idleMs = service && idleMsOf(service.spec);
  if (service === undefined || idleMs === undefined || now - usedAt < idleMs) return [];
  if (replicasOf(service) === 0 || isActive(service) || isPaused(service)) return [];
  return clientNetworksOf(view, service).length === 0 ? [] : [scaledTo(service, 0, now)];
}

/** Scales a sleeping service to one replica. It is called when a client waits for the service. */
export function planWake(view: View, id: string, now: number): readonly Change[] {
  const service = view.service(id);
  const isDue = service !== undefined && isAsleep(service.spec);
  return isDue ? [scaledTo(service, 1, now)] : [];
}
