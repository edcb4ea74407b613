import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ContainerSpec } from '../../domain/model/spec.ts';
import {
  engineResolver,
  engineServersMax,
  isOwnLoopback,
} from '../../domain/orchestration/network/container-dns.ts';
import type { ClusterNames } from '../../domain/orchestration/network/names.ts';
import { isNameserver, usableDns } from '../../domain/spec/dns.ts';
import type { NameSource } from './ports.ts';

/** Prefix of the service's own name servers. Resolvers in containers ignore the line as a comment. */
const ownServersPrefix = '# others: ';

interface Settings {
  readonly nameservers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/**
 * Reads a `resolv.conf` as resolvers do: fields are separated by spaces or tabs, the last `search` or `domain` (which has one
 * field) is valid, and options add up.
 */
function settingsIn(text: string): Settings {
  const lines = text.split('\n').map((line) =>
    line
      .replace(/[#;].*/, '')
      .trim()
      .split(/\s+/),
  );
  const after = (...names: readonly string[]): readonly (readonly string[])[] =>
    lines.flatMap(([name = '', ...rest]) =>
      names.includes(name) && rest.length > 0 ? [name === 'domain' ? rest.slice(0, 1) : rest] : [],
    );
  return {
    nameservers: after('nameserver').flatMap(([address = '']) =>
      isNameserver(address) ? address : [],
    ),
    search: after('search', 'domain').at(-1) ?? [],
    options: after('options').flat(),
  };
}

export const nameserversIn = (text: string): readonly string[] => settingsIn(text).nameservers;
export const optionsIn = (text: string): readonly string[] => settingsIn(text).options;

/**
 * Builds a container's `/etc/resolv.conf` with its network's gateway as the name server. As in Docker, the machine's search domains
 * and options are the defaults, and a name is first resolved without a search domain.
 * @param needsEngine whether the engine's resolver comes first
 */
export function resolvConf(
  gateway: string,
  config: ContainerSpec['DNSConfig'],
  ofMachine: string,
  needsEngine = false,
): string {
  const { Nameservers = [], Search = [], Options = [] } = usableDns(config);
  const inherited = settingsIn(ofMachine);
  // a single dot means none
  const search = (Search.length > 0 ? Search : inherited.search).filter((domain) => domain !== '.');
  const baseOptions = Options.length > 0 ? Options : inherited.options;
  const hasDots = baseOptions.some((option) => option.startsWith('ndots:'));
  const options = hasDots ? baseOptions : ['ndots:0', ...baseOptions];
  return [
    ...(needsEngine ? [`nameserver ${engineResolver}`] : []),
    `nameserver ${gateway}`,
    ...(Nameservers.length > 0 ? [`${ownServersPrefix}${Nameservers.join(' ')}`] : []),
    ...(search.length > 0 ? [`search ${search.join(' ')}`] : []),
    `options ${options.join(' ')}`,
    '',
  ].join('\n');
}

/** Without a name server in its file, a machine queries itself. */
const localhostServers = ['127.0.0.1'];

/**
 * Returns the `NameSource` for containers. External names go to the service's own name servers, or else to this machine's.
 * @param dir folder with each container's `resolv.conf`, by task ID
 * @param random draws the first server for the option `rotate`, from [0, 1)
 * @param ofMachine this machine's own `resolv.conf`
 * @param standaloneDir folder with the files of standalone containers that have their own servers
 */
export const nameSource = (
  names: ClusterNames,
  dir: string,
  random: () => number,
  ofMachine = '/etc/resolv.conf',
  standaloneDir = dir,
): NameSource => ({
  resolve: (client, name) => names.resolve(client, name),
  reverse: (client, address) => names.reverse(client, address),
  // Returns where to forward a container's queries for external names. `leftToEngine` in the result says for which names the container
  // should rely on the engine's resolver instead: `all-names`, or only the `unknown-names` that the forwarded query did not find.
  upstreams: (client) => {
    const taskId = names.taskAt(client) ?? '';
    // The text of the container's `resolv.conf` in `dir`. It is '' for a standalone container whose file is in `standaloneDir`.
    const inRunDir = textOf(join(dir, taskId));
    const ofTask = inRunDir || textOf(join(standaloneDir, taskId));
    const machine = settingsIn(textOf(ofMachine));
    const task = settingsIn(ofTask);
    const { options } = ofTask === '' ? machine : task;
    const timeoutMs = timeoutIn(options);
    if (!names.mayResolveExternal(client)) return { servers: [], timeoutMs };
    const ownServers = ownServersIn(ofTask);
    const machineServers = machine.nameservers.length > 0 ? machine.nameservers : localhostServers;
    const { reachable, sources } = routesTo(names, client, ownServers);
    const servers = ownServers.length > 0 ? reachable : machineServers;
    // The engine's resolver (127.0.0.11) looks up all external names of such a standalone container, if it knows all of its servers.
    // It takes three servers and the gateway is one of them, so only the daemon can query a third server of the container.
    const isLeftToEngine =
      inRunDir === '' && ownServers.length > 0 && ownServers.length < engineServersMax;
    // The engine's resolver runs inside the container's network, so it can try unknown names on servers that this machine cannot reach.
    const mayEngineKnowMore =
      task.nameservers.includes(engineResolver) &&
      (reachable.length < ownServers.length || ownServers.some(isOwnLoopback));
    const first = options.includes('rotate') ? Math.floor(random() * servers.length) : 0;
    return {
      servers: [...servers.slice(first), ...servers.slice(0, first)],
      timeoutMs,
      ...(sources.size > 0 && { sources }),
      ...(mayEngineKnowMore && { leftToEngine: 'unknown-names' }),
      ...(isLeftToEngine && { leftToEngine: 'all-names' }),
    };
  },
});

/**
 * Returns the servers that this machine can reach. On the client's overlay networks, the machine reaches only local containers.
 * `sources` maps each such server to the source address for queries to it, which is the gateway of its network.
 */
function routesTo(
  names: ClusterNames,
  client: string,
  servers: readonly string[],
): { readonly reachable: readonly string[]; readonly sources: ReadonlyMap<string, string> } {
  const reachable: string[] = [];
  const sources = new Map<string, string>();
  for (const server of servers) {
    const gateway = names.gatewayOfNeighbour(client, server);
    if (gateway !== undefined) sources.set(server, gateway);
    // An address that has no name in the cluster is an external server.
    if (gateway !== undefined || names.reverse(client, server) === undefined)
      reachable.push(server);
  }
  return { reachable, sources };
}

/** Default timeout of resolvers, s. Clients with a longer one receive an error after this time. */
const timeoutS = 5;
function timeoutIn(options: readonly string[]): number {
  const configured = options.flatMap((option) => /^timeout:(\d+)$/.exec(option)?.[1] ?? []).at(-1);
  return 1_000 * Math.min(timeoutS, Math.max(1, Number(configured ?? timeoutS)));
}

/** Returns the service's own name servers from a container's file. It skips invalid ones, which an earlier version wrote. */
function ownServersIn(resolvConf: string): readonly string[] {
  const line = resolvConf.split('\n').find((one) => one.startsWith(ownServersPrefix)) ?? '';
  return line.slice(ownServersPrefix.length).split(' ').filter(isNameserver);
}

/** Returns a file's text, or '' if it cannot be read. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
