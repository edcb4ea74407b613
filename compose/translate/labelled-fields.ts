import { isIPv4, isIPv6 } from 'node:net';
import type { ApiService } from '../../domain/model/docker-api.ts';
import {
  canEnd,
  groupsLabel,
  noNewPrivilegesLabel,
  restartLabel,
  sidecarLabel,
} from '../../domain/spec/labels/compose.ts';
import { httpLabels, httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { withEngineLabels } from './engine-fields.ts';
import { mapped } from './supported-fields.ts';
import type { ComposePort } from './ports.ts';
import { type ComposeService, type ComposeServices, isComposeJob } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, ownerIn, withDeployLabels } from './stateful.ts';

export interface LabelTarget {
  readonly stack: string;
  /** The stack's present services. */
  readonly services: readonly ApiService[];
}

/** Replaces the fields that stack files lack by natswarm's labels for them. */
export function withFieldsLabelled(project: ComposeProject, target: LabelTarget): ComposeProject {
  const services = withSidecarPortsMoved(project.services ?? {});
  const labelled = mapped(services, (given, name) => {
    let service = withRoutes(given);
    service = withExposed(service);
    service = withPrivileges(service);
    service = withEngineLabels(service);
    service = withPortBindings(service);
    service = withHostAlias(service, services);
    service = asSidecar(service, services, target.stack);
    const staysStoppedWhenDone =
      !isComposeJob(name, services) && runsOnce(given, deployedAs(target, name));
    // With `unless-done`, a task that exits with code 0 counts as complete and is not restarted.
    return staysStoppedWhenDone
      ? withDeployLabels(service, { [restartLabel]: 'unless-done' })
      : service;
  });
  return { ...project, services: labelled };
}

/**
 * Reports whether a service without a restart policy stays stopped after exit code 0, as in Compose, instead of restarting, as in Swarm.
 * A deployed service keeps its behaviour. A new service stays stopped, unless it sets a replica count or is global.
 */
function runsOnce(
  { restart, scale, deploy = {} }: ComposeService,
  deployed: ApiService | undefined,
): boolean {
  if ((restart ?? deploy.restart_policy) !== undefined) return false;
  // `canEnd` reports whether the deployed service already leaves a task stopped after exit code 0.
  if (deployed !== undefined) return canEnd(deployed.Spec);
  return (deploy.replicas ?? scale) === undefined && deploy.mode !== 'global';
}

/**
 * Moves each sidecar's ports to its owner, because a sidecar listens in its owner's network namespace.
 * A sidecar is a service with `network_mode: service:OWNER`.
 */
function withSidecarPortsMoved(services: ComposeServices): ComposeServices {
  const portsIn = (name: string): readonly ComposePort[] => [
    ...(services[name]?.ports ?? []),
    ...Object.entries(services).flatMap(([other, one]) =>
      ownerIn(one) === name ? portsIn(other) : [],
    ),
  ];
  return mapped(services, (given, name) => {
    const { ports: _, ...service } = given;
    const portsWithSidecars = ownerIn(service) === undefined ? portsIn(name) : [];
    return portsWithSidecars.length === 0 ? service : { ...service, ports: portsWithSidecars };
  });
}

/** Moves `natswarm.http.*` container labels to the service's labels, because Compose users are used to routes in container labels. */
function withRoutes(service: ComposeService): ComposeService {
  const labels = Object.entries(service.labels ?? {});
  const routes = labels.filter(([name]) => name.startsWith('natswarm.http.'));
  if (routes.length === 0) return service;
  const others = Object.fromEntries(labels.filter((one) => !routes.includes(one)));
  return withDeployLabels({ ...service, labels: others }, Object.fromEntries(routes));
}

/**
 * Copies the TCP ports of `expose` into a label if an HTTP route has no port, so that the proxy can default to the only exposed one.
 * A range such as `8000-8010` is listed as its first and last port. Those count as two ports, so neither becomes the default.
 */
function withExposed(service: ComposeService): ComposeService {
  const { expose = [], deploy } = service;
  const hasRouteWithoutPort = httpRoutesOf(deploy?.labels)?.some(({ port }) => port === undefined);
  const ports = expose.flatMap(
    (one) => /^[\d-]+(?=(\/tcp)?$)/.exec(String(one))?.[0].split('-') ?? [],
  );
  if (!hasRouteWithoutPort || ports.length === 0) return service;
  return withDeployLabels(service, { [httpLabels.expose]: ports.join() });
}

/** Moves `group_add` and the security option `no-new-privileges` into container labels, because a stack file cannot apply them. */
function withPrivileges({
  group_add: groups = [],
  security_opt: options = [],
  ...service
}: ComposeService): ComposeService {
  const others = options.filter((option) => !/^no-new-privileges([:=](true|false))?$/.test(option));
  const hasNoNewPrivileges = options.some((option) =>
    /^no-new-privileges([:=]true)?$/.test(option),
  );
  return {
    ...service,
    ...(others.length > 0 && { security_opt: others }),
    labels: {
      ...service.labels,
      ...(groups.length > 0 && { [groupsLabel]: groups.join() }),
      ...(hasNoNewPrivileges && { [noNewPrivilegesLabel]: 'true' }),
    },
  };
}

/**
 * If a service's ports have different `host_ip` addresses, moves those addresses into the label `natswarm.publish.bind-ports`.
 * If all ports have the same address, nothing changes here: a later step puts that address into `natswarm.publish.bind`.
 */
function withPortBindings(service: ComposeService): ComposeService {
  const { ports = [] } = service;
  if (new Set(ports.map(({ host_ip: ip }) => ip)).size < 2) return service;
  const bindings: string[] = [];
  const unbound = ports.map((port) => {
    if (!isBindableByLabel(port, ports)) return port;
    const { host_ip: ip, ...withoutAddress } = port;
    const { published, protocol = 'tcp' } = port;
    bindings.push(`${published}/${protocol}=${ip}`);
    return withoutAddress;
  });
  return withDeployLabels(
    { ...service, ports: unbound },
    { 'natswarm.publish.bind-ports': bindings.join() || undefined },
  );
}

/** Reports whether the label can express a port's address: it binds a routing mesh port with one fixed number to one IPv4 address. */
function isBindableByLabel(port: ComposePort, ports: readonly ComposePort[]): boolean {
  const { host_ip: ip = '', published = '', protocol, mode } = port;
  const hasSpecificIpv4 = isIPv4(ip) && ip !== '0.0.0.0';
  const hasFixedNumber = /^[1-9]\d*$/.test(published);
  const ipv4Entries = ports.filter(
    (one) => one.published === published && one.protocol === protocol && !isIPv6(one.host_ip ?? ''),
  );
  return mode !== 'host' && hasSpecificIpv4 && hasFixedNumber && ipv4Entries.length === 1;
}

/** Adds `hostname` as a network alias, so that other services resolve it as under Compose. Skips templates and service names. */
function withHostAlias(service: ComposeService, services: ComposeServices): ComposeService {
  const { hostname = '', networks } = service;
  const isServiceName = Object.entries(services).some(
    ([name, one]) => (one['x-original-name'] ?? name) === hostname,
  );
  if (networks === undefined || !/^[\w.-]+$/.test(hostname) || isServiceName) return service;
  const aliased = mapped(networks, (use) => ({
    ...use,
    aliases: [...new Set([...(use?.aliases ?? []), hostname])],
  }));
  return { ...service, networks: aliased };
}

/** Replaces `network_mode: service:OWNER` by the sidecar label, and drops `container_name` and the implied dependency on the owner. */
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
