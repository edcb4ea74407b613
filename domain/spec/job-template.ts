/** A job template is a replicated job that never runs. Programs dispatch copies of it, and set only its parameters. */
import { limits } from '../common/limits.ts';
import type { Labels, ServiceMode } from '../model/spec.ts';
import { itemsOf, labelOf } from './labels/read.ts';

export const jobTemplateLabels = {
  parameters: 'natswarm.job.parameters',
  concurrency: 'natswarm.job.concurrency',
} as const;

/**
 * The labels that the leader sets on each dispatched job. They are only for filters. Permissions rely on `Service.dispatch`, because a
 * copy of a spec has these labels too.
 */
export const dispatchLabels = {
  template: 'natswarm.job.template',
  key: 'natswarm.job.key',
} as const;

export const isJobTemplate = (spec: { readonly Labels?: Labels | null | undefined }): boolean =>
  spec.Labels?.[jobTemplateLabels.parameters] !== undefined;

export const parametersIn = (labels: Labels): readonly string[] =>
  itemsOf(labels, jobTemplateLabels.parameters);

/** Returns how many jobs of a template may run at once, or undefined for an invalid label. The default is the limit of unfinished jobs. */
export function concurrencyIn(labels: Labels): number | undefined {
  const text = labelOf(labels, jobTemplateLabels.concurrency);
  if (text === undefined) return limits.unfinishedJobsMax;
  const isValid = /^[1-9]\d*$/.test(text) && Number(text) <= limits.unfinishedJobsMax;
  return isValid ? Number(text) : undefined;
}

/**
 * Returns a template's mode with 0 completions, so that no client, not even the docker CLI, waits for it to run. `MaxConcurrent` still has
 * its number of replicas. A mode in which the two numbers differ is returned unchanged.
 */
export function templateMode(mode: ServiceMode): ServiceMode {
  const { ReplicatedJob: job } = mode;
  const isPlain = job !== undefined && job.TotalCompletions === job.MaxConcurrent;
  return isPlain ? { ReplicatedJob: { ...job, TotalCompletions: 0 } } : mode;
}

/** The hash that a dispatched job's name has after its template's. Events have no labels, so only this shows the template. */
export const jobSuffix = /-[\da-f]{26}$/;
