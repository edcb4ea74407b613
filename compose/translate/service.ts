// Translates one Compose service to the format of a stack file; `stackService` is the entry point. Fields that both formats have are
// passed on. Others are converted to `deploy` settings, network aliases or natswarm's labels, or are dropped with a note for the user.
import { startsAfterMax } from '../../domain/spec/labels/read.ts';
import { devicesOf } from '../../domain/spec/labels/access.ts';
import { isExpandable } from '../../domain/spec/container.ts';
import {
  type Fields,
  withoutEmptyFields,
  supportedFields,
  mapped,
  type Note,
} from './supported-fields.ts';
import { mountsOf, type ServiceMounts } from './mounts.ts';
import { type ComposePort, portsOf } from './ports.ts';
import {
  type ComposeBuild,
  type ComposeDevice,
  deviceOf,
  type FileUse,
  modeBits,
} from '../read/printed-forms.ts';

type Texts = Readonly<Record<string, string>>;
interface Amounts {
  readonly cpus?: number | string;
  readonly memory?: string;
  readonly pids?: number;
  readonly devices?: unknown;
}
interface Dependency {
  readonly condition: string;
  readonly required?: boolean;
  readonly restart?: boolean;
}

/** The fields of a service that are translated, as `docker compose config` prints them. */
export interface ComposeService extends ServiceMounts {
  /** The service's name in the Compose file, if it was renamed because that name is invalid in a swarm. */
  readonly 'x-original-name'?: string;
  readonly image?: string;
  readonly entrypoint?: readonly string[] | null;
  readonly command?: readonly string[] | null;
  readonly hostname?: string;
  readonly user?: string;
  readonly group_add?: readonly string[];
  readonly security_opt?: readonly string[];
  readonly runtime?: string;
  readonly ipc?: string;
  readonly pid?: string;
  readonly volumes_from?: readonly string[];
  readonly build?: ComposeBuild;
  readonly platform?: string;
  readonly container_name?: string;
  readonly cpus?: number | string;
  readonly depends_on?: Readonly<Record<string, Dependency>>;
  readonly deploy?: {
    readonly mode?: string;
    readonly replicas?: number;
    readonly labels?: Texts;
    readonly resources?: { readonly limits?: Amounts; readonly reservations?: Amounts };
    readonly placement?: { readonly constraints?: readonly string[] };
    readonly restart_policy?: { readonly condition?: string };
  };
  readonly devices?: readonly (ComposeDevice | string)[];
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly expose?: readonly (string | number)[];
  readonly extra_hosts?: readonly string[];
  readonly healthcheck?: {
    readonly disable?: boolean;
    readonly test?: readonly string[];
    readonly interval?: string;
    readonly start_period?: string;
    readonly start_interval?: string;
  };
  readonly links?: readonly string[];
  readonly mem_limit?: string;
  readonly mem_reservation?: string;
  readonly network_mode?: string;
  readonly networks?: Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>;
  readonly pids_limit?: number;
  readonly ports?: readonly ComposePort[];
  readonly privileged?: boolean;
  readonly restart?: string;
  readonly scale?: number;
  readonly ulimits?: Readonly<
    Record<string, number | { readonly soft?: number; readonly hard?: number }>
  >;
  readonly secrets?: readonly FileUse[];
  readonly configs?: readonly FileUse[];
}
export type ComposeServices = Readonly<Record<string, ComposeService>>;

/** Returns the stack file key and definition of the only network of a service with `network_mode` `host` or `none`, or else undefined. */
export function networkOfMode(
  name: string,
  { network_mode: mode }: ComposeService,
): readonly [string, Fields] | undefined {
  if (mode === 'host') return ['network-of-the-node', { external: true, name: mode }];
  // A swarm service cannot join the engine's network `none`, so it gets an internal network of its own.
  return mode === 'none' ? [`${name}-alone`, { internal: true }] : undefined;
}

/**
 * Translates a service to stack file format. Throws for one that cannot be deployed.
 * @param note Tells the user about a field that is ignored or changed. The kind `remark` means that no action is needed.
 */
