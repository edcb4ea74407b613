/** A job template and its dispatched jobs share one row, because there may be thousands of jobs. */
import { jobEndOf } from '../../domain/model/mode.ts';
import type { Service } from '../../domain/model/objects.ts';
import { isJobTemplate } from '../../domain/spec/job-template.ts';
import { jobTemplateNamed } from '../../domain/store/lookups.ts';
import type { View } from '../../domain/store/view.ts';
import { type Cell, cellsOf } from './cells.ts';
import { serviceRow } from './row-of.ts';
import type { JobCounts, PageService } from './rows.ts';

/** Returns the name of the template whose row shows the service, or undefined for an ordinary service. */
export function templateNameOf(service: Service | undefined): string | undefined {
  if (service === undefined) return undefined;
  return isJobTemplate(service.spec) ? service.spec.Name : service.dispatch?.template;
}

interface TemplateDrawing {
  readonly row: PageService;
  /** The cells of each running job, by the job's ID. */
  readonly cells: ReadonlyMap<string, readonly Cell[]>;
}

/**
 * Returns the row and cells of a job template, or undefined once it and all of its jobs are gone. Queued and finished jobs are only
 * counted, which is cheap.
 */
export function templateDrawing(view: View, name: string): TemplateDrawing | undefined {
  const jobs = { queued: 0, running: 0, succeeded: 0, failed: 0, cancelled: 0 };
  const cells = new Map<string, readonly Cell[]>();
  let wanted = 0;
  let newest: Service | undefined;
  for (const job of view.where('service', 'template', name)) {
    const state = stateOf(job);
    jobs[state] += 1;
    if (newest === undefined || job.meta.createdAt > newest.meta.createdAt) newest = job;
    if (state !== 'running') continue;
    cells.set(job.id, cellsOfJob(job, view));
    wanted += job.spec.Mode.ReplicatedJob?.MaxConcurrent ?? 1;
  }
  const template = jobTemplateNamed(view, name);
  const source = template ?? newest;
  if (source === undefined) return undefined;
  const row: PageService = {
    ...serviceRow(source, view),
    name,
    wanted,
    done: jobs.succeeded,
    jobs,
    ...(template === undefined && { isRemoved: true }),
  };
  return { row, cells };
}

function stateOf(job: Service): keyof JobCounts {
  const end = jobEndOf(job);
  if (end === undefined) return job.dispatch?.stage === 'queued' ? 'queued' : 'running';
  if (end.isCancelled) return 'cancelled';
  return end.outcome === 'succeeded' ? 'succeeded' : 'failed';
}

/** Returns a job's cells. Its number in the queue replaces their slot, because every job has the same slots. */
function cellsOfJob(job: Service, view: View): readonly Cell[] {
  const slot = job.dispatch?.order ?? 0;
  return [...cellsOf(job, view).values()].flat().map((cell) => ({ ...cell, slot }));
}
