import { compact } from '../../domain/common/compact.ts';
import { isUpdateActive } from '../../domain/model/convergence.ts';
import { isJob, jobResultView, jobRunOf } from '../../domain/model/mode.ts';
import type { Service, Task } from '../../domain/model/objects.ts';
import { runsPlugin } from '../../domain/model/plugin.ts';
import type { ContainerSpec, ServiceSpec, TaskSpec } from '../../domain/model/spec.ts';
import { taskTally } from '../../domain/model/task-tally.ts';
import { insertDefaults } from '../../domain/spec/defaults.ts';
import { predefinedNetworks } from '../../domain/spec/networks.ts';
import { omitEmptyField, goTime, metaOf } from './meta.ts';
import { attachmentsOf, type Networks, noNetworks } from './network.ts';
import {
  fieldsOrNone,
  readPorts,
  readServiceSpec,
  readTaskSpec,
  textOf,
  unsignedOf,
} from './readable.ts';

type Hidden = 'PullOptions' | 'LocalImages';

/** Returns the container spec without its registry credentials and the local images that managers have added. */
function containerView(spec: ContainerSpec): Omit<ContainerSpec, Hidden> {
  if (spec.PullOptions === undefined && spec.LocalImages === undefined) return spec;
  const { PullOptions: _options, LocalImages: _images, ...shown } = spec;
  return shown;
}

type TaskSpecView = Omit<TaskSpec, 'ContainerSpec'> & {
  /** Absent for plugins. */
  readonly ContainerSpec?: ReturnType<typeof containerView>;
};

/** Returns a task spec as the API shows it, without credentials and internal fields. */
export function taskSpecView(stored: TaskSpec): TaskSpecView {
  const spec = readTaskSpec(stored);
  const { ContainerSpec, ...other } = spec;
  return runsPlugin(spec) ? other : { ...spec, ContainerSpec: containerView(ContainerSpec) };
}

const specView = (spec: ServiceSpec) => ({
  ...compact({ ...spec, DeployedImage: undefined }),
  TaskTemplate: {
    ...taskSpecView(spec.TaskTemplate),
    Runtime: spec.TaskTemplate.Runtime ?? 'container',
  },
});

/** Returns the `Endpoint`, with published ports and virtual IPs. Swarm fills it only for services that have ports or networks. */
function endpointView(
  { EndpointSpec, TaskTemplate }: ServiceSpec,
  stored: unknown,
  networks: Networks,
) {
  const endpoint = fieldsOrNone(stored);
  // `stored` holds the allocated ports and virtual IPs. Until it exists, the ports of the spec are shown.
  const ports = (stored === undefined ? EndpointSpec?.Ports : readPorts(endpoint['ports'])) ?? [];
  const addresses = attachmentsOf(endpoint['virtualIps'], networks).map(({ network, address }) => ({
    NetworkID: network.id,
    Addr: address,
  }));
  // A predefined network, such as `host` or `bridge`, gets an entry without an address. DNS round robin has no virtual IPs at all.
  const predefinedEntries =
    EndpointSpec?.Mode === 'dnsrr'
      ? []
      : (TaskTemplate.Networks ?? [])
          .filter(({ Target }) => predefinedNetworks.has(Target))
          .map(({ Target }) => ({ NetworkID: Target }));
  const virtualIps = [...addresses, ...predefinedEntries];
  if (ports.length === 0 && virtualIps.length === 0) return { Spec: {} };
  return {
    Spec: EndpointSpec ?? {},
    ...omitEmptyField('Ports', ports),
    ...omitEmptyField('VirtualIPs', virtualIps),
  };
}

function updateStatusView(stored: unknown) {
  const { state, startedAt, completedAt, message } = fieldsOrNone(stored);
  return {
    State: textOf(state),
    ...(startedAt === undefined ? {} : { StartedAt: goTime(startedAt) }),
    ...(completedAt === undefined ? {} : { CompletedAt: goTime(completedAt) }),
    Message: textOf(message),
  };
}

/** Returns Docker's Service object (swarm-compat §2.5). `withDefaults` inserts the spec's default values (swarm-compat §3.2). */
export function serviceView(
  service: Service,
  withDefaults = false,
  networks: Networks = noNetworks,
) {
  const { previousSpec, updateStatus, dispatch } = service;
  const spec = readServiceSpec(service.spec);
  return {
    ...metaOf(service),
    Spec: specView(withDefaults ? insertDefaults(spec) : spec),
    ...(previousSpec !== undefined && { PreviousSpec: specView(readServiceSpec(previousSpec)) }),
    Endpoint: endpointView(spec, service.endpoint, networks),
    ...(updateStatus === undefined ? {} : { UpdateStatus: updateStatusView(updateStatus) }),
    ...(isJob({ spec }) && {
      JobStatus: {
        JobIteration: iterationView(jobRunOf(service)),
        ...(service.executedAt !== undefined && { LastExecution: goTime(service.executedAt) }),
        ...(service.nextRunAt !== undefined && { NextExecution: goTime(service.nextRunAt) }),
        ...jobResultView(service),
        ...(dispatch && {
          Dispatch: { Template: dispatch.template, Key: dispatch.key, Stage: dispatch.stage },
        }),
      },
    }),
  };
}

/** Adds the reasons why the service differs from its spec. During an update they are also added to its message, which the CLI shows. */
export function explainedService(
  shown: ReturnType<typeof serviceView>,
  reasons: readonly string[],
) {
  const { UpdateStatus: status } = shown;
  const isExplained = status !== undefined && reasons.length > 0 && isUpdateActive(status.State);
  return {
    ...shown,
    ...(isExplained && {
      UpdateStatus: { ...status, Message: `${status.Message}: ${reasons.join('; ')}` },
    }),
    ...omitEmptyField('Reasons', reasons),
  };
}

/** Returns natswarm's own `LocalImages` field: the builds that the service runs if its image comes from no registry. */
export function localImagesView({ spec }: Service) {
  const { ContainerSpec } = fieldsOrNone(fieldsOrNone(spec)['TaskTemplate']);
  const { LocalImages: images } = fieldsOrNone(ContainerSpec);
  const shown = (Array.isArray(images) ? images : []).map((image: unknown) => {
    const { platform, id } = fieldsOrNone(image);
    return { Platform: textOf(platform), ID: textOf(id) };
  });
  return omitEmptyField('LocalImages', shown);
}

/** Returns the `JobIteration` of a job or of its task. The first iteration has no index. */
export const iterationView = (run: number) => omitEmptyField('Index', unsignedOf(run - 1));

/** Returns a service's task counts (`ServiceStatus`), for lists with `status=true`. */
export const serviceStatus = (service: Service, tasks: Iterable<Task>) =>
  taskTally(readServiceSpec(service.spec).Mode, service, tasks);

/** Returns the service's mode as the `mode` filter names it. */
export function modeOf(service: Service): string {
  const { Mode } = readServiceSpec(service.spec);
  if (Mode.ReplicatedJob !== undefined) return 'replicated-job';
  if (Mode.GlobalJob !== undefined) return 'global-job';
  return Mode.Global === undefined ? 'replicated' : 'global';
}
