import { EngineError } from '../actors/agent/ports/executor.ts';
import type { ContainerFile, ContainerParts } from '../actors/agent/ports/hooks.ts';
import type { ContainerEndpoint } from '../actors/agent/ports/networks.ts';
import { Fault } from '../domain/common/errors.ts';
import { containerName, type Task } from '../domain/model/objects.ts';
import { hostPorts } from '../domain/model/ports.ts';
import type { ContainerSpec, Labels, Mount, PortConfig } from '../domain/model/spec.ts';
import type { Privileges } from '../domain/model/task-types.ts';
import {
  accessDenied,
  accessNeeded,
  devicesOf,
  isPrivileged,
} from '../domain/spec/labels/access.ts';
import { usableDns } from '../domain/spec/dns.ts';
import { hostAddressesOf, securityOptionsIn } from '../domain/spec/labels/engine.ts';
import { expandContainer } from '../domain/spec/expand.ts';
import { type TemplateNode, templateDataOf } from '../domain/spec/template/data.ts';
import { isTemplate } from '../domain/spec/template/template.ts';
import { tmpfsIn } from '../domain/spec/labels/tmpfs.ts';
import { isCopy } from '../domain/model/service-copy.ts';

/*
 * Translates a task to the body of the engine's `POST /containers/create` (swarm-compat §3.5). The functions are pure. Undefined fields
 * vanish in JSON, and an absent one means the image's or the engine's default.
 */

const labelPrefix = 'com.docker.swarm';
/** The labels by which Swarm marks a task's container. */
export const swarmLabels = {
  task: `${labelPrefix}.task`,
  taskId: `${labelPrefix}.task.id`,
  nodeId: `${labelPrefix}.node.id`,
  serviceId: `${labelPrefix}.service.id`,
  serviceName: `${labelPrefix}.service.name`,
} as const;

const stopGraceSecondsDefault = 10;

function hasTemplates({ spec }: Task): boolean {
  const { Env = [], Hostname = '', Mounts = [] } = spec.ContainerSpec;
  return isTemplate(JSON.stringify([Env, Hostname, Mounts]));
}

/**
 * Returns the body that creates the task's container. Throws an `EngineError` for a spec that no engine accepts.
 * @param node the node's data for expanding templates
 * @param allowed devices and privileges that containers may have
 */
export function containerBody(task: Task, node?: TemplateNode, allowed: readonly string[] = []) {
  const spec = expanded(task, node);
  const denied = accessDenied(accessNeeded(spec.Labels), allowed);
  if (denied !== undefined)
    throw new EngineError(`${denied} is not allowed on this node (natswarm daemon --allow)`, false);
  spec.Mounts?.forEach(checkMount);
  return {
    Image: withTag(spec.Image),
    Labels: containerLabels(task),
    Env: nonEmpty([...(spec.Env ?? []), ...resourceEnv(task)]),
    Entrypoint: nonEmpty(spec.Command),
    Cmd: nonEmpty(spec.Args),
    Hostname: spec.Hostname,
    User: spec.User,
    WorkingDir: spec.Dir,
    Tty: spec.TTY,
    OpenStdin: spec.OpenStdin,
    // The command of a `natswarm run` must see the end of its client's input.
    StdinOnce: isCopy(task) ? spec.OpenStdin : undefined,
    StopSignal: spec.StopSignal,
    StopTimeout: spec.StopGracePeriod === undefined ? undefined : stopGraceSeconds(spec),
    Healthcheck: spec.Healthcheck,
    ExposedPorts: Object.fromEntries(
      hostPorts(task.endpoint).map((port) => [enginePort(port), {}]),
    ),
    HostConfig: hostConfig(task, spec),
  };
}

/** Returns the variables that pass the task's generic resources to the runtime or the program: `DOCKER_RESOURCE_GPU=id1,id2`. */
function resourceEnv({ generic = [] }: Task): readonly string[] {
  const byKind = new Map<string, string[]>();
  for (const { NamedResourceSpec, DiscreteResourceSpec } of generic) {
    const { Kind = '', Value = '' } = NamedResourceSpec ?? DiscreteResourceSpec ?? {};
    byKind.set(Kind, [...(byKind.get(Kind) ?? []), String(Value)]);
  }
  return [...byKind].map(
    ([kind, values]) => `DOCKER_RESOURCE_${kind.toUpperCase()}=${values.join(',')}`,
  );
}

