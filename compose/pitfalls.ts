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
