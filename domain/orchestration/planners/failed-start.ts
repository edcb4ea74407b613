import { imageOfService } from '../images/in-use.ts';
import type { JobOutcome } from '../../model/job-end.ts';
import type { Service } from '../../model/objects.ts';
import { hasStarted } from '../../model/task-phase.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

const specWrittenAt = ({ meta }: Service): number => meta.versionOfSpec ?? meta.version;

/** Records on a job template whether its job, which has just ended, could start. A later job that starts clears the failure. */
export function recordStart(builder: ServicePlanBuilder, outcome: JobOutcome, cause: string): void {
  const { service: job, view, slots, now } = builder;
  const template = job.dispatch && jobTemplateNamed(view, job.dispatch.template);
  if (!template || imageOfService(template) !== imageOfService(job)) return;
  const known = template.failedStart;
  const tasks = [...slots.values()].flatMap((slot) => slot.tasks);
  const started = tasks.filter(hasStarted);
  if (started.length > 0) {
    if (known && started.some(({ runningAt = now }) => runningAt >= known.since))
      builder.patchOther(template.id, { failedStart: undefined });
    return;
  }
  // The deploy that has followed its dispatch may have removed the cause.
  if (outcome === 'lost' || specWrittenAt(job) < specWrittenAt(template)) return;
  const nodeId = tasks.findLast((task) => task.nodeId !== '')?.nodeId ?? '';
  if (known === undefined || (known.nodeId === '' && nodeId !== ''))
    builder.patchOther(template.id, { failedStart: { since: now, nodeId, cause } });
}
