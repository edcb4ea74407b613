import { compareText } from '../../common/ids.ts';
import { isAnonymous } from '../images/credentials.ts';
import { isJob, jobRunOf, peakFields } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { withSortedPorts } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { templateFrom } from '../../model/template.ts';
import { sameData } from '../../common/same-data.ts';
import { compact } from '../../common/compact.ts';
import { insertDefaults } from '../../spec/defaults.ts';
import { shortImageName } from '../../spec/image.ts';
import { jobLabels } from '../../spec/labels/job.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { outageGraceLabel } from '../../spec/labels/outage.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import type { Change } from '../../store/changes.ts';
import { specDifference } from './dirty.ts';
import { updatedTo } from './gates.ts';

// Builds the change that turns a service into its next version, and decides whether that starts a new run of a job.

/** The labels whose change applies to a job's present run, without starting a new one. */
export const presentRunLabels: readonly string[] = [...Object.values(jobLabels), outageGraceLabel];

const otherLabels = ({ Labels }: ServiceSpec): object =>
  Object.fromEntries(Object.entries(Labels).filter(([name]) => !presentRunLabels.includes(name)));

/** Sorts the mounts and ulimits for a comparison. Their order has no effect, and `docker service update` always sorts them. */
function withSortedLists(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  const ContainerSpec = compact({
    ...container,
    Mounts: container.Mounts?.toSorted((a, b) => compareText(a.Target ?? '', b.Target ?? '')),
    Ulimits: container.Ulimits?.toSorted((a, b) => compareText(a.Name, b.Name)),
  });
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** Returns a spec without its replica count, and without the differences that clients introduce when they send it back. */
function withoutCount(spec: ServiceSpec): object {
  const { TaskTemplate, ...rest } = insertDefaults(withSortedPorts(withSortedLists(spec)));
  const { Image, PullOptions } = TaskTemplate.ContainerSpec;
  const ContainerSpec = {
    ...TaskTemplate.ContainerSpec,
    // the docker CLI rewrites the image's name in this form, and a new name is looked up again
    Image: shortImageName(Image),
    LocalImages: undefined,
    PullOptions: isAnonymous(PullOptions?.RegistryAuth ?? '') ? undefined : PullOptions,
  };
  return { ...rest, Mode: undefined, TaskTemplate: { ...TaskTemplate, ContainerSpec } };
}

/** Reports whether two specs of a service differ in their replica counts at most. */
export const isSameApartFromCount = (spec: ServiceSpec, other: ServiceSpec): boolean =>
  sameData(withoutCount(spec), withoutCount(other));

/**
 * Reports whether an update only changes `presentRunLabels`, and so adjusts the job's present run instead of starting a new one.
 * As in Swarm, the job still runs again if nothing has changed, or if it belongs to a stack, whose deploy expects that. A one-off job,
 * which has a `jobDigest`, keeps its run even in these two cases.
 */
export function keepsRun(job: Service, spec: ServiceSpec): boolean {
  const isRepeat = stackOf(spec.Labels) !== undefined || sameData(spec.Labels, job.spec.Labels);
  if (job.jobDigest === undefined && isRepeat) return false;
  const { rest, placement } = specDifference(
    { spec: withSortedLists(spec) },
    templateFrom({ ...job, spec: withSortedLists(job.spec) }),
  );
  return (
    !rest &&
    !placement &&
    sameData(spec.Mode, job.spec.Mode) &&
    sameData(otherLabels(spec), otherLabels(job.spec))
  );
}

/**
 * Returns the service fields that decide whether a new spec starts a run of a job. A job runs when it is created or changed. One with
 * a schedule runs only at its times, or with `--force`. A template never runs.
 * `runVersion` is the spec version with which the present run began, or 0 for no run. If it is absent, each new spec version is a run.
 * @param before the present service; undefined for a new one
 */
export function runFields(spec: ServiceSpec, before: Service | undefined, now: number) {
  if (!isJob({ spec })) return {};
  if (isJobTemplate(spec)) return { runVersion: 0 };
  if (before !== undefined && keepsRun(before, spec)) return { runVersion: jobRunOf(before) };
  const isForced = before !== undefined && forceUpdateOf(spec) > forceUpdateOf(before.spec);
  if (scheduleOf(spec) === undefined) return { executedAt: now };
  if (isForced) return { executedAt: now, runVersion: before.specVersion + 1 };
  return { runVersion: before === undefined ? 0 : (before.runVersion ?? before.specVersion) };
}

const forceUpdateOf = ({ TaskTemplate }: ServiceSpec): number => TaskTemplate.ForceUpdate;

type ServicePatch = Extract<Change, { op: 'patch'; kind: 'service' }>;

export type ServiceFields = ServicePatch['fields'];

const changesTasks = ({ spec }: Service, next = spec): boolean =>
  !sameData(next.TaskTemplate, spec.TaskTemplate);

/** Adds the time of the change and the peak replica count, but only if the spec really changes. A deploy also writes unchanged specs. */
export const withChangeTime = (
  service: Service,
  fields: ServiceFields,
  now: number,
): ServiceFields =>
  fields.spec === undefined || sameData(fields.spec, service.spec)
    ? fields
    : { ...fields, changedAt: now, ...peakFields(service, fields.spec.Mode.Replicated?.Replicas) };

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
    ...(service.failedStart && changesTasks(service, fields.spec) && { failedStart: undefined }),
    ...withChangeTime(service, fields, now),
    specVersion: service.specVersion + 1,
    ...(isJob(service) && { runVersion: undefined, nextRunAt: undefined }),
    ...runFields(fields.spec ?? service.spec, service, now),
  },
});

/** Returns the change that updates the service to a new spec. */
export const withSpec = (service: Service, spec: ServiceSpec, now: number): Change =>
  withFields(service, updatedTo(service, spec), now);
