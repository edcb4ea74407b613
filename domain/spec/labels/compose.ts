import type { Spec } from '../../model/docker-api.ts';
import type { Task } from '../../model/objects.ts';
import type { Labels, ServiceSpec, TaskSpec } from '../../model/spec.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../faults.ts';
import { wordOf } from './read.ts';

/** Labels for parts of Compose files that stack files cannot express. */

export const sidecarLabel = 'natswarm.sidecar-of';
export const restartLabel = 'natswarm.restart';
export const groupsLabel = 'natswarm.groups';
export const noNewPrivilegesLabel = 'natswarm.no-new-privileges';

/** Returns the owner of a sidecar: the full name of the service whose node and network namespace its tasks share. */
export const ownerNameOf = (spec: TaskSpec | undefined): string | undefined =>
  spec?.ContainerSpec?.Labels?.[sidecarLabel];

/** Reports whether a task that exits with 0 by itself counts as done. It is then neither restarted nor a failure of its update. */
export const mayFinish = (labels: Labels): boolean =>
  wordOf(labels, restartLabel) === 'unless-done';

export const hasFinished = ({ status, serviceLabels }: Task): boolean =>
  status.state === 'complete' && mayFinish(serviceLabels);

/** Applies the container labels that stand for fields of the spec, because stack files cannot set those fields. */
export function withLabelledFields(spec: TaskSpec): TaskSpec {
  // A sidecar uses its owner's networks, so the one that docker stack deploy gives every service is removed.
  const isSidecar = ownerNameOf(spec) !== undefined;
  const task = isSidecar ? compact({ ...spec, Networks: undefined }) : spec;
  return withGroupsAndPrivileges(task);
}

/** Replaces the labels `natswarm.groups` and `natswarm.no-new-privileges` by the container's `Groups` and `Privileges`. */
function withGroupsAndPrivileges(task: TaskSpec): TaskSpec {
  const { ContainerSpec: container } = task;
  const {
    [groupsLabel]: groups,
    [noNewPrivilegesLabel]: noNewPrivileges,
    ...remainingLabels
  } = container.Labels ?? {};
  if (groups === undefined && noNewPrivileges === undefined) return task;
  if (!['true', 'false'].includes(noNewPrivileges ?? 'true'))
    throw invalid(`label ${noNewPrivilegesLabel} must be true or false`);

  const Labels = Object.keys(remainingLabels).length > 0 ? remainingLabels : undefined;
  const changed = { ...container, Labels };
  if (groups) changed.Groups = groups.split(',').map((group) => group.trim());
  if (noNewPrivileges)
    changed.Privileges = {
      CredentialSpec: null,
      SELinuxContext: null,
      ...container.Privileges,
      NoNewPrivileges: noNewPrivileges === 'true',
    };
  return { ...task, ContainerSpec: compact(changed) };
}

export function checkComposeLabels({
  Name,
  Labels: labels,
  TaskTemplate,
  EndpointSpec,
}: ServiceSpec): void {
  if (Object.hasOwn(labels, restartLabel) && !mayFinish(labels))
    throw invalid(`label ${restartLabel} must be unless-done`);
  const owner = ownerNameOf(TaskTemplate);
  if (owner === undefined) return;
  if (!/^[\w-]{1,63}$/.test(owner) || owner.toLowerCase() === Name.toLowerCase())
    throw invalid(`label ${sidecarLabel} must be the name of another service`);
  if (EndpointSpec?.Ports?.length)
    throw invalid(`a sidecar cannot publish ports: publish them on ${owner}`);
}

/** Reports whether a task of this service stays as it is after it has exited with code 0. */
export const canEnd = ({ TaskTemplate: task, Labels: labels }: Spec): boolean =>
  mayFinish(labels ?? {}) || /^(?:none|on-failure)$/.test(task.RestartPolicy?.Condition ?? '');
