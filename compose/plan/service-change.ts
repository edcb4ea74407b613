import { changedFields } from '../../api/view/spec-diff.ts';
import { isJob } from '../../domain/model/mode.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { specDifference } from '../../domain/orchestration/planners/dirty.ts';
import { isJobTemplate } from '../../domain/spec/job-template.ts';
import { scheduleOf } from '../../domain/spec/labels/schedule.ts';

export interface ServiceChange {
  /** What happens to its tasks. */
  readonly effect: string;
  /** Each changed field, with its values unless they may contain a secret. */
  readonly fields: readonly string[];
}

/** Returns what a new spec changes in a service, or undefined if it changes nothing. */
export function serviceChange(
  before: ServiceSpec,
  after: ServiceSpec,
  networkNames: ReadonlyMap<string, string> = new Map(),
): ServiceChange | undefined {
  const fields = changedFields(before, after, { valueLengthMax: 60, networkNames });
  const isNothing = fields.length === 0 && !runsAnew(after);
  return isNothing ? undefined : { effect: effectOf(before, after), fields };
}

/** Reports whether every deploy runs this job again, changed or not. As in Swarm, it does, unless the job is scheduled or a template. */
const runsAnew = (spec: ServiceSpec): boolean =>
  isJob({ spec }) && !isJobTemplate(spec) && scheduleOf(spec) === undefined;

function effectOf(before: ServiceSpec, after: ServiceSpec): string {
  if (isJobTemplate(after)) return 'applies to new jobs';
  if (isJob({ spec: after }))
    return runsAnew(after) ? 'the job runs again' : 'takes effect on the next scheduled run';
  const { TaskTemplate: spec, EndpointSpec: endpoint, Labels: serviceLabels } = before;
  const task = { spec, serviceLabels, ...(endpoint && { endpoint }) };
  // `placement` is set if the placement settings differ, and `rest` if anything else about the tasks does.
  const { rest, placement } = specDifference({ spec: after }, task);
  if (rest) return 'its tasks are replaced';
  return placement ? 'tasks on nodes that no longer fit are replaced' : 'its tasks keep running';
}