/**
 * Adds what the hooks have prepared to the body: files such as secrets and configs, networks, variables and DNS servers. Files are
 * read-only unless they are marked as writable. A default file gives way to any other mount at its path.
 * @param confines whether SELinux confines containers, so that each file needs the label of its container
 */
export function withParts(
  body: ReturnType<typeof containerBody>,
  { files = [], endpoints = {}, env = [], engineDns }: ContainerParts,
  confines = false,
) {
  const { HostConfig } = body;
  const specMounts = HostConfig.Mounts ?? [];
  const mountedFiles = withoutOverriddenDefaults(files, specMounts);
  // The engine applies SELinux labels only to entries of `Binds`. Those cannot have a colon in their path, because it is the separator.
  const needsSelinuxLabel = ({ target }: ContainerFile): boolean =>
    confines && !target.includes(':');
  const fileMounts = mountedFiles.filter((file) => !needsSelinuxLabel(file)).map(bindMountOf);
  const binds = mountedFiles.filter(needsSelinuxLabel).map(selinuxBindOf);
  const networks = Object.entries(endpoints).map(([name, one]) => [name, endpointBody(one)]);
  return {
    ...body,
    Env: nonEmpty([...(body.Env ?? []), ...env]),
    HostConfig: {
      ...HostConfig,
      Mounts: nonEmpty([...specMounts, ...fileMounts]),
      Binds: nonEmpty(binds),
      ...(engineDns && { Dns: engineDns.servers, DnsOptions: engineDns.options }),
      NetworkMode: Object.keys(endpoints)[0] ?? HostConfig.NetworkMode,
    },
    ...(networks.length > 0 && {
      NetworkingConfig: { EndpointsConfig: Object.fromEntries(networks) as object },
    }),
  };
}

/** Drops the default files whose path is taken by a mount of the spec or by a file that is not a default. */
function withoutOverriddenDefaults(
  files: readonly ContainerFile[],
  specMounts: readonly Mount[],
): readonly ContainerFile[] {
  const takenPaths = new Set(specMounts.map(({ Target }) => Target));
  for (const { isDefault, target } of files) if (!isDefault) takenPaths.add(target);
  return files.filter(({ isDefault, target }) => !isDefault || !takenPaths.has(target));
}

const bindMountOf = ({ source, target, isWritable }: ContainerFile): Mount => ({
  Type: 'bind',
  Source: source,
  Target: target,
  ReadOnly: isWritable !== true,
});

/** Returns a file's entry of `Binds`. The option `z` labels the file for all containers, and `Z` for this container only. */
const selinuxBindOf = ({ source, target, isWritable }: ContainerFile): string =>
  `${source}:${target}:${isWritable === true ? 'rw,z' : 'ro,Z'}`;

/** The complete body of `POST /containers/create`. */
export type ContainerBody = ReturnType<typeof withParts>;

/** Makes a sidecar's container use the network, hostname and DNS settings of its owner. */
export function withOwner(body: ContainerBody, { owner }: Task): ContainerBody {
  if (owner === undefined) return body;
  const inherited = {
    Dns: undefined,
    DnsSearch: undefined,
    DnsOptions: undefined,
    ExtraHosts: undefined,
  };
  return {
    ...body,
    Hostname: undefined,
    HostConfig: { ...body.HostConfig, ...inherited, NetworkMode: `container:${owner.container}` },
  };
}

const ipamBody = ({ address, ipv6 }: Partial<ContainerEndpoint>): object | false =>
  address !== undefined && {
    IPAMConfig: { IPv4Address: address, ...(ipv6 !== undefined && { IPv6Address: ipv6 }) },
  };

/** Converts one of the container's network endpoints to an entry of the engine's `EndpointsConfig`. */
const endpointBody = (endpoint: NonNullable<ContainerParts['endpoints']>[string]): object =>
  'aliases' in endpoint
    ? { Aliases: endpoint.aliases, ...ipamBody(endpoint) }
    : {
        ...ipamBody(endpoint),
        MacAddress: endpoint.mac,
        GwPriority: endpoint.isGateway ? 1 : 0,
      };

