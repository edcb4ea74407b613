/** Validates a service's spec against the rules for jobs and job templates. */
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Service } from '../../model/objects.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { keepsRun, presentRunLabels } from '../../orchestration/planners/next-version.ts';
import { clientLabel } from '../../spec/labels/client.ts';
import { sidecarLabel } from '../../spec/labels/compose.ts';
import { envSecretsOf } from '../../spec/env-secrets.ts';
import { invalid } from '../../spec/faults.ts';
import { checkJobLabels, jobDurationIn, jobLabels } from '../../spec/labels/job.ts';
import {
  concurrencyIn,
  isJobTemplate,
  jobTemplateLabels,
  parametersIn,
} from '../../spec/job-template.ts';
import { labelOf } from '../../spec/labels/read.ts';
import { dependenciesOf } from '../../spec/required-services.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { resolveServiceName } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

const { parameters, concurrency } = jobTemplateLabels;
const refusedPrefixes = [
  clientLabel,
  sidecarLabel,
  'natswarm.schedule',
  'natswarm.http.',
  'natswarm.backup',
];

/**
 * Throws `InvalidArgument` if the spec has invalid job or job template settings, or depends on a job template.
 * @param isOneOff Whether a program has created the service as a one-off job.
 */
export function checkJob(view: View, spec: ServiceSpec, isOneOff: boolean): void {
  if (isJobTemplate(spec)) {
    if (isOneOff) throw invalid(`label ${parameters} is not supported for one-off jobs`);
    checkTemplate(spec);
    checkParameters(spec);
    checkNoDependents(view, spec);
  } else if (labelOf(spec.Labels, concurrency) !== undefined)
    throw invalid(`label ${concurrency} needs the label ${parameters}, which may be empty`);
  for (const name of dependenciesOf(spec)) {
    const needed = resolveServiceName(view, spec.Labels, name)?.spec;
    if (needed && isJobTemplate(needed)) throw dependencyFault(spec, needed);
  }
  checkJobLabels(spec, isOneOff || isJobTemplate(spec));
}

/**
 * Refuses any update of the job of a `natswarm run`, which never runs twice, and an update that would run a dispatched job again.
 * That run would bypass the queue, and the job's caller could read whatever the new spec prints.
 */
export function checkDispatchedUpdate(job: Service, spec: ServiceSpec): void {
  if (job.attendance !== undefined)
    throw new Fault(
      'FailedPrecondition',
      `job ${job.spec.Name} belongs to "natswarm run", and cannot be updated`,
    );
  if (job.dispatch === undefined) return;
  if (!keepsRun(job, spec))
    throw new Fault(
      'FailedPrecondition',
      `job ${job.spec.Name} was dispatched from ${job.dispatch.template}, so only these labels can change: ${presentRunLabels.join(', ')}. To run it with the template's present spec and image, remove it with "docker service rm" and dispatch it again`,
    );
  if (jobDurationIn(spec.Labels, 'retain') === undefined)
    throw invalid(`a dispatched job needs the label ${jobLabels.retain}`);
}

function checkTemplate({ Labels, Mode, TaskTemplate, EndpointSpec }: ServiceSpec): void {
  if (Mode.ReplicatedJob === undefined)
    throw invalid(`label ${parameters} is for services in mode replicated-job`);
  // A template itself never runs, so it needs no completions.
  if (Mode.ReplicatedJob.TotalCompletions !== 0)
    throw invalid(
      `a job template's --replicas and --max-concurrent must be equal. To limit how many jobs run at once, use the label ${concurrency}`,
    );
  if (concurrencyIn(Labels) === undefined)
    throw invalid(`label ${concurrency} must be a number from 1 to ${limits.unfinishedJobsMax}`);
  const refused = Object.keys({ ...Labels, ...TaskTemplate.ContainerSpec.Labels }).find((name) =>
    refusedPrefixes.some((prefix) => name.startsWith(prefix)),
  );
  if (refused !== undefined) throw invalid(`label ${refused} is not supported for job templates`);
  if (EndpointSpec?.Ports?.length)
    throw invalid('a job template cannot publish ports, because its jobs would compete for them');
}

function checkParameters({ Labels, TaskTemplate }: ServiceSpec): void {
  const names = parametersIn(Labels);
  if (
    names.length > limits.jobParametersMax ||
    !names.every((name) => /^[a-z_]\w{0,254}$/i.test(name))
  )
    throw invalid(
      `label ${parameters} must list up to ${limits.jobParametersMax} names of variables, such as FILE,QUALITY`,
    );
  const secrets = envSecretsOf(TaskTemplate.ContainerSpec, Labels);
  const taken = names.find((name) => secrets.has(name));
  if (taken !== undefined)
    throw invalid(`label ${parameters}: variable ${taken} is set from a secret`);
}

/** Refuses a template on which a service other than a one-off job (`jobDigest`) depends. Names resolve in the service's stack first. */
function checkNoDependents(view: View, template: ServiceSpec): void {
  const isTemplateName = (name: string): boolean =>
    name.toLowerCase() === template.Name.toLowerCase();
  for (const { spec, jobDigest } of view.list('service'))
    for (const name of jobDigest === undefined ? dependenciesOf(spec) : []) {
      const inStack = `${stackOf(spec.Labels) ?? ''}_${name}`;
      if (
        isTemplateName(inStack) ||
        (isTemplateName(name) && view.serviceByName(inStack) === undefined)
      )
        throw dependencyFault(spec, template);
    }
}

const dependencyFault = (dependent: ServiceSpec, template: ServiceSpec): Fault =>
  invalid(
    `service ${dependent.Name} cannot depend on ${template.Name}, because a job template never runs`,
  );
