import { imageOfService } from '../images/in-use.ts';
import type { JobOutcome } from '../../model/job-end.ts';
import type { Service } from '../../model/objects.ts';
import { hasStarted } from '../../model/task-phase.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

/** Returns the position in the state log at which the service's spec was last written. */
const specWrittenAt = ({ meta }: Service): number => meta.versionOfSpec ?? meta.version;

/** Records on a job template whether its job, which has just ended, could start. A later job that starts clears the failure. */
export function recordStart(builder: ServicePlanBuilder, outcome: JobOutcome, cause: string): void {
  const { service: job, view, slots, now } = builder;
  const template = job.dispatch && jobTemplateNamed(view, job.dispatch.template);
  if (!template || imageOfService(template) !== imageOfService(job)) return;
  const recordedFailure = template.failedStart;
  const tasks = [...slots.values()].flatMap((slot) => slot.tasks);
  const started = tasks.filter(hasStarted);
  if (started.length > 0) {
    if (
      recordedFailure &&
      started.some(({ runningAt = now }) => runningAt >= recordedFailure.since)
    )
      builder.patchOther(template.id, { failedStart: undefined });
    return;
  }
  // A job that was lost with its node proves nothing. Neither does one that is older than the template's spec, which may have the fix.
  if (outcome === 'lost' || specWrittenAt(job) < specWrittenAt(template)) return;
  const nodeId = tasks.findLast((task) => task.nodeId !== '')?.nodeId ?? '';
  // The first failure is kept, unless it never got a node and this one did.
  if (recordedFailure === undefined || (recordedFailure.nodeId === '' && nodeId !== ''))
    builder.patchOther(template.id, { failedStart: { since: now, nodeId, cause } });
}