function hostConfig(task: Task, spec: ContainerSpec) {
  const resourceLimits = task.spec.Resources?.Limits;
  const log = task.spec.LogDriver;
  const dns = usableDns(spec.DNSConfig);
  const tmpfs = tmpfsIn(spec.Labels);
  const tmpfsOptions = [...tmpfs].map(([path, options]) => [path, options.join()] as const);
  // A hook adds the CSI (`cluster`) volumes. A tmpfs with options in the label `natswarm.tmpfs` goes into `Tmpfs` instead.
  const isPassedSeparately = ({ Type, Target = '' }: Mount): boolean =>
    Type === 'cluster' || (Type === 'tmpfs' && tmpfs.has(Target));
  return {
    RestartPolicy: { Name: 'no' },
    NetworkMode: networkMode(task),
    PortBindings: portBindings(task),
    Mounts: spec.Mounts?.filter((mount) => !isPassedSeparately(mount)),
    Tmpfs: tmpfs.size === 0 ? undefined : Object.fromEntries(tmpfsOptions),
    ReadonlyRootfs: spec.ReadOnly,
    GroupAdd: spec.Groups,
    Init: spec.Init ?? undefined,
    Sysctls: spec.Sysctls,
    CapAdd: spec.CapabilityAdd,
    // With raw sockets, a task behind the HTTPS proxy could forge the proxy's address.
    CapDrop:
      task.proxyRole === 'backend'
        ? [...(spec.CapabilityDrop ?? []), 'CAP_NET_RAW']
        : spec.CapabilityDrop,
    Ulimits: spec.Ulimits,
    OomScoreAdj: spec.OomScoreAdj,
    Isolation: spec.Isolation,
    SecurityOpt: securityOptions(spec),
    ExtraHosts: extraHosts(spec),
    Dns: dns.Nameservers,
    DnsSearch: dns.Search,
    DnsOptions: dns.Options,
    // reservations are the scheduler's: they never reach the container
    NanoCpus: resourceLimits?.NanoCPUs,
    Memory: resourceLimits?.MemoryBytes,
    PidsLimit: resourceLimits?.Pids,
    Devices: nonEmpty(devicesOf(spec.Labels))?.map(({ path, inContainer, permissions }) => ({
      PathOnHost: path,
      PathInContainer: inContainer,
      CgroupPermissions: permissions,
    })),
    Privileged: isPrivileged(spec.Labels) || undefined,
    LogConfig: log === undefined ? undefined : { Type: log.Name, Config: log.Options ?? {} },
  };
}

/** Returns the container's labels. Swarm's own override the spec's, so that no user can pass a container off as another task's. */
const containerLabels = (task: Task): Labels => ({
  ...task.spec.ContainerSpec.Labels,
  [swarmLabels.task]: '',
  [swarmLabels.taskId]: task.id,
  [`${labelPrefix}.task.name`]: containerName(task),
  [swarmLabels.nodeId]: task.nodeId,
  [swarmLabels.serviceId]: task.serviceId,
  [swarmLabels.serviceName]: task.serviceName,
});

/** Adds `:latest` to a name; a tag, a digest or an image ID stays. */
export function withTag(image: string): string {
  if (isImageId(image)) return image;
  return /[:@]/.test(image.slice(image.lastIndexOf('/') + 1)) ? image : `${image}:latest`;
}

/** Reports whether a reference is a digest or an image ID. It then always names the same content, so no registry has a newer one. */
export const isPinned = (image: string): boolean => image.includes('@') || isImageId(image);
/** Reports whether a reference is a full image ID, with or without `sha256:`. */
export const isImageId = (image: string): boolean => /^(sha256:)?[0-9a-f]{64}$/.test(image);

/** Returns the time between the stop signal and the kill, truncated to whole seconds as in Swarm. */
export const stopGraceSeconds = ({ StopGracePeriod }: Partial<ContainerSpec>): number =>
  StopGracePeriod === undefined ? stopGraceSecondsDefault : Math.trunc(StopGracePeriod / 1e9);

/** Returns undefined for an empty list, which in Swarm selects the image's default. */
const nonEmpty = <T>(list: readonly T[] | undefined): readonly T[] | undefined =>
  list === undefined || list.length === 0 ? undefined : list;

