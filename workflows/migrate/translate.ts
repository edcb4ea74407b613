/**
 * Converts the objects of the old swarm into an export: the request bodies that recreate them in the new swarm.
 *
 * - Every object gets a new ID there, so references to networks, secrets, configs and nodes are rewritten to names.
 * - Each object is validated as natswarm's API would validate it. An invalid one is *refused*: it is left out, with the reason.
 * - A *remark* tells the user what will differ after the migration.
 */
import { errorText } from '../../domain/common/errors.ts';
import type { DependencyKind } from '../../domain/model/dependency.ts';
import { vniOption } from '../../domain/model/network.ts';
import type { Labels, PortConfig } from '../../domain/model/spec.ts';
import { parseConstraints } from '../../domain/spec/constraint.ts';
import { dependencySpecFrom } from '../../domain/spec/dependency.ts';
import { checkServiceLabelNames } from '../../domain/spec/labels/known.ts';
import { networkSpecFrom } from '../../domain/spec/network.ts';
import { withAllocatedPorts } from '../../domain/spec/ports.ts';
import { checkServiceSpec, convertServiceSpec } from '../../domain/spec/service.ts';
import type {
  ApiCluster,
  ApiFile,
  ApiNetwork,
  ApiNode,
  ApiService,
  Port,
  Spec,
} from '../../domain/model/docker-api.ts';
import { volumeLabels } from '../../domain/spec/labels/volume.ts';
import type { FoundSwarm } from './found.ts';
import {
  constraintsOf,
  hasData,
  isPresent,
  requireKnownHome,
  type ServiceHold,
  withConstraints,
} from './hold.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import { isDefaultIngress } from './ingress.ts';
import { clusterRemarks, remarksOn, serviceRemarks } from './remarks.ts';
import { type MovedVolume, requireOnePlace, volumeFrom } from './volumes.ts';

/** A secret or config; the content of a secret is in a separate file. */
export type MovedFile = ApiFile['Spec'] & { readonly Labels: Labels };
export type MovedNode = ApiNode['Spec'] & { readonly Hostname: string; readonly Labels: Labels };

/** A swarm's objects, as the Docker API request bodies that recreate them in another swarm. References use names instead of IDs. */
export interface SwarmExport {
  readonly Format: 1;
  readonly Cluster: {
    readonly ID: string;
    readonly Spec: Readonly<Record<string, unknown>> & Pick<ApiCluster['Spec'], 'EncryptionConfig'>;
    readonly DefaultAddrPool: readonly string[];
    readonly SubnetSize: number;
    readonly DataPathPort?: number;
  };
  /** A custom ingress network. */
  readonly Ingress?: object;
  readonly Nodes: readonly MovedNode[];
  readonly Networks: readonly (object & { readonly Name: string })[];
  readonly Secrets: readonly MovedFile[];
  readonly Configs: readonly MovedFile[];
  /** Absent in exports of earlier versions. */
  readonly Volumes?: readonly MovedVolume[];
  readonly Services: readonly Spec[];
  /** The constraints that the export has added to services. Absent in exports of 0.3.0 and earlier. */
  readonly Holds?: readonly { readonly Service: string; readonly Constraints: readonly string[] }[];
}

export interface Translation {
  readonly moved: SwarmExport;
  /** The objects that natswarm would reject, each with the reason. They are not in `moved`. */
  readonly refused: readonly string[];
  /** Differences after the migration, and what is left to the user. */
  readonly remarks: readonly string[];
}

/** Networks that every engine has. */
const predefined = ['host', 'bridge', 'none'];

type Named = { readonly Name: string } | { readonly Spec: { readonly Name: string } };

