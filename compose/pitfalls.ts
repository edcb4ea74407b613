/** Fields that are deployed as they are, but have another effect in a swarm. */
import { httpRoutesOf } from '../domain/spec/http-labels.ts';
import type { Note } from './kept-fields.ts';
import type { ComposeService, ComposeServices } from './service.ts';

const dockerSocket = /^(?:\/var)?\/run\/docker\.sock$/;

export function noteDockerSocket({ volumes = [], deploy }: ComposeService, note: Note): void {
  // a global service is meant to look at its own node
  const kind = deploy?.mode?.startsWith('global') ? 'remark' : undefined;
  for (const { type, source = '' } of volumes)
    if (type === 'bind' && dockerSocket.test(source))
      note(
        `volumes ${source}`,
        'the service sees only the containers of its own node, and they lack Compose’s names and labels; to show it the swarm’s services, run it on a manager after "natswarm install --take-socket"',
        kind,
      );
}

/** Inside the stack, a name of a service takes precedence over public DNS. */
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
    // the hostname has become an alias
    aliases: aliases.filter((alias) => alias !== hostname),
  };
  for (const [field, values] of Object.entries(names))
    for (const domain of domains.filter((one) => values.some((v) => v?.toLowerCase() === one)))
      note(
        `${field} ${domain}`,
        'inside the stack, this routed domain resolves to the container instead of the proxy, so requests to its public URL may be refused; choose another name',
      );
}

/** Compose's containers are also known by their generated names, which `docker compose ps` tempts people to copy. */
export function noteContainerNames(
  { environment, command, entrypoint, healthcheck }: ComposeService,
  services: ComposeServices,
  project: string,
  note: Note,
): void {
  const texts = [...Object.values(environment ?? {}), command, entrypoint, healthcheck?.test];
  const words = new Set(
    texts
      .flat()
      .join(' ')
      .match(/[\w.-]+/g),
  );
  for (const [name, { container_name: alias, 'x-original-name': own = name }] of Object.entries(
    services,
  ))
    for (const word of [`${project}-${own}-1`, `${project}_${own}_1`])
      if (words.has(word) && word !== alias)
        note(word, `Compose’s container names do not resolve; use the service’s name, ${own}`);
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
  for (const { source } of secrets.filter(({ mode }) => mode === undefined))
    note(
      `secrets ${source}`,
      'every user of the container can read it, whatever the file’s mode; to restrict it, set uid and mode',
      'remark',
    );
}

/** These hold for every project. */
export const generalRemarks: readonly string[] = [
  'containers are named after their tasks, so names such as PROJECT-SERVICE-1 do not resolve',
  'logs are rotated, unless the service or the engine configures logging',
];