const enginePort = (port: PortConfig): string => `${port.TargetPort}/${port.Protocol}`;

interface PortBinding {
  readonly HostIp?: string;
  readonly HostPort: string;
}

/**
 * Returns the bindings of the host-mode ports. A target port may be published several times. Without a published port, the engine chooses
 * one.
 */
function portBindings(task: Task): Record<string, PortBinding[]> {
  const bindings: Record<string, PortBinding[]> = {};
  for (const port of hostPorts(task.endpoint)) {
    const HostPort = (port.PublishedPort ?? 0) === 0 ? '' : String(port.PublishedPort);
    const bound = hostAddressesOf(port, task.spec.ContainerSpec.Labels).map((HostIp) => ({
      HostIp,
      HostPort,
    }));
    const ofTargetPort = (bindings[enginePort(port)] ??= []);
    if (bound.length > 0) ofTargetPort.push(...bound);
    else ofTargetPort.push({ HostPort });
  }
  return bindings;
}

/** Returns the task's first network if it is `bridge`, `host` or `none`. Only the first network can be the network mode. */
function networkMode(task: Task): string | undefined {
  const first = task.spec.Networks?.[0]?.Target;
  return first !== undefined && ['bridge', 'host', 'none'].includes(first) ? first : undefined;
}

/** Converts `IP name alias…` entries to `name:IP`. Like Swarm, it uses only the first name. */
const extraHosts = (spec: ContainerSpec): readonly string[] | undefined =>
  spec.Hosts?.map((entry) => entry.trim().split(/\s+/)).flatMap(([ip, name]) =>
    name === undefined ? [] : [`${name}:${ip}`],
  );

/** Returns the container's `SecurityOpt`. Credential specs exist only on Windows and are not passed on. */
function securityOptions(spec: ContainerSpec): readonly string[] {
  const {
    SELinuxContext: context,
    Seccomp,
    AppArmor,
    NoNewPrivileges,
  } = (spec.Privileges ?? {}) as Privileges;
  const options = (['User', 'Role', 'Type', 'Level'] as const).flatMap((part) =>
    context?.[part] ? [`label=${part.toLowerCase()}:${context[part]}`] : [],
  );
  if (context?.Disable === true) options.unshift('label=disable');
  if (Seccomp?.Mode === 'unconfined') options.push('seccomp=unconfined');
  if (Seccomp?.Mode === 'custom')
    options.push(`seccomp=${Buffer.from(Seccomp.Profile ?? '', 'base64').toString()}`);
  if (AppArmor?.Mode === 'disabled') options.push('apparmor=unconfined');
  if (NoNewPrivileges === true) options.push('no-new-privileges=true');
  return [...options, ...securityOptionsIn(spec.Labels)];
}

/** Throws for an invalid mount, as Swarm does on the node after templates are expanded. */
function checkMount({ Type, Source = '', Target = '' }: Mount): void {
  const isAbsolute = (path: string): boolean => path.startsWith('/');
  const refuse = (text: string): never => {
    throw new EngineError(text, false);
  };
  if (!isAbsolute(Target) && Type !== 'npipe')
    refuse(`invalid mount target, must be an absolute path: ${Target}`);
  switch (Type) {
    case 'bind':
      if (!isAbsolute(Source))
        refuse(`invalid bind mount source, must be an absolute path: ${Source}`);
      return;
    case 'volume':
      if (isAbsolute(Source))
        refuse(`invalid volume mount source, must not be an absolute path: ${Source}`);
      return;
    case 'tmpfs':
      if (Source !== '') refuse('invalid tmpfs source, source must be empty');
      return;
    case 'npipe':
      if (Source === '') refuse('invalid npipe source, source must not be empty');
      return;
    case 'cluster':
      return;
  }
}

/** Returns the container spec with templates such as `{{.Task.Slot}}` expanded. Without `node`, they are left as they are. */
function expanded(task: Task, node: TemplateNode | undefined): ContainerSpec {
  const spec = task.spec.ContainerSpec;
  if (node === undefined || !hasTemplates(task)) return spec;
  try {
    return expandContainer(spec, templateDataOf(task, node));
  } catch (error) {
    throw error instanceof Fault ? new EngineError(error.message, false) : error;
  }
}
