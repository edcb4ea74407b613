/*
 * natswarm up to 0.4 deployed some files with other modes, sent metadata files, and omitted the devices that an older Compose prints.
 * Deploying an unchanged project now corrects such a service, which replaces its tasks. The user did not ask for that replacement, so it
 * must not take the service down. This module refuses the deploy if the replacement tasks could not be placed on any node.
 */

import type { ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import type { Labels, ServiceSpec } from '../../domain/model/spec.ts';
import { devicesOf } from '../../domain/spec/labels/access.ts';
import type { Fields } from '../translate/supported-fields.ts';
import type { FileUse } from '../read/printed-forms.ts';
import { isMetadataFile } from '../read/project-files.ts';
import type { StackApi } from '../stack-api.ts';
import type { Submission } from '../submit/submission.ts';

export interface DeployedStack {
  readonly services: readonly ApiService[];
  readonly tasks: readonly ApiTask[];
}

/** A service of a stack file. */
interface StackService {
  readonly labels?: Labels;
  readonly configs?: readonly FileUse[];
  readonly secrets?: readonly FileUse[];
}

/**
 * A dummy mount that affects no placement. The leader's placement preview covers only tasks with a mount, so each spec gets this one.
 * For a task that can be placed, the preview's `reason` ends with the mount's source.
 */
const probeMount = {
  Type: 'bind',
  Source: '/dev/null',
  Target: '/.probe',
  ReadOnly: true,
} as const;

/** Throws if a corrected service would have more pending tasks after the deploy than now. Sends no request if nothing is corrected. */
export async function refuseUnplaceable(
  api: Pick<StackApi, 'stack' | 'call'>,
  stackFile: Fields,
  { services, tasks }: DeployedStack,
  submission: () => Promise<Submission>,
): Promise<void> {
  const wanted = stackFile['services'] as Readonly<Record<string, StackService>>;
  const corrected = Object.entries(wanted).flatMap(([name, service]) => {
    const deployed = services.find(({ Spec }) => Spec.Name === `${api.stack}_${name}`);
    const correction = deployed && correctionOf(deployed, service);
    return correction ? { id: deployed.ID, name: deployed.Spec.Name, correction } : [];
  });
  if (corrected.length === 0) return;
  const specs = (await submission()).services
    .map(({ spec }) => spec as ServiceSpec)
    .filter(({ Name }) => corrected.some(({ name }) => name === Name));
  const forecast = await api.call('volume.placement', { services: specs.map(withProbeMount) });
  const refusals = corrected.flatMap(({ id, name, correction }) => {
    const wouldBePending = forecast
      .filter(({ task }) => task.replace(/\.[^.]+$/, '') === name)
      // a global service's task has its node even if it cannot run there
      .filter(({ node, reason }) => node === undefined || !reason.endsWith(probeMount.Source));
    const alreadyPending = tasks.filter(
      ({ ServiceID, DesiredState, Status }) =>
        ServiceID === id && DesiredState === 'running' && Status.State === 'pending',
    );
    return wouldBePending.length > alreadyPending.length
      ? `${name} (${correction}): ${wouldBePending[0]?.reason}`
      : [];
  });
  if (refusals.length > 0)
    throw new Error(
      `nothing was deployed, because the tasks of these services would be replaced by tasks that cannot be placed:\n  ${refusals.join('\n  ')}\nRemove that obstacle and deploy again; see "docker node ls" for the state of the nodes.`,
    );
}

/** Describes a difference from the deployed service that may be one of the corrections listed at the top, or returns undefined. */
function correctionOf({ Spec }: ApiService, service: StackService): string | undefined {
  const { Labels: labels, Configs, Secrets } = Spec.TaskTemplate.ContainerSpec ?? {};
  if (devicesOf(labels ?? {}).length === 0 && devicesOf(service.labels).length > 0)
    return 'gets its devices';
  const uses = [...(service.configs ?? []), ...(service.secrets ?? [])];
  for (const { File } of [...(Configs ?? []), ...(Secrets ?? [])]) {
    const { Name = '', Mode } = File ?? {};
    const use = uses.find(({ source, target = source }) => target.replaceAll('$$', '$') === Name);
    if (use === undefined && isMetadataFile(Name, () => true)) return `loses the file ${Name}`;
    if (use?.mode !== undefined && use.mode !== Mode) return `gets another mode for ${Name}`;
  }
  return undefined;
}

function withProbeMount(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  const ContainerSpec = { ...container, Mounts: [...(container.Mounts ?? []), probeMount] };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}
