import type { Command } from 'commander';
import { pause, systemClock } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';
import { askDaemon, askDaemonJson, askJson, findHost } from '../../client/ask-daemon.ts';
import { columns } from '../columns.ts';
import { hostFlag } from '../../client/host.ts';
import { isConfirmed } from '../confirm.ts';
import { reporting } from '../reporting.ts';
import { userMessage } from '../../client/user-message.ts';

interface ImagesOfNode {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly Images: readonly { readonly Name: string; readonly ID: string; readonly Size: number }[];
  readonly More: number;
  readonly Error?: string;
}
interface Push {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly State: 'here' | 'fetching' | 'failed';
  readonly Percent: number;
  readonly From: readonly string[];
  readonly Pin?: { readonly key: string };
  readonly Temporary?: boolean;
  readonly Error?: string;
}

const askEveryMs = 1_000;
/** How long a push waits for a node or the daemon that restarts, ms. */
const outageMs = 60_000;

export function addImageCommands(program: Command): void {
  const image = program
    .command('image')
    .description('manage images across nodes (manager only)')
    .showHelpAfterError('(see `natswarm image --help`)');
  image
    .command('ls [NAME]')
    .description('list images and the nodes that have them')
    .option(...hostFlag)
    .option('--json', 'print the API response as JSON')
    .action((name: string | undefined, options: { host?: string; json?: boolean }) =>
      reporting(() => list(name, options)),
    );
  image
    .command('push <IMAGE>')
    .description('distribute a locally built or loaded image to other nodes')
    .option(...hostFlag)
    .option('--to <NODE...>', 'target nodes, by ID or hostname (default: all)')
    .action((name: string, options: { host?: string; to?: string[] }) =>
      reporting(() => pushToNodes(name, options)),
    );
  image
    .command('prune')
    .description('remove unused images that natswarm pulled, built or received from other nodes')
    .option(...hostFlag)
    .option('--node <NODE...>', 'nodes to prune, by ID or hostname (default: all)')
    .option('-f, --force', 'do not prompt for confirmation')
    .action((options: PruneOptions) => reporting(() => prune(options)));
}

interface PruneOptions {
  readonly host?: string;
  readonly node?: readonly string[];
  readonly force?: boolean;
}

async function prune({ host, node: Nodes = [], force }: PruneOptions): Promise<string> {
  const ask = (DryRun: boolean) =>
    askDaemonJson<readonly ImagesOfNode[]>(host, '/natswarm/images/prune', 'POST', {
      Nodes,
      DryRun,
    });
  if (force !== true) {
    const found = await ask(true);
    process.stderr.write(`${renderImages(found)}\n`);
    if (found.every(({ Images }) => Images.length === 0)) return 'Nothing to remove.';
    if (
      !(await isConfirmed(
        `This will remove these images, ${sizeOf(found)}.`,
        'remove these images',
      ))
    )
      return 'Nothing was removed.';
  }
  const removed = await ask(false);
  const isEmpty = removed.every(({ Images, Error }) => Images.length === 0 && Error === undefined);
  return `${isEmpty ? '' : `${renderImages(removed)}\n\n`}Total reclaimed space: ${sizeOf(removed)}`;
}

const sizeOf = (nodes: readonly ImagesOfNode[]): string =>
  megabytes(nodes.flatMap(({ Images }) => Images).reduce((sum, { Size }) => sum + Size, 0));

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

async function list(
  name: string | undefined,
  { host, json }: { readonly host?: string; readonly json?: boolean },
): Promise<string> {
  const answer = String(await askDaemon(host, '/natswarm/images', 'GET')).trim();
  return json === true ? answer : renderImages(JSON.parse(answer) as ImagesOfNode[], name);
}

/** A row for each image, with the nodes that have it. */
export function renderImages(nodes: readonly ImagesOfNode[], only?: string): string {
  const rows = new Map<string, { cells: readonly string[]; nodes: string[] }>();
  for (const { NodeID, Hostname, Images } of nodes)
    for (const { Name, ID, Size } of Images) {
      if (only !== undefined && Name !== only && !Name.startsWith(`${only}:`)) continue;
      const cells = [Name, ID.replace('sha256:', '').slice(0, 12), megabytes(Size)];
      const row = rows.get(`${Name} ${ID}`) ?? { cells, nodes: [] };
      row.nodes.push(Hostname === '' ? NodeID : Hostname);
      rows.set(`${Name} ${ID}`, row);
    }
  const sorted = [...rows].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);
  const lines = sorted.map((row) => [...row.cells, row.nodes.toSorted().join(', ')]);
  const unknown = nodes.flatMap(({ Hostname, Error }) =>
    Error === undefined ? [] : [`${Hostname}: ${Error}`],
  );
  const more = nodes.flatMap(({ Hostname, More }) =>
    More === 0 ? [] : [`${Hostname}: and ${More} more`],
  );
  return [...columns([['IMAGE', 'ID', 'SIZE', 'NODES'], ...lines]), ...more, ...unknown].join('\n');
}

export async function pushToNodes(
  Image: string,
  { host, to: Nodes = [] }: { readonly host?: string; readonly to?: readonly string[] },
): Promise<string> {
  const { signal } = new AbortController();
  const told = new Map<string, string>();
  const ended = new Map<string, Push>();
  const tell = (about: string, line: string): void => {
    if (told.get(about) !== line) process.stderr.write(`${line}\n`);
    told.set(about, line);
  };
  const daemon = await findHost(host);
  const pins = new Map<string, object>();
  let left = Nodes;
  for (let healthyAt = systemClock.now(); ; await pause(systemClock, askEveryMs, signal)) {
    const mayRetry = systemClock.now() - healthyAt < outageMs;
    const body = { Image, Nodes: left, Pins: [...pins.values()] };
    let states: readonly Push[];
    try {
      states = await askJson(daemon, { method: 'POST', path: '/natswarm/images/push', body });
    } catch (error) {
      const isOutage = pins.size > 0 && (!(error instanceof HttpError) || error.status >= 500);
      if (!isOutage || !mayRetry) throw error;
      tell('', `waiting: ${userMessage(error)}`);
      continue;
    }
    if (!states.some(({ Temporary }) => Temporary)) healthyAt = systemClock.now();
    for (const state of states) {
      tell(state.NodeID, pushLine(state));
      if (state.Pin !== undefined) pins.set(state.Pin.key, state.Pin);
      if (state.State !== 'fetching' && !(state.Temporary && mayRetry))
        ended.set(state.NodeID, state);
    }
    left = states.map(({ NodeID }) => NodeID).filter((id) => !ended.has(id));
    if (left.length === 0) break;
  }
  const failed = [...ended.values()].filter(({ State }) => State === 'failed');
  if (failed.length > 0)
    throw new Error(`${failed.length} of ${ended.size} nodes did not receive ${Image}`);
  return `${Image} is on ${ended.size === 1 ? '1 node' : `${ended.size} nodes`}.`;
}

export const pushLine = ({ NodeID, Hostname, State, Percent, From, Error }: Push): string => {
  const node = Hostname === '' ? NodeID : Hostname;
  if (State === 'here') return `${node}: has it`;
  if (State === 'failed') return `${node}: ${Error ?? 'failed'}`;
  return `${node}: ${Percent} %${From.length === 0 ? '' : ` from ${From.join(', ')}`}`;
};
