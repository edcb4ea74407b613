import { jobEndOf } from '../../model/mode.ts';
import { concurrencyIn } from '../../spec/job-template.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** Returns the IDs of the template's queued jobs that may start within its concurrency limit. */
export function nextInQueue(view: View, template: string): readonly string[] {
  const unfinished = [...view.where('service', 'unfinished', template)];
  const active = unfinished.filter(({ dispatch }) => dispatch?.stage === 'active').length;
  const queued = unfinished
    .filter((job) => job.dispatch?.stage === 'queued' && jobEndOf(job) === undefined)
    .sort((a, b) => (a.dispatch?.order ?? 0) - (b.dispatch?.order ?? 0));
  const labels = jobTemplateNamed(view, template)?.spec.Labels;
  const concurrency = labels ? concurrencyIn(labels) : queued.at(-1)?.dispatch?.concurrency;
  return queued.slice(0, Math.max(0, (concurrency ?? 1) - active)).map(({ id }) => id);
}