/** Converts the old swarm's objects to an export, and collects what is rejected or will differ. */
export function translate(found: FoundSwarm): Translation {
  const refused: string[] = [];
  const remarks: string[] = [];
  const convertAll = <T extends Named, U>(
    kind: string,
    items: readonly T[],
    move: (item: T) => U,
  ): U[] =>
    items.flatMap((item) => {
      try {
        return [move(item)];
      } catch (error) {
        refused.push(`${kind} ${'Name' in item ? item.Name : item.Spec.Name}: ${errorText(error)}`);
        return [];
      }
    });
  const userNetworks = found.networks.filter(
    ({ Name, Ingress }) => Ingress !== true && !predefined.includes(Name),
  );
  const customIngress = found.networks.filter(
    (one) => one.Ingress && !isDefaultIngress(one, found),
  );
  const [Ingress] = convertAll('network', customIngress, networkFrom);
  const moved: SwarmExport = {
    Format: 1,
    ...(Ingress && { Ingress }),
    Cluster: clusterFrom(found),
    Nodes: nodesFrom(found.nodes, refused, remarks),
    Networks: convertAll('network', userNetworks, networkFrom),
    Secrets: convertAll('secret', found.secrets, (file) => fileFrom('secret', file)),
    Configs: convertAll('config', found.configs, (file) => fileFrom('config', file)),
    Volumes: convertAll('volume', found.volumes, (volume) => volumeFrom(volume, found)),
    Services: convertAll('service', servicesToMove(found.services, remarks), (service) =>
      serviceFrom(service, found, remarks),
    ),
  };
  remarks.push(...clusterRemarks(found.cluster, moved.Cluster.Spec), ...remarksOn(found));
  return { moved, refused, remarks };
}

/** Adds the holds' constraints to the exported services, and records them so that the import can print how to remove them. */
export function withHolds(moved: SwarmExport, holds: readonly ServiceHold[]): SwarmExport {
  const Holds = holds.map(({ service, constraints }) => ({
    Service: service.Spec.Name,
    Constraints: constraints,
  }));
  const Services = moved.Services.map((spec) => {
    const hold = Holds.find(({ Service }) => Service === spec.Name);
    return hold ? withConstraints(spec, [...constraintsOf(spec), ...hold.Constraints]) : spec;
  });
  return { ...moved, Services, Holds };
}

/** Returns the services to export in the order of their creation, and adds a remark for each job. Finished jobs are left out. */
function servicesToMove(services: readonly ApiService[], remarks: string[]): readonly ApiService[] {
  const unfinished: ApiService[] = [];
  for (const service of services) {
    const job = jobOutcome(service);
    if (job !== undefined) remarks.push(job.remark);
    if (!job?.isFinished) unfinished.push(service);
  }
  // Services with data are created first, because no other task serves their clients in the meantime.
  return unfinished.toSorted((a, b) => Number(hasData(b.Spec)) - Number(hasData(a.Spec)));
}