export function stackService(
  name: string,
  services: ComposeServices,
  projectDir: string | undefined,
  note: Note,
): Fields {
  const service = services[name] ?? {};
  if (service.image === undefined)
    throw new Error(
      `service ${name} has no image: set "image"${service.build === undefined ? '' : ', or omit --no-build'}`,
    );
  const supported = supportedFields(service, 'services.*', note) as Fields;
  noteIgnoredValues(service, note);
  const mayPublish = networkOfMode(name, service) === undefined;
  const { ports, bind } = portsOf(mayPublish ? service.ports : [], note);
  if (service.network_mode === 'host' && service.ports !== undefined)
    note('ports', 'ignored; host networking exposes all container ports', 'remark');
  // A service that is pinned to a node needs no warning that other nodes lack its bind mounts.
  const isOnOneNode = service.deploy?.placement?.constraints?.some((one) =>
    one.startsWith('node.id=='),
  );
  const isAwaited = isAwaitedJob(name, services);
  return withoutEmptyFields({
    ...supported,
    deploy: withoutEmptyFields({
      ...(supported['deploy'] as Fields | undefined),
      ...deployOf(service, isAwaited),
      labels: withoutEmptyFields({
        'natswarm.start-after': startsAfter(name, services, note),
        'natswarm.update.before': jobBefore(name, services, note),
        'natswarm.publish.bind': bind,
        ...service.deploy?.labels,
      }),
    }),
    networks: networksOf(name, services, supported['networks'] as ComposeService['networks'], note),
    volumes: mountsOf(service, supported['volumes'], isOnOneNode ? undefined : projectDir, note),
    ports,
    environment: service.environment && environmentOf(service.environment, note),
    labels: containerLabels(service, note),
    // Compose omits a limit of 0, but a stack file needs both limits.
    ulimits: mapped(service.ulimits ?? {}, (limit) =>
      typeof limit === 'number' ? limit : { soft: limit.soft ?? 0, hard: limit.hard ?? 0 },
    ),
    extra_hosts: service.extra_hosts?.map((line) => line.replace('=', ':')),
    secrets: service.secrets?.map((use) => fileUse(use, `/run/secrets/${use.source}`)),
    configs: service.configs?.map((use) => fileUse(use, `/${use.source}`)),
  });
}

/** Notes the values of `security_opt`, `entrypoint` and `restart` that have no effect in a swarm. */
function noteIgnoredValues(service: ComposeService, note: Note): void {
  for (const option of service.security_opt ?? [])
    note(`security_opt ${option}`, 'not supported and ignored; the Docker Engine default applies');
  if (service.entrypoint?.length === 0)
    note(
      'entrypoint',
      'empty, so that of the image runs; to clear it, set a command. A service that is deployed already also needs entrypoint: [""]',
    );
  if (service.restart && restartPolicyOf(service.restart) === undefined)
    note(
      `restart ${service.restart}`,
      'ignored; the valid values are "no", "always", "unless-stopped", "on-failure" and "on-failure:N"',
    );
}

/** Escapes `{{` in environment values that are not Swarm templates, such as the application's own. Swarm would reject them. */
function environmentOf(values: NonNullable<ComposeService['environment']>, note: Note): Fields {
  return mapped(values, (value, name) => {
    if (value === null || isExpandable(value.replaceAll('$$', '$'))) return value;
    note(`environment ${name}`, 'not a Swarm template; passed to containers unchanged', 'remark');
    return value.replaceAll('{{', '{{"{{"}}');
  });
}

const completed = 'service_completed_successfully';

/** Reports whether another service waits for this one to complete, which makes it a job in a swarm. */
function isAwaitedJob(name: string, services: ComposeServices): boolean {
  const hasExplicitMode = services[name]?.deploy?.mode !== undefined;
  const alwaysRestarts = /^(?:always|unless-stopped)/.test(services[name]?.restart ?? '');
  if (hasExplicitMode || alwaysRestarts) return false;
  return Object.values(services).some(
    ({ depends_on: needed }) => needed?.[name]?.condition === completed,
  );
}

/** Reports whether a service is deployed as a job: another service waits for it to complete, or its `deploy.mode` is a job mode. */
export const isComposeJob = (name: string, services: ComposeServices): boolean =>
  isAwaitedJob(name, services) || services[name]?.deploy?.mode?.endsWith('-job') === true;

/** Reports whether a non-job service is not restarted when it exits, so that other services must not wait for it to be running. */
const endsByItself = (name: string, services: ComposeServices): boolean => {
  const { deploy, restart } = services[name] ?? {};
  const condition = deploy?.restart_policy?.condition;
  return condition === undefined ? restart === 'no' : condition === 'none';
};

/** Returns the job that runs again before each update of the service: the last job that it depends on. */
function jobBefore(name: string, services: ComposeServices, note: Note): string | undefined {
  const needed = Object.entries(services[name]?.depends_on ?? {});
  const jobs = needed.flatMap(([other, { condition }]) =>
    condition === completed && isComposeJob(other, services) ? other : [],
  );
  const last = jobs.pop();
  if (isComposeJob(name, services)) return undefined;
  for (const job of jobs) note(`depends_on ${job}`, `later updates wait for ${last} only`);
  return last;
}

