import { isJob } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { scheduleOf } from '../spec/schedule-labels.ts';
import type { Change } from '../store/changes.ts';
import { updatedTo } from './gates.ts';

/**
 * A job runs when it is created or changed; one with a schedule runs only at its times, or by force.
 * @param before the present service; undefined for a new one
 */
export function runFields(spec: ServiceSpec, before: Service | undefined, now: number) {
  if (!isJob({ spec })) return {};
  const isForced = before !== undefined && forcing(spec) > forcing(before.spec);
  if (scheduleOf(spec) === undefined) return { executedAt: now };
  if (isForced) return { executedAt: now, runVersion: before.specVersion + 1 };
  return { runVersion: before === undefined ? 0 : (before.runVersion ?? before.specVersion) };
}

const forcing = ({ TaskTemplate }: ServiceSpec): number => TaskTemplate.ForceUpdate;

type ServicePatch = Extract<Change, { op: 'patch'; kind: 'service' }>;

export type ServiceFields = ServicePatch['fields'];

/** Creates the next version of the service, to which its tasks are updated. */
export const withFields = (service: Service, fields: ServiceFields, now: number): ServicePatch => ({
  op: 'patch',
  kind: 'service',
  id: service.id,
  fields: {
    updateProgress: undefined,
    moving: undefined,
    updateWindow: undefined,
    scaled: undefined,
    loadError: undefined,
    ...fields,
    specVersion: service.specVersion + 1,
    ...(isJob(service) && { runVersion: undefined, nextRunAt: undefined }),
    ...runFields(fields.spec ?? service.spec, service, now),
  },
});

export const withSpec = (service: Service, spec: ServiceSpec, now: number): Change =>
  withFields(service, updatedTo(service, spec), now);
