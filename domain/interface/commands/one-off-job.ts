/** Builds the spec of a one-off job, which `service.run` creates. */
import { decode } from '../../model/decode.ts';
import type { DependencyKind } from '../../model/dependency.ts';
import type { FileTarget } from '../../model/spec.ts';
import { invalid } from '../../spec/faults.ts';
import { defaultRetention } from '../../spec/labels/job.ts';
import { serviceType } from '../../spec/service.ts';
import type { View } from '../../store/view.ts';

/** Adds the defaults of a one-off job, and resolves the names of secrets and configs, which few clients may list. */
export function oneOffSpec(view: View, input: unknown): object {
  const spec = decode(serviceType, input);
  const { RestartPolicy: restart, ContainerSpec: container } = spec.TaskTemplate;
  const { ReplicatedJob = {}, ...otherModes } = spec.Mode;
  if (Object.keys(otherModes).length > 0) throw invalid('the mode of a job must be ReplicatedJob');
  const Condition = restart?.Condition ?? (restart?.MaxAttempts ? 'on-failure' : 'none');
  const ContainerSpec = container && {
    ...container,
    Secrets: container.Secrets?.map((one) => ({
      ...one,
      SecretID: one.SecretID || idOf(view, 'secret', one.SecretName),
      File: fileOf(one.SecretName, one.File),
    })),
    Configs: container.Configs?.map((one) => ({
      ...one,
      ConfigID: one.ConfigID || idOf(view, 'config', one.ConfigName),
      File: fileOf(one.ConfigName, one.File),
    })),
  };
  return {
    ...spec,
    Labels: { ...defaultRetention, ...spec.Labels },
    Mode: { ReplicatedJob },
    // the virtual IPs of retained jobs would exhaust a subnet
    EndpointSpec: spec.EndpointSpec ?? { Mode: 'dnsrr' },
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec, RestartPolicy: { ...restart, Condition } },
  };
}

function idOf(view: View, kind: DependencyKind, name: string): string {
  const [found] = view.where(kind, 'name', name.toLowerCase());
  if (found === undefined) throw invalid(`${kind} not found: ${name}`);
  return found.id;
}

/** Completes the file target of a secret or config with the docker CLI's defaults. */
const fileOf = (name: string, given: FileTarget | null | undefined): FileTarget => ({
  Name: given?.Name || name,
  UID: given?.UID || '0',
  GID: given?.GID || '0',
  Mode: given?.Mode || 0o444,
});