/** Returns the `deploy` fields that are derived from service-level Compose fields, such as `scale`, `restart` and `mem_limit`. */
function deployOf(
  { deploy = {}, restart, scale, ...service }: ComposeService,
  runsAsJob: boolean,
): Fields {
  const { limits, reservations } = deploy.resources ?? {};
  const isGlobal = deploy.mode?.startsWith('global') === true;
  return {
    mode: runsAsJob ? 'replicated-job' : deploy.mode,
    replicas: deploy.replicas ?? (isGlobal ? undefined : scale),
    resources: withoutEmptyFields({
      limits: amounts(limits, {
        cpus: service.cpus,
        memory: service.mem_limit,
        pids: service.pids_limit,
      }),
      reservations: amounts(reservations, { memory: service.mem_reservation }),
    }),
    restart_policy:
      deploy.restart_policy ??
      restartPolicyOf(restart) ??
      (runsAsJob ? { condition: 'none' } : undefined),
  };
}

/**
 * Converts `restart` to a restart policy, or returns undefined for an invalid value. The docker CLI converts it in the same way, although
 * it warns that the field is ignored.
 */
function restartPolicyOf(restart = ''): Fields | undefined {
  const [policy, retries] = restart.split(':');
  if (policy === 'no') return { condition: 'none' };
  if (policy === 'always' || policy === 'unless-stopped') return { condition: 'any' };
  if (policy !== 'on-failure') return undefined;
  if (retries === undefined) return { condition: policy };
  const attempts = Number(retries);
  const isCount = Number.isInteger(attempts) && attempts >= 0;
  return isCount ? { condition: policy, max_attempts: attempts } : undefined;
}

/** Merges limits or reservations: `deploy.resources` wins over service-level fields such as `mem_limit`. Devices are dropped. */
function amounts(
  given: Amounts = {},
  serviceLevel: { readonly [K in keyof Amounts]: Amounts[K] | undefined },
): Fields {
  const { devices: _, ...rest } = given;
  const {
    cpus = serviceLevel.cpus,
    memory = serviceLevel.memory,
    pids = serviceLevel.pids,
  } = given;
  return withoutEmptyFields({
    ...rest,
    cpus: cpus === undefined ? undefined : String(cpus),
    memory,
    pids,
  });
}

/**
 * Reports whether a field such as `links` implies the dependency on `other`. Compose adds such a dependency to `depends_on` itself, with
 * `restart: true`, so the user must not be warned about that setting.
 */
const isImplied = (service: ComposeService = {}, other: string): boolean =>
  [...(service.links ?? []), ...(service.volumes_from ?? [])].some(
    (reference) => reference.split(':')[0] === other,
  ) || [service.network_mode, service.ipc, service.pid].includes(`service:${other}`);

/**
 * Translates `depends_on` to the value of the label `natswarm.start-after`: the comma-separated services to wait for, or undefined if
 * there are none. Throws if a required dependency is undefined, or if there are too many.
 */
export function startsAfter(
  name: string,
  services: ComposeServices,
  note: Note,
): string | undefined {
  const needed = Object.entries(services[name]?.depends_on ?? {});
  const names: string[] = [];
  for (const [other, dependency] of needed) {
    const { condition, required = true, restart = false } = dependency;
    const field = `depends_on ${other}`;
    if (services[other] === undefined) {
      if (!required) continue;
      throw new Error(
        `service ${name} depends on ${other}, which is undefined or requires a --profile`,
      );
    }
    if (restart && !isImplied(services[name], other))
      note(
        field,
        '"restart: true" is ignored; this service is not restarted when its dependency is updated',
      );

    // Tasks wait until a dependency is healthy, even if the Compose file only requires it to be started.
    const { healthcheck } = services[other];
    const hasHealthCheck = healthcheck !== undefined && !healthcheck.disable;
    if (condition === 'service_started' && hasHealthCheck) {
      const composeName = services[name]?.['x-original-name'] ?? name;
      const wouldDeadlock = urlHostsIn(healthcheck.test).includes(composeName);
      if (wouldDeadlock) {
        note(
          field,
          'both services start at the same time, because its health check calls this one',
          'remark',
        );
        continue;
      }
      note(field, 'tasks wait until the dependency is healthy, not just started', 'remark');
    }

    if (canWaitFor(other, condition, services)) names.push(other);
    else
      note(field, 'ignored because the dependency may exit; both services start at the same time');
  }
  if (names.length > startsAfterMax)
    throw new Error(
      `service ${name} depends on ${names.length} services, but depends_on and links can name at most ${startsAfterMax}`,
    );
  return names.length === 0 ? undefined : names.join(',');
}

/** Returns the hosts of the URLs in a command: the words after `//` or `@`. */
function urlHostsIn(command: readonly string[] | undefined): readonly string[] {
  return command?.join(' ').match(/(?<=\/\/|@)[\w.-]+/g) ?? [];
}

