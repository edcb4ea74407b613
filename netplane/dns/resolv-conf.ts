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
import type { NameSource, Upstreams } from './ports.ts';

/*
 * Writes a container's `resolv.conf`, and reads it back to decide where the container's queries for external names go.
 * Three kinds of name server are involved:
 * - The daemon, at the network's gateway. It answers for the cluster's names, and forwards all other queries.
 * - The container's "own servers", from its `--dns` option. The file lists them in a comment, for the daemon to forward to.
 * - The engine's resolver (127.0.0.11). It runs inside the container's network, so it reaches servers that the daemon cannot.
 */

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
  const nameservers: string[] = [];
  const options: string[] = [];
  let search: readonly string[] = [];
  for (const [keyword, ...values] of lines) {
    const [firstValue] = values;
    if (firstValue === undefined) continue;
    if (keyword === 'nameserver' && isNameserver(firstValue)) nameservers.push(firstValue);
    else if (keyword === 'search') search = values;
    else if (keyword === 'domain') search = [firstValue];
    else if (keyword === 'options') for (const option of values) options.push(option);
  }
  return { nameservers, search, options };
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
  upstreams: (client) => {
    const taskId = names.taskAt(client) ?? '';
    const regularFile = textOf(join(dir, taskId));
    const containerFile = regularFile || textOf(join(standaloneDir, taskId));
    const files = {
      container: containerFile,
      machine: textOf(ofMachine),
      isStandalone: regularFile === '',
    };
    return upstreamsOf(names, client, files, random);
  },
});

/** The texts of the two `resolv.conf` files that apply to a query. A missing file is ''. */
interface ResolvTexts {
  readonly container: string;
  readonly machine: string;
  /** Whether the container's file was looked up in the folder for standalone containers. */
  readonly isStandalone: boolean;
}

/** Returns where to forward a container's queries for external names, and which of them to leave to the engine's resolver. */
function upstreamsOf(
  names: ClusterNames,
  client: string,
  files: ResolvTexts,
  random: () => number,
): Upstreams {
  const machine = settingsIn(files.machine);
  const container = settingsIn(files.container);
  const { options } = files.container === '' ? machine : container;
  const timeoutMs = timeoutIn(options);
  if (!names.mayResolveExternal(client)) return { servers: [], timeoutMs };

  const ownServers = ownServersIn(files.container);
  const hasOwnServers = ownServers.length > 0;
  const machineServers = machine.nameservers.length > 0 ? machine.nameservers : localhostServers;
  const { reachable, sources } = routesTo(names, client, ownServers);
  const servers = hasOwnServers ? reachable : machineServers;
  const first = options.includes('rotate') ? Math.floor(random() * servers.length) : 0;
  const upstreams = {
    servers: [...servers.slice(first), ...servers.slice(0, first)],
    timeoutMs,
    ...(sources.size > 0 && { sources }),
  };

  // The engine's resolver takes three servers, and the gateway is one of them. So only the daemon can query a container's third server.
  const engineKnowsAllServers = ownServers.length < engineServersMax;
  if (files.isStandalone && hasOwnServers && engineKnowsAllServers)
    return { ...upstreams, leftToEngine: 'all-names' };
  const mayEngineKnowMore =
    container.nameservers.includes(engineResolver) &&
    (reachable.length < ownServers.length || ownServers.some(isOwnLoopback));
  return mayEngineKnowMore ? { ...upstreams, leftToEngine: 'unknown-names' } : upstreams;
}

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
