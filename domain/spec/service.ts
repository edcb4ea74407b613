/**
 * Converts service specs of clients to the canonical form, which is what Docker returns after a round trip through Swarm's store, with
 * Swarm's checks and errors (swarm-compat §2.6, §3.1). The order is Docker's (decoding, the daemon's conversion, the manager's
 * validation), so that the same error comes first. `convertServiceSpec` takes the first two steps, and `checkServiceSpec` the third.
 */
import { limits } from '../common/limits.ts';
import { isJob } from '../model/mode.ts';
import { runsPlugin } from '../model/plugin.ts';
import { usesMesh } from '../model/ports.ts';
import type { NetworkAttachmentConfig, ServiceMode, ServiceSpec, TaskSpec } from '../model/spec.ts';
import { checkAccessLabels } from './labels/access.ts';
import { checkCanaryLabels } from './labels/canary.ts';
import { compact } from '../common/compact.ts';
import { withLabelledFields } from './labels/compose.ts';
import { checkContainer, containerFrom } from './container.ts';
import {
  always,
  decode,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  textType,
  type TypeOf,
  uint64,
} from '../model/decode.ts';
import { checkDns } from './dns.ts';
import { badRequest, invalid } from './faults.ts';
import { isJobTemplate, templateMode } from './job-template.ts';
import { checkPlacementLabel, checkPriorityLabel, checkStartLabel } from './labels/read.ts';
import { checkName } from './name.ts';
import { checkNetworks, networksFrom, networksType } from './networks.ts';
import { checkPlacement, placementFrom } from './placement.ts';
import { checkRestart, checkUpdateConfig, restartFrom, updateConfigFrom } from './policies.ts';
import { checkEndpoint, endpointSpecFrom, endpointType } from './ports.ts';
import { checkPublishLabels } from './labels/publish.ts';
import { checkResources, resourcesFrom } from './resources.ts';
import {
  containerType,
  placementType,
  pluginType,
  resourcesType,
  restartType,
  updateConfigType,
} from '../model/task-types.ts';

/** The wire format of Docker's TaskSpec. An `always` field gets its zero value if absent, and a `pointer` field stays absent. */
export const taskType = struct('swarm.TaskSpec', {
  ContainerSpec: pointer(containerType),
  PluginSpec: pointer(pluginType),
  NetworkAttachmentSpec: pointer(
    struct('swarm.NetworkAttachmentSpec', { ContainerID: always(textType()) }),
  ),
  Resources: pointer(resourcesType),
  RestartPolicy: pointer(restartType),
  Placement: pointer(placementType),
  Networks: omitEmpty(networksType),
  LogDriver: pointer(
    struct('swarm.Driver', { Name: always(textType()), Options: omitEmpty(stringMap) }),
  ),
  ForceUpdate: always(uint64),
  Runtime: omitEmpty(textType('swarm.RuntimeType')),
});

/** The number 41 marks the fields that exist from API version 1.41 on. */
const modeType = struct('swarm.ServiceMode', {
  Replicated: pointer(struct('swarm.ReplicatedService', { Replicas: pointer(uint64) })),
  Global: pointer(struct('swarm.GlobalService', {})),
  ReplicatedJob: pointer(
    struct('swarm.ReplicatedJob', {
      MaxConcurrent: pointer(uint64),
      TotalCompletions: pointer(uint64),
    }),
    41,
  ),
  GlobalJob: pointer(struct('swarm.GlobalJob', {}), 41),
});

/** The wire format of Docker's ServiceSpec. */
export const serviceType = struct('swarm.ServiceSpec', {
  Name: omitEmpty(textType()),
  Labels: always(stringMap),
  TaskTemplate: always(taskType),
  Mode: always(modeType),
  UpdateConfig: pointer(updateConfigType),
  RollbackConfig: pointer(updateConfigType),
  Networks: omitEmpty(networksType),
  EndpointSpec: pointer(endpointType),
});
type Wire = TypeOf<typeof serviceType>;

export interface SpecOptions {
  /** The client's API version, such as `1.51`, or '' for the newest. Newer fields are ignored. */
  readonly apiVersion: string;
  readonly newName: () => string;
  /** Resolves a network of the cluster to its ID, or throws. Without it, names stay unresolved. */
  readonly networkId?: (nameOrId: string) => string;
  /** The replicas of a spec that names no number; 1 by default. */
  readonly replicas?: () => number;
}

/** Decodes and converts a spec. Throws the daemon's errors; `checkServiceSpec` must follow. */
export function convertServiceSpec(input: unknown, options: SpecOptions): ServiceSpec {
  const wire = decode(serviceType, input, options.apiVersion);
  // The deprecated top-level `Networks` counts only if the task has no networks.
  const requestedNetworks = wire.TaskTemplate.Networks ?? wire.Networks;
  const { networkId = (nameOrId) => nameOrId } = options;
  const networks = requestedNetworks && networksFrom(requestedNetworks, networkId);
  const TaskTemplate = withLabelledFields(taskFrom(wire, networks));
  const UpdateConfig = wire.UpdateConfig && updateConfigFrom(wire.UpdateConfig);
  const RollbackConfig = wire.RollbackConfig && updateConfigFrom(wire.RollbackConfig);
  const EndpointSpec = wire.EndpointSpec && endpointSpecFrom(wire.EndpointSpec);
  // A plugin's service is always global: the plugin is installed on every eligible node.
  const wireMode = runsPlugin(TaskTemplate) ? { ...wire.Mode, Global: {} } : wire.Mode;
  const mode = modeFrom(wireMode, options.replicas ?? (() => 1));
  const Mode = isJobTemplate(wire) ? templateMode(mode) : mode;
  const Name = wire.Name ?? options.newName();
  const { Labels } = wire;
  return compact({ Name, Labels, TaskTemplate, Mode, UpdateConfig, RollbackConfig, EndpointSpec });
}

