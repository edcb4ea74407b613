/** Builds the spec of a job that is dispatched from a job template. The parameter values come from an untrusted program. */
import { limits } from '../../common/limits.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { printableLine } from '../../common/printable.ts';
import { invalid } from '../../spec/faults.ts';
import { quote } from '../../spec/go-text.ts';
import { defaultRetention } from '../../spec/labels/job.ts';
import { dispatchLabels, jobTemplateLabels, parametersIn } from '../../spec/job-template.ts';
import { isTemplate } from '../../spec/template/template.ts';
import { protectLabel } from '../../spec/labels/protect.ts';
import { shipLabel } from '../../spec/labels/ship.ts';
import { volumeLabels } from '../../spec/labels/volume.ts';

type Values = Readonly<Record<string, unknown>>;

/** The template's labels that a job does not inherit. Its anonymous volumes are not preserved, because no later task would use them. */
const omittedLabels: readonly string[] = [
  ...Object.values(jobTemplateLabels),
  volumeLabels.anonymous,
  protectLabel,
  shipLabel,
];

/** Returns a job's spec, with `values` as environment variables. Throws `InvalidArgument` for values that the template does not accept. */
export function dispatchedSpec(
  template: ServiceSpec,
  { name: Name, key }: Record<'name' | 'key', string>,
  values: Values,
): ServiceSpec {
  const { Labels, Mode, TaskTemplate } = template;
  const { ContainerSpec, RestartPolicy } = TaskTemplate;
  const defaults = (ContainerSpec.Env ?? []).filter(
    (entry) => !Object.hasOwn(values, entry.split('=', 1)[0] ?? ''),
  );
  const Env = [...defaults, ...variablesFrom(template, values)];
  const labels = Object.entries(Labels).filter(([name]) => !omittedLabels.includes(name));
  const replicas = Mode.ReplicatedJob?.MaxConcurrent || 1;
  const { MaxAttempts = 0, Condition } = RestartPolicy ?? {};
  return {
    Name,
    Labels: {
      ...defaultRetention,
      ...Object.fromEntries(labels),
      [dispatchLabels.template]: template.Name,
      // The docker CLI prints labels unchanged.
      [dispatchLabels.key]: printableLine(key),
    },
    Mode: { ReplicatedJob: { MaxConcurrent: replicas, TotalCompletions: replicas } },
    // The virtual IPs of retained jobs would exhaust a subnet.
    EndpointSpec: { Mode: 'dnsrr' },
    TaskTemplate: {
      ...TaskTemplate,
      ContainerSpec: { ...ContainerSpec, ...(Env.length > 0 && { Env }) },
      RestartPolicy: {
        ...RestartPolicy,
        MaxAttempts,
        Condition: MaxAttempts > 0 && Condition !== 'none' ? 'on-failure' : 'none',
      },
    },
  };
}

function variablesFrom({ Name, Labels }: ServiceSpec, values: Values): readonly string[] {
  const parameters = parametersIn(Labels);
  let bytes = 0;
  return Object.entries(values).map(([name, value]) => {
    if (!parameters.includes(name))
      throw invalid(
        `job template ${Name} has no parameter ${quote(name.slice(0, 100))}; it has ${parameters.join(', ') || 'none'}`,
      );
    if (typeof value !== 'string' || value.includes('\0') || /\p{Surrogate}/u.test(value))
      throw invalid(
        `the value of ${name} must be a string of valid Unicode, without NUL characters`,
      );
    bytes += new TextEncoder().encode(value).length;
    if (bytes > limits.jobValuesBytesMax)
      throw invalid(`the values of a job may have ${limits.jobValuesBytesMax} bytes together`);
    return `${name}=${escapeTemplate(value)}`;
  });
}

/** Escapes a value as a Go string constant, which expands to itself. Nodes of every version expand Go templates in variables. */
export const escapeTemplate = (value: string): string =>
  isTemplate(value) ? `{{${JSON.stringify(value)}}}` : value;
