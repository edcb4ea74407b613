// Notes about Compose fields that are deployed unchanged, but behave differently in a swarm.
// `note(field, text, kind)` records a warning for the user. With the kind `remark`, it is only information and needs no action.
import { isDockerSocket } from '../../domain/spec/docker-socket.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import type { Note } from '../translate/supported-fields.ts';
import type { ComposeService, ComposeServices } from '../translate/service.ts';

/** Notes a bind mount of Docker's socket, through which a service sees only the containers of its own node. */
export function noteDockerSocket({ volumes = [], deploy }: ComposeService, note: Note): void {
  // A global service is meant to see only its own node, so it gets just a remark.
  const kind = deploy?.mode?.startsWith('global') ? 'remark' : undefined;
  for (const { type, source = '' } of volumes)
    if (type === 'bind' && isDockerSocket(source))
      note(
        `volumes ${source}`,
        'the service sees only the containers of its own node, and they lack Compose’s names and labels; to show it the swarm’s services, run it on a manager after "natswarm install --take-socket"',
        kind,
      );
}

/** Notes a service's names that equal a routed domain. Inside the stack, they take precedence over public DNS. */
export function noteRoutedNames(
  {
    hostname,
    container_name,
    links = [],
    networks = {},
    'x-original-name': original,
  }: ComposeService,
  services: ComposeServices,
  note: Note,
): void {
  const domains = Object.values(services)
    .flatMap(({ deploy }) => httpRoutesOf(deploy?.labels) ?? [])
    .flatMap(({ hosts }) => hosts);
  const aliases = Object.values(networks).flatMap((use) => use?.aliases ?? []);
  const names = {
    name: [original],
    hostname: [hostname],
    container_name: [container_name],
    links: links.map((link) => link.split(':')[1]),
    // The translation has added the hostname to the aliases. It is left out here, so that it is noted only once.
    aliases: aliases.filter((alias) => alias !== hostname),
  };
  for (const [field, values] of Object.entries(names))
    for (const domain of domains.filter((one) => values.some((v) => v?.toLowerCase() === one)))
      note(
        `${field} ${domain}`,
        'inside the stack, this routed domain resolves to the container instead of the proxy, so requests to its public URL may be refused; choose another name',
      );
}

/** Returns the names that a service can resolve according to the Compose file. */
function namesKnownTo(
  service: ComposeService,
  services: ComposeServices,
): readonly (string | undefined)[] {
  const networksOf = ({ networks = { default: null } }: ComposeService) => networks;
  const peerNames = Object.entries(services).flatMap(([name, peer]) =>
    Object.entries(networksOf(peer))
      .filter(([network]) => network in networksOf(service))
      .flatMap(([, use]) => [
        name,
        peer['x-original-name'],
        peer.container_name,
        peer.hostname,
        ...(use?.aliases ?? []),
      ]),
  );
  return [
    ...peerNames,
    ...(service.links ?? []).map((link) => link.split(':')[1]),
    ...(service.extra_hosts ?? []).map((line) => line.split(/[=:]/)[0]),
  ];
}

/** Notes uses of Compose's container names, PROJECT-SERVICE-NUMBER, which do not resolve. PROJECT may differ from the stack's name. */
export function noteContainerNames(
  service: ComposeService,
  services: ComposeServices,
  note: Note,
): void {
  const resolvableNames = namesKnownTo(service, services);
  for (const word of possibleHostNames(service)) {
    // Splits `shop-db-1`, or `shop-db-1.shop_default`, into the container name, its part `shop-db`, and the replica number.
    const [, containerName, projectAndService = '', replica] =
      /^((.+)[-_](\d+))(?:\.[\w-]+_default)?$/.exec(word.toLowerCase()) ?? [];
    if (containerName === undefined) continue;
    if (resolvableNames.some((one) => one?.toLowerCase() === containerName)) continue;
    for (const composeName of servicesWithContainer(projectAndService, Number(replica), services))
      note(
        word,
        `if this means a container of ${composeName}, use the name ${composeName}; Compose’s container names do not resolve`,
      );
  }
}

/** Returns the words in a service's environment and commands that could be host names. */
function possibleHostNames(service: ComposeService): ReadonlySet<string> {
  const { environment, command, entrypoint, healthcheck } = service;
  const texts = [...Object.values(environment ?? {}), command, entrypoint, healthcheck?.test];
  const text = texts.flat().join(' ');
  // A word after a single slash is part of a path, and is skipped.
  return new Set(text.match(/(?<![\w.-]|[^/]\/)[\w.-]+/g));
}

/** Returns the Compose names of the services that could have this container under Compose, such as `db` for `shop-db` and replica 1. */
function servicesWithContainer(
  projectAndService: string,
  replica: number,
  services: ComposeServices,
): readonly string[] {
  return Object.entries(services).flatMap(([key, service]) => {
    const { scale, deploy, 'x-original-name': composeName = key } = service;
    const matchesName = ['-', '_'].some((separator) =>
      projectAndService.endsWith(separator + composeName.toLowerCase()),
    );
    const hasReplica = replica <= (deploy?.replicas ?? scale ?? 1);
    return matchesName && hasReplica ? composeName : [];
  });
}

export function noteReservation({ mem_reservation, deploy }: ComposeService, note: Note): void {
  if (mem_reservation ?? deploy?.resources?.reservations?.memory)
    note(
      'memory reservation',
      'only decides where tasks are placed; the container gets no soft limit',
      'remark',
    );
}

export function noteSecretModes({ secrets = [] }: ComposeService, note: Note): void {
  if (secrets.some(({ mode }) => mode === undefined))
    note(
      'secrets',
      'mounted with the mode 0444, so every user in the container can read them; to restrict one, set its uid and mode',
      'remark',
    );
}

/** Returns remarks about differences that follow from a field's absence. They apply to nearly every service, so no service is named. */
export function generalRemarks(services: ComposeServices): readonly string[] {
  const all = Object.values(services);
  const remarks = {
    container_name:
      'containers are named after their tasks, and Compose’s generated names do not resolve',
    logging:
      'logs are rotated, unless the engine configures logging; the swarm labels natswarm.logs.size and natswarm.logs.files set the limit',
  };
  return Object.entries(remarks).flatMap(([field, text]) =>
    all.some((service) => !(field in service)) ? text : [],
  );
}
