import { jobQueuesLevel, levelOf } from '../format/levels.ts';
import type { FailedStart } from '../model/job-dispatch.ts';
import type { JobOutcome } from '../model/job-end.ts';
import type { Service } from '../model/objects.ts';
import { hasStarted } from '../model/task-phase.ts';
import { jobTemplateNamed } from '../store/lookups.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

export const failedStartOf = ({ failedStart, specVersion }: Service): FailedStart | undefined =>
  failedStart?.specVersion === specVersion ? failedStart : undefined;

const specWrittenAt = ({ meta }: Service): number => meta.versionOfSpec ?? meta.version;

/** Records on its template whether a job that has just ended could start. Jobs of earlier versions say nothing about the present one. */
export function recordStart(builder: ServicePlanBuilder, outcome: JobOutcome, cause: string): void {
  const { service: job, view, slots, now } = builder;
  const template = job.dispatch && jobTemplateNamed(view, job.dispatch.template);
  if (!template || levelOf(view.cluster()) < jobQueuesLevel) return;
  if (specWrittenAt(job) < specWrittenAt(template)) return;
  const known = failedStartOf(template);
  const started = [...slots.values()].flatMap(({ tasks }) => tasks).filter(hasStarted);
  if (known === undefined) {
    if (started.length > 0 || outcome === 'lost') return;
    const failedStart = { specVersion: template.specVersion, since: now, cause };
    builder.patchOther(template.id, { failedStart });
  } else if (started.some(({ runningAt = now }) => runningAt >= known.since))
    builder.patchOther(template.id, { failedStart: undefined });
}
