/** A job template is a replicated job that never runs. Programs dispatch copies of it, and set only its parameters. */
import { limits } from '../limits.ts';
import type { Labels, ServiceMode } from '../model/spec.ts';
import { itemsOf, labelOf } from './labels.ts';

export const jobTemplateLabels = {
  parameters: 'natswarm.job.parameters',
  concurrency: 'natswarm.job.concurrency',
} as const;

/** The leader sets these on each dispatched job. They are for filters; permissions rely on `Service.dispatch`, because a copy of a spec has them too. */
export const dispatchLabels = {
  template: 'natswarm.job.template',
  key: 'natswarm.job.key',
} as const;

export const isJobTemplate = (spec: { readonly Labels?: Labels | null | undefined }): boolean =>
  spec.Labels?.[jobTemplateLabels.parameters] !== undefined;

export const parametersIn = (labels: Labels): readonly string[] =>
  itemsOf(labels, jobTemplateLabels.parameters);

/** Returns undefined if the label is invalid. Without it, only the limit of unfinished jobs applies. */
export function concurrencyIn(labels: Labels): number | undefined {
  const text = labelOf(labels, jobTemplateLabels.concurrency);
  if (text === undefined) return limits.unfinishedJobsMax;
  const isValid = /^[1-9]\d*$/.test(text) && Number(text) <= limits.unfinishedJobsMax;
  return isValid ? Number(text) : undefined;
}

/** A template has no completions, so that no client waits for them, not even the docker CLI. `MaxConcurrent` keeps its replicas. */
export function templateMode(mode: ServiceMode): ServiceMode {
  const { ReplicatedJob: job } = mode;
  const isPlain = job !== undefined && job.TotalCompletions === job.MaxConcurrent;
  return isPlain ? { ReplicatedJob: { ...job, TotalCompletions: 0 } } : mode;
}

/** The hash that a dispatched job's name has after its template's. Events have no labels, so only this shows the template. */
export const jobSuffix = /-[\da-f]{26}$/;