/**
 * Validates a canonical spec as Swarm's manager does, and throws its errors.
 * @param before the present spec of an existing service
 */
export function checkServiceSpec(spec: ServiceSpec, before?: ServiceSpec): void {
  const { TaskTemplate } = spec;
  checkName(spec.Name);
  checkResources(TaskTemplate.Resources);
  checkRestart(TaskTemplate.RestartPolicy);
  checkPlacement(TaskTemplate.Placement);
  if (runsPlugin(TaskTemplate)) checkPlugin(spec);
  else checkContainer(TaskTemplate.ContainerSpec);
  checkDns(spec, before);
  checkMode(spec.Mode);
  if (!isJob({ spec })) checkUpdateConfig(spec.UpdateConfig);
  else if (spec.UpdateConfig !== undefined) throw invalid('Jobs may not have an update config');
  checkEndpoint(spec.EndpointSpec);
  checkNetworks(TaskTemplate.Networks ?? [], usesMesh(spec.EndpointSpec));
  checkPublishLabels(spec.Labels);
  checkPlacementLabel(spec.Labels);
  checkCanaryLabels(spec);
  checkStartLabel(spec);
  checkPriorityLabel(spec.Labels);
  checkAccessLabels(spec);
}

/** Checks only the types, for the API, which must report them before other errors (swarm-compat §2.1). */
export function checkServiceBody(input: unknown): void {
  decode(serviceType, input);
}

/** Converts the task template. `Networks` are its attachments, with their names already resolved. */
function taskFrom(
  { TaskTemplate, Mode }: Wire,
  Networks: readonly NetworkAttachmentConfig[] | undefined,
): TaskSpec {
  const { ContainerSpec, PluginSpec, Resources, RestartPolicy, Placement } = TaskTemplate;
  const { Runtime = 'container' } = TaskTemplate;
  if (Runtime !== 'container' && Runtime !== 'plugin') throw badRequest('unsupported runtime');
  const isPlugin = runsPlugin({ Runtime });
  const specOfRuntime = isPlugin ? PluginSpec : ContainerSpec;
  if (specOfRuntime === undefined) throw badRequest('mismatched Runtime and *Spec fields');
  if (isPlugin && Mode.Replicated !== undefined)
    throw badRequest('plugins must not use replicated mode');
  return compact({
    // A plugin gets a container without an image, so that all task specs can be read in the same way.
    ContainerSpec: isPlugin || !ContainerSpec ? { Image: '' } : containerFrom(ContainerSpec),
    PluginSpec: isPlugin ? PluginSpec : undefined,
    Resources: Resources && resourcesFrom(Resources),
    RestartPolicy: RestartPolicy && restartFrom(RestartPolicy),
    Placement: Placement && placementFrom(Placement),
    Networks,
    LogDriver: TaskTemplate.LogDriver,
    ForceUpdate: TaskTemplate.ForceUpdate,
    Runtime,
  });
}

/** Converts the mode. A spec without one is replicated. */
function modeFrom(wire: Wire['Mode'], defaultReplicas: () => number): ServiceMode {
  if (Object.keys(wire).length > 1) throw badRequest('must specify only one service mode');
  if (wire.Global !== undefined) return { Global: {} };
  if (wire.GlobalJob !== undefined) return { GlobalJob: {} };
  if (wire.ReplicatedJob !== undefined) {
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = wire.ReplicatedJob;
    return { ReplicatedJob: { MaxConcurrent, TotalCompletions } };
  }
  return { Replicated: { Replicas: wire.Replicated?.Replicas ?? defaultReplicas() } };
}

function checkPlugin({ TaskTemplate, EndpointSpec }: ServiceSpec): void {
  if (Object.keys(TaskTemplate.PluginSpec ?? {}).length === 0)
    throw invalid('Generic runtime has an empty payload');
  if ((TaskTemplate.Networks ?? []).length > 0 || (EndpointSpec?.Ports ?? []).length > 0)
    throw invalid('services of runtime "plugin" have neither networks nor published ports');
}

function checkMode({ Replicated, ReplicatedJob }: ServiceMode): void {
  if (Replicated !== undefined)
    checkCount(Replicated.Replicas, 'Number of replicas must', 'be non-negative');
  if (ReplicatedJob === undefined) return;
  checkCount(ReplicatedJob.MaxConcurrent, 'Maximum concurrent jobs must', 'not be negative');
  checkCount(ReplicatedJob.TotalCompletions, 'Total completed jobs must', 'not be negative');
}

/** Throws for a count that is negative or too large. Negative numbers arrive as huge ones, because clients send unsigned integers. */
function checkCount(count: number, what: string, signRequirement: string): void {
  if (count >= 2 ** 63) throw invalid(`${what} ${signRequirement}`);
  if (count > limits.replicasMax) throw invalid(`${what} be at most ${limits.replicasMax}`);
}
