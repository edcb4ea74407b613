/** Builds the spec of the job that `natswarm run` creates: a copy of one replica of a service. */
import { compact } from '../../common/compact.ts';
import type { ContainerSpec, Labels, ServiceSpec, TaskSpec } from '../../model/spec.ts';
import { mountsOfCopy, type Replica } from '../../orchestration/volume-placement/copy-data.ts';
import { envSecretsLabel } from '../../spec/env-secrets.ts';
import { accessLabels } from '../../spec/labels/access.ts';
import { sidecarLabel } from '../../spec/labels/compose.ts';
import { engineLabels } from '../../spec/labels/engine.ts';
import { defaultRetention } from '../../spec/labels/job.ts';
import { runLabel } from '../../spec/labels/run.ts';
import { stackLabel } from '../../spec/labels/stack.ts';
import { tmpfsLabel } from '../../spec/labels/tmpfs.ts';
import { volumeLabels } from '../../spec/labels/volume.ts';
import { isProxyNetwork } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** What the client has chosen for its container. */
export interface CopyOptions {
  readonly command: readonly string[];
  readonly entrypoint?: string | undefined;
  readonly attach?: boolean | undefined;
  readonly stdin?: boolean | undefined;
  readonly tty?: boolean | undefined;
}

/**
 * The container labels that a copy inherits: those that give it secrets, mounts, networks and permissions. The user's own labels are left
 * out too, because programs such as Traefik derive routes and schedules from them.
 */
const inheritedContainerLabels: readonly string[] = [
  ...accessLabels,
  engineLabels.securityOptions,
  engineLabels.volumesFrom,
  envSecretsLabel,
  sidecarLabel,
  stackLabel,
  tmpfsLabel,
];

const picked = (labels: Labels = {}, names: readonly string[]): Labels =>
  Object.fromEntries(Object.entries(labels).filter(([name]) => names.includes(name)));

export function copySpec(
  view: View,
  Name: string,
  replica: Replica,
  options: CopyOptions,
): ServiceSpec {
  const { serviceId, serviceName, serviceLabels, slot, spec } = replica.slot;
  const { Constraints, Platforms } = spec.Placement ?? {};
  const TaskTemplate: TaskSpec = compact({
    CopyOf: { serviceId, serviceName, serviceLabels, slot },
    ContainerSpec: containerOfCopy(view, replica, options),
    // Without reservations, the copy fits beside its original on a full node.
    Resources: spec.Resources?.Limits && { Limits: spec.Resources.Limits },
    RestartPolicy: { Condition: 'none', MaxAttempts: 0 } as const,
    Placement: compact({ Constraints, Platforms }),
    Networks: spec.Networks?.filter(({ Target }) => !isProxyNetwork(view, Target)).map((network) =>
      compact({ ...network, Aliases: undefined }),
    ),
    // Output that goes to a client, such as a database dump, must not also end up in logs.
    LogDriver: options.attach ? { Name: 'none' } : spec.LogDriver,
    ForceUpdate: 0,
  });
  return {
    Name,
    Labels: {
      ...picked(serviceLabels, [stackLabel]),
      ...defaultRetention,
      // The swarm records nothing about the job's own use of volumes.
      [volumeLabels.policy]: 'any',
      [runLabel]: serviceName,
    },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: { Mode: 'dnsrr' },
    TaskTemplate,
  };
}

function containerOfCopy(
  view: View,
  replica: Replica,
  { command, entrypoint, stdin = false, tty = false }: CopyOptions,
): ContainerSpec {
  const container = replica.slot.spec.ContainerSpec;
  return compact({
    ...container,
    Labels: picked(container.Labels, inheritedContainerLabels),
    // For the engine, an entrypoint of one empty word turns off that of the image.
    Command: entrypoint === undefined ? container.Command : [entrypoint],
    Args: command,
    // A hostname is also a DNS name.
    Hostname: undefined,
    Healthcheck: { Test: ['NONE'] },
    Mounts: mountsOfCopy(view, replica),
    OpenStdin: stdin,
    TTY: tty,
  });
}

/** Returns the spec with a constraint to this node. */
export function onNodeOnly(spec: ServiceSpec, nodeId: string): ServiceSpec {
  const { Placement } = spec.TaskTemplate;
  const Constraints = [...(Placement?.Constraints ?? []), `node.id==${nodeId}`];
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, Placement: { ...Placement, Constraints } },
  };
}