/** Returns whether a job is finished, with a remark for the user. Returns undefined if the service is not a job. */
function jobOutcome({
  Spec: { Name, Mode },
  ServiceStatus,
  JobStatus,
}: ApiService): { readonly isFinished: boolean; readonly remark: string } | undefined {
  if (Mode.ReplicatedJob === undefined && Mode.GlobalJob === undefined) return undefined;
  if (JobStatus?.Result !== undefined)
    return {
      isFinished: true,
      remark: `job ${Name} has ended and is left out, as it would run again`,
    };
  const { RunningTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
  const requiredCompletions = Math.max(1, Mode.ReplicatedJob?.TotalCompletions ?? 1);
  if (RunningTasks === 0 && CompletedTasks >= requiredCompletions)
    return {
      isFinished: true,
      remark: `job ${Name} is complete and left out, as it would run again`,
    };
  return { isFinished: false, remark: `job ${Name} is not complete and starts again` };
}

function clusterFrom({ cluster }: FoundSwarm): SwarmExport['Cluster'] {
  const { Labels, Orchestration, Dispatcher, CAConfig, EncryptionConfig } = cluster.Spec;
  return {
    ID: cluster.ID,
    Spec: {
      Labels: Labels ?? {},
      Orchestration,
      Dispatcher,
      CAConfig: { NodeCertExpiry: CAConfig?.NodeCertExpiry },
      // an import never turns autolock off
      ...(EncryptionConfig?.AutoLockManagers && { EncryptionConfig: { AutoLockManagers: true } }),
    },
    DefaultAddrPool: cluster.DefaultAddrPool ?? [],
    SubnetSize: cluster.SubnetSize ?? 0,
    DataPathPort: cluster.DataPathPort ?? 0,
  };
}

/** Returns the nodes that are not down. Their hostnames must be unique, because they identify the nodes in the new swarm. */
function nodesFrom(
  all: readonly ApiNode[],
  refused: string[],
  remarks: string[],
): readonly MovedNode[] {
  const nodes = all.filter(isPresent);
  const names = nodes.map(hostnameOf);
  for (const name of new Set(all.map(hostnameOf)))
    if (!names.includes(name)) remarks.push(`node ${name} is down and left out, with its labels`);
  const duplicateNames = new Set(names.filter((one, i) => names.indexOf(one) !== i));
  for (const name of duplicateNames)
    refused.push(
      `node ${name}: several nodes have this hostname, and constraints use it in the new swarm: ` +
        'give them different ones',
    );
  return nodes.map(({ Spec: { Name, Role, Availability, Labels }, Description }) => ({
    Hostname: Description.Hostname,
    ...(Name && { Name }),
    Role,
    Availability,
    Labels: Labels ?? {},
  }));
}

function networkFrom(network: ApiNetwork): object & { readonly Name: string } {
  const { Name, Driver, Scope, EnableIPv6 = false, Internal = false, Attachable = false } = network;
  // The VXLAN IDs are dropped, because the new swarm allocates its own.
  const { [vniOption]: _, ...Options } = network.Options ?? {};
  const { IPAM, Labels, ConfigFrom } = network;
  const usesConfigNetwork = (ConfigFrom?.Network ?? '') !== '';
  const body = {
    Name,
    Driver,
    Scope,
    EnableIPv6,
    Internal,
    Attachable,
    ...(network.Ingress && { Ingress: true }),
    ...(network.EnableIPv4 === false && EnableIPv6 && { EnableIPv4: false }),
    Options: usesConfigNetwork ? {} : Options,
    Labels: Labels ?? {},
    ...(usesConfigNetwork
      ? { ConfigFrom }
      : { IPAM: { Driver: IPAM?.Driver, Options: IPAM?.Options, Config: IPAM?.Config ?? [] } }),
  };
  // This call only validates. The driver counts as available, because the engine still has the old swarm's plugins.
  networkSpecFrom(body, '', Driver);
  return body;
}

function fileFrom(kind: DependencyKind, { Spec }: ApiFile): MovedFile {
  const { Name, Labels, Data, Driver, Templating } = Spec;
  // This call only validates: it throws if natswarm would reject the secret or config.
  dependencySpecFrom(kind, Spec, '');
  return {
    Name,
    Labels: Labels ?? {},
    ...(Data !== undefined && { Data }),
    ...(Driver && { Driver }),
    ...(Templating && { Templating }),
  };
}

/** Returns a service's spec with names instead of IDs. Throws with the reason if natswarm would reject it. */
function serviceFrom(service: ApiService, found: FoundSwarm, remarks: string[]): Spec {
  const { Networks: legacyNetworks, ...spec } = service.Spec;
  requireOnePlace(service, found.volumes);
  requireKnownHome(service, found);
  // The volume policy `pinned` keeps a service on the node with its data. Only a service with one replica gets that policy. Several
  // replicas find their data as their nodes join, and `pinned` would not wait for those nodes.
  const isPinned = !found.isNatswarm && spec.Mode.Replicated?.Replicas === 1 && hasData(spec);
  const moved = {
    ...spec,
    ...(isPinned && { Labels: { [volumeLabels.policy]: 'pinned', ...spec.Labels } }),
    TaskTemplate: templateWithNames(spec.TaskTemplate, legacyNetworks, found),
    ...(spec.EndpointSpec && {
      EndpointSpec: { ...spec.EndpointSpec, Ports: portsFrom(service) },
    }),
  };
  // The spec is validated as `docker service create` would do it. The names stand in for the IDs, which do not exist yet.
  const withNames = withIds(moved, (_, name) => name);
  const converted = convertServiceSpec(withNames, { apiVersion: '', newName: () => '' });
  checkServiceSpec(converted);
  checkServiceLabelNames(converted);
  remarks.push(...serviceRemarks(withNames, converted));
  return moved;
}

type TaskTemplate = Spec['TaskTemplate'];
type ContainerSpec = NonNullable<TaskTemplate['ContainerSpec']>;
type Attachments = NonNullable<TaskTemplate['Networks']>;

/**
 * Returns a task template that refers to secrets, configs, nodes and networks by name.
 * @param legacyNetworks The networks at the top level of the spec, where older API versions have them.
 */
function templateWithNames(
  template: TaskTemplate,
  legacyNetworks: Spec['Networks'],
  found: FoundSwarm,
): TaskTemplate {
  const { ContainerSpec, Placement, Networks = legacyNetworks } = template;
  const renamed = { ...template };
  if (ContainerSpec) renamed.ContainerSpec = containerWithNames(ContainerSpec, found);
  if (Placement?.Constraints) {
    const Constraints = constraintsFrom(Placement.Constraints, found.nodes);
    renamed.Placement = { ...Placement, Constraints };
  }
  if (Networks) renamed.Networks = attachmentsWithNames(Networks, found.networks);
  return renamed;
}

function containerWithNames(container: ContainerSpec, found: FoundSwarm): ContainerSpec {
  const Secrets = container.Secrets?.map((one) => ({
    ...one,
    SecretID: '',
    SecretName: nameIn(found.secrets, 'secret', one.SecretID, one.SecretName),
  }));
  const Configs = container.Configs?.map((one) => ({
    ...one,
    ConfigID: '',
    ConfigName: nameIn(found.configs, 'config', one.ConfigID, one.ConfigName),
  }));
  return { ...container, Secrets, Configs };
}

/** Replaces each attachment's target, which is a network's ID or name, with the name. Throws if there is no such network. */
function attachmentsWithNames(
  attachments: Attachments,
  networks: readonly ApiNetwork[],
): Attachments {
  const namesById = new Map(networks.map(({ Id, Name }) => [Id, Name]));
  const names = new Set(namesById.values());
  return attachments.map(({ Target = '', ...options }) => {
    const name = namesById.get(Target) ?? (names.has(Target) ? Target : undefined);
    if (name === undefined) throw new Error(`its network ${Target} does not exist`);
    return { ...options, Target: name };
  });
}

/** Returns the current name of a secret or config. It looks up the ID first, because a service's reference may have an outdated name. */
function nameIn(files: readonly ApiFile[], kind: string, id = '', name = ''): string {
  const file = files.find(({ ID }) => ID === id) ?? files.find(({ Spec }) => Spec.Name === name);
  if (file === undefined) throw new Error(`its ${kind} ${name || id} does not exist`);
  return file.Spec.Name;
}

/** Rewrites `node.id` constraints as `node.hostname`, because a node gets a new ID but keeps its hostname. */
function constraintsFrom(given: readonly string[], nodes: readonly ApiNode[]): readonly string[] {
  return given.map((text) => {
    const [constraint] = parseConstraints([text]);
    if (constraint?.key.toLowerCase() !== 'node.id') return text;
    const { operator, value } = constraint;
    const node = nodes.find(({ ID }) => ID === value);
    return node === undefined ? text : `node.hostname${operator}${hostnameOf(node)}`;
  });
}

/** Returns a service's ports with the numbers that Swarm allocated, so that they stay the same. */
const portsFrom = ({ Spec: { EndpointSpec }, Endpoint }: ApiService): readonly Port[] =>
  withAllocatedPorts(withDefaults(EndpointSpec?.Ports), withDefaults(Endpoint?.Ports));

const withDefaults = (ports: readonly Port[] | null | undefined): readonly PortConfig[] =>
  (ports ?? []).map((port) => ({ Protocol: 'tcp', PublishMode: 'ingress', ...port }) as PortConfig);

/** Returns the spec with the IDs that its secrets and configs have in the new swarm. */
export function withIds(spec: Spec, idOf: (kind: DependencyKind, name: string) => string): Spec {
  const { ContainerSpec } = spec.TaskTemplate;
  if (ContainerSpec === undefined) return spec;
  const Secrets = ContainerSpec.Secrets?.map((one) => ({
    ...one,
    SecretID: idOf('secret', one.SecretName ?? ''),
  }));
  const Configs = ContainerSpec.Configs?.map((one) => ({
    ...one,
    ConfigID: idOf('config', one.ConfigName ?? ''),
  }));
  const container = { ...ContainerSpec, ...(Secrets && { Secrets }), ...(Configs && { Configs }) };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: container } };
}
