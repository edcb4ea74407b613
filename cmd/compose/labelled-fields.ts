import { isIPv4, isIPv6 } from 'node:net';
import {
  groupsLabel,
  noNewPrivilegesLabel,
  restartLabel,
  sidecarLabel,
} from '../../domain/spec/compose-labels.ts';
import { type ComposeService, type ComposeServices, isComposeJob } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { ownerIn, withDeployLabels } from './stateful.ts';

/** Replaces the fields that stack files lack by natswarm's labels for them. */
export function withFieldsLabelled(project: ComposeProject, stack: string): ComposeProject {
  const { services = {} } = project;
  const entries = Object.entries(services).map(([name, given]) => {
    const service = asSidecar(
      withHostAlias(withPortBindings(withPrivileges(withRoutes(given))), services),
      services,
      stack,
    );
    const hasPolicy =
      (given.restart ?? given.deploy?.restart_policy) !== undefined || isComposeJob(name, services);
    return [
      name,
      hasPolicy ? service : withDeployLabels(service, { [restartLabel]: 'unless-done' }),
    ] as const;
  });
  return { ...project, services: Object.fromEntries(entries) };
}

/** Users of Compose are used to routes in container labels. */
function withRoutes(service: ComposeService): ComposeService {
  const labels = Object.entries(service.labels ?? {});
  const routes = labels.filter(([name]) => name.startsWith('natswarm.http.'));
  if (routes.length === 0) return service;
  const others = Object.fromEntries(labels.filter((one) => !routes.includes(one)));
  return withDeployLabels({ ...service, labels: others }, Object.fromEntries(routes));
}

function withPrivileges({
  group_add: groups = [],
  security_opt: options = [],
  ...service
}: ComposeService): ComposeService {
  const others = options.filter((option) => !/^no-new-privileges([:=](true|false))?$/.test(option));
  const isConfined = options.some((option) => /^no-new-privileges([:=]true)?$/.test(option));
  return {
    ...service,
    ...(others.length > 0 && { security_opt: others }),
    labels: {
      ...service.labels,
      ...(groups.length > 0 && { [groupsLabel]: groups.join() }),
      ...(isConfined && { [noNewPrivilegesLabel]: 'true' }),
    },
  };
}

/** Ports with one common address have the label `natswarm.publish.bind`. */
function withPortBindings(service: ComposeService): ComposeService {
  const { ports = [] } = service;
  if (new Set(ports.map(({ host_ip: ip }) => ip)).size < 2) return service;
  const bindings: string[] = [];
  const unbound = ports.map((port) => {
    const { host_ip: ip = '', ...rest } = port;
    const { published = '', protocol = 'tcp', mode } = port;
    const isUnique =
      ports.filter(
        (one) =>
          one.published === published &&
          one.protocol === port.protocol &&
          !isIPv6(one.host_ip ?? ''),
      ).length === 1;
    if (
      !isIPv4(ip) ||
      ip === '0.0.0.0' ||
      mode === 'host' ||
      !/^[1-9]\d*$/.test(published) ||
      !isUnique
    )
      return port;
    bindings.push(`${published}/${protocol}=${ip}`);
    return rest;
  });
  return withDeployLabels(
    { ...service, ports: unbound },
    { 'natswarm.publish.bind-ports': bindings.join() || undefined },
  );
}

function withHostAlias(service: ComposeService, services: ComposeServices): ComposeService {
  const { hostname = '', networks } = service;
  if (networks === undefined || !/^[\w.-]+$/.test(hostname) || Object.hasOwn(services, hostname))
    return service;
  const entries = Object.entries(networks).map(
    ([name, use]) =>
      [name, { ...use, aliases: [...new Set([...(use?.aliases ?? []), hostname])] }] as const,
  );
  return { ...service, networks: Object.fromEntries(entries) };
}

function asSidecar(
  given: ComposeService,
  services: ComposeServices,
  stack: string,
): ComposeService {
  const owner = ownerIn(given);
  if (owner === undefined) return given;
  if (!Object.hasOwn(services, owner))
    throw new Error(`network_mode refers to undefined service ${owner}`);
  const {
    network_mode: _mode,
    container_name: _name,
    depends_on: { [owner]: _implied, ...dependencies } = {},
    ...service
  } = given;
  return {
    ...service,
    depends_on: dependencies,
    labels: { ...service.labels, [sidecarLabel]: `${stack}_${owner}` },
  };
}
