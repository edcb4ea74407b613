import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { jobEndOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { cancellationOf } from '../../orchestration/planners/job-end.ts';
import { plainFields } from '../../common/same-data.ts';
import { jobStateOf } from '../../orchestration/scheduler/job-state.ts';
import { concurrencyIn } from '../../spec/job-template.ts';
import { patchOf } from '../../store/changes.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { type Command, command, field } from './command.ts';
import { dispatchedSpec } from './dispatched-spec.ts';
import { existing } from './faults.ts';

/** What identifies a dispatched job. The manager that receives the request computes the hashes. */
export interface JobIdentity {
  readonly template: string;
  readonly name: string;
  /** The digest of the values. */
  readonly jobDigest: string;
}

/** Returns the job that an earlier dispatch has created. Throws `AlreadyExists` if the name belongs to anything else. */
export function dispatchedJob(
  view: View,
  { template, name, jobDigest }: JobIdentity,
): Service | undefined {
  const job = view.serviceByName(name);
  if (job === undefined) return undefined;
  if (job.dispatch?.template !== template)
    throw new Fault('AlreadyExists', `another service has the name ${name}: use another key`);
  if (job.jobDigest !== jobDigest)
    throw new Fault('AlreadyExists', `job ${name} has this key and other values: use another key`);
  return job;
}

/** Creates a queued job from a job template, and returns its `{id}`. A repeated dispatch returns the existing job. */
export const serviceDispatch: Command = command(
  'service.dispatch',
  { template: field.id, name: field.id, jobDigest: field.id, key: field.id, env: field.raw },
  (view, ctx, body) => {
    const { template, jobDigest, key } = body;
    const known = dispatchedJob(view, body);
    if (known !== undefined) return { changes: [], result: { id: known.id } };
    const source = jobTemplateNamed(view, template)?.spec;
    if (source === undefined) throw new Fault('NotFound', `job template ${template} not found`);
    const spec = dispatchedSpec(source, body, plainFields(body.env) ?? {});
    const unfinished = [...view.where('service', 'unfinished', template)];
    checkJobLimits(
      template,
      unfinished.length,
      [...view.where('service', 'template', template)].length,
    );
    const dispatch = {
      template,
      key,
      stage: 'queued',
      order: 1 + Math.max(0, ...unfinished.map((job) => job.dispatch?.order ?? 0)),
      concurrency: concurrencyIn(source.Labels) ?? 1,
    } as const;
    const object = { id: ctx.newId(), spec, specVersion: 1, jobDigest, dispatch };
    return { changes: [{ op: 'put', kind: 'service', object }], result: { id: object.id } };
  },
);

function checkJobLimits(template: string, unfinished: number, all: number): void {
  const full = (text: string): Fault =>
    new Fault(
      'ResourceExhausted',
      `job template ${template} has ${text}`,
      'manager',
      'too-many-jobs',
    );
  if (unfinished >= limits.unfinishedJobsMax)
    throw full(`${unfinished} unfinished jobs: try again later`);
  if (all >= limits.templateJobsMax)
    throw full(`${all} jobs, including retained ones: try again later, or shorten their retention`);
}

/** Records the end of a one-off job, whose reconciler then stops its tasks. A job that has ended keeps its result. */
export const serviceCancel: Command = command(
  'service.cancel',
  { id: field.id },
  (view, ctx, { id }) => {
    const job = existing('service', id, view.service(id));
    // Only one-off jobs, including dispatched ones, have a digest.
    if (job.jobDigest === undefined)
      throw new Fault(
        'FailedPrecondition',
        `service ${job.spec.Name} is not a one-off job. To cancel a job of a template, pass its key`,
      );
    const hasEnded = jobEndOf(job) !== undefined || jobStateOf(view, job).state === 'complete';
    const changes = hasEnded
      ? []
      : [patchOf('service', id, { jobEnd: cancellationOf(view, job, ctx.now) })];
    return { changes, result: { id } };
  },
);