/** Reports whether tasks can wait for a dependency. They can wait only for a job to complete, or for a service that keeps running. */
function canWaitFor(dependency: string, condition: string, services: ComposeServices): boolean {
  if (isComposeJob(dependency, services)) return condition === completed;
  return !endsByItself(dependency, services);
}

/** An entry `SERVICE[:ALIAS]` of `links`: `to` is the service, and `as` is the alias under which it is reached. */
interface Link {
  readonly to: string;
  readonly as: string;
}
const linksOf = (...services: readonly ComposeService[]): readonly Link[] =>
  services.flatMap(({ links = [] }) =>
    links.map((link) => {
      const [to = '', as = to] = link.split(':');
      return { to, as };
    }),
  );

/** Returns the service that a link alias refers to, or undefined if the alias refers to several services. */
function linkedAs(name: string, services: ComposeServices): string | undefined {
  const targets = new Set(
    linksOf(...Object.values(services)).flatMap(({ to, as }) => (as === name ? to : [])),
  );
  if (services[name] !== undefined) targets.add(name);
  return targets.size === 1 ? [...targets][0] : undefined;
}

/** Returns the service's networks. Its `container_name`, its original name and other services' `links` to it become aliases. */
function networksOf(
  name: string,
  services: ComposeServices,
  networks: ComposeService['networks'],
  note: Note,
): Fields | undefined {
  const service = services[name] ?? {};
  const { network_mode: mode, container_name: alias, 'x-original-name': original } = service;
  for (const { to, as } of linksOf(service))
    if (linkedAs(as, services) === undefined)
      note(
        `links ${to}:${as}`,
        `ignored because the alias ${as} also refers to another service; connect to ${to} instead`,
      );
  if (mode === 'none')
    note(
      'network_mode',
      'replaced by an isolated internal network, with no published ports or outbound access',
      'remark',
    );
  const [modeNetwork] = networkOfMode(name, service) ?? [];
  if (modeNetwork !== undefined) {
    if (alias !== undefined)
      note('container_name', 'ignored; container names are generated', 'remark');
    return { [modeNetwork]: null };
  }
  if (mode !== undefined) noteMode(mode, note);
  if (alias !== undefined)
    note(
      'container_name',
      'containers are named after their tasks; the name still works as a network alias',
      'remark',
    );
  if (original !== undefined)
    note(`name ${original}`, 'not valid for a service, so it becomes a network alias', 'remark');
  const linked = linksOf(...Object.values(services))
    .map(({ as }) => as)
    .filter((as) => linkedAs(as, services) === name);
  const aliases = new Set([alias, original, ...linked].filter((one) => one !== undefined));
  aliases.delete(name);
  if (aliases.size === 0) return networks;
  return mapped(networks ?? { default: null }, (use) => ({
    ...use,
    aliases: [...new Set([...(use?.aliases ?? []), ...aliases])],
  }));
}

/** Notes an unsupported `network_mode`, in place of which the service joins the stack's default network. */
function noteMode(mode: string, note: Note): void {
  const instead = 'the service joins the stack’s default network instead';
  if (/^(?:service|container):/.test(mode))
    note(
      'network_mode',
      'not supported; traffic will not pass through the other container, and each task gets its own address',
    );
  else if (mode === 'bridge' || mode === 'default') note(`network_mode ${mode}`, instead, 'remark');
  else note(`network_mode ${mode}`, `ignored; ${instead}, so list that network under "networks"`);
}

/** Returns the container labels, including natswarm's labels for `devices` and `privileged`, which swarm services lack. */
function containerLabels(
  { devices = [], privileged, labels = {} }: ComposeService,
  note: Note,
): Fields {
  const { 'natswarm.devices': given } = labels;
  const deviceEntries = devices.flatMap((device) => {
    const { source, target = source, permissions = 'rwm' } = deviceOf(device);
    const isPlain = source === target && permissions === 'rwm';
    const entry = isPlain ? source : `${source}:${target}:${permissions}`;
    // The label's parser decides whether the device is supported.
    if (devicesOf({ 'natswarm.devices': entry }).length === 1) return [entry];
    note(`devices ${source}`, 'ignored; only devices under /dev are supported');
    return [];
  });
  return {
    ...labels,
    ...(deviceEntries.length > 0 && {
      'natswarm.devices': [...deviceEntries, ...(given ? [given] : [])].join(','),
    }),
    ...(privileged === true && { 'natswarm.privileged': 'true' }),
  };
}

/** Converts a secret or config reference to stack file format. It drops the default target, which Compose prints and Docker omits. */
const fileUse = ({ target, mode, ...use }: FileUse, defaultTarget: string): Fields =>
  withoutEmptyFields({
    ...use,
    target: target === defaultTarget ? undefined : target,
    mode: mode === undefined ? undefined : modeBits(mode),
  });
