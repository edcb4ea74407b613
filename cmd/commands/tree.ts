import type { Command } from 'commander';
import type { TreeOfNode } from '../../api/routes/tree.ts';
import { getJsonOfAnyVersion } from '../../client/client.ts';
import { columns } from '../../lib/columns.ts';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';

interface TreeOptions {
  readonly host?: string;
  readonly cluster?: boolean;
  readonly node?: string;
  readonly json?: boolean;
}

export type ActorRow = TreeOfNode['Actors'][number];

export function addTreeCommand(program: Command): void {
  daemonCommand(program, 'tree', 'show the actor supervision tree with states, restarts and errors')
    .option('--cluster', 'include all nodes and bus clients (manager only)')
    .option('--node <NODE>', 'show another node, by ID or hostname (manager only)')
    .option('--json', 'print the API response as JSON')
    .addHelpText(
      'after',
      `
Actors are natswarm’s internal components, which fail and restart independently.
FOR is the time in the current state, RESTARTS counts restarts since the daemon
started, and MAILBOX is the number of queued messages. Other nodes report up to
1,000 actors, failed ones first, and must respond within 3 s.`,
    )
    .action((options: TreeOptions) => runAndExit(() => tree(options)));
}

async function tree({ host, cluster, node, json }: TreeOptions): Promise<string> {
  const which = node === undefined ? '' : `/${encodeURIComponent(node)}`;
  const all = cluster === true && node === undefined ? '?cluster=1' : '';
  const nodes = await getJsonOfAnyVersion<readonly TreeOfNode[]>(
    host,
    `/natswarm/tree${which}${all}`,
  );
  return json === true ? JSON.stringify(nodes) : nodes.map(renderTree).join('\n\n');
}

/** Renders one node's actors as a table, with their addresses indented as a tree. */
export function renderTree({ NodeID, Hostname, Client, Actors, More, Error }: TreeOfNode): string {
  const names = [NodeID, Hostname].filter((name) => name !== '').join(' ');
  const ofNode = names === '' ? 'this node is not part of a swarm' : `node ${names}`;
  const title = Client === undefined ? ofNode : `program ${Client}`;
  if (Error !== undefined) return `${title}\n  ${Error}`;
  const head = ['ADDRESS', 'STATE', 'FOR', 'RESTARTS', 'MAILBOX', 'LAST ERROR'];
  const lines = columns([head, ...rowsOf(Actors)]);
  if (More > 0) lines.push(`… and ${More} more`);
  return [title, ...lines].join('\n');
}

/** Returns a row for each actor, below its parent. An address segment that has no actor gets a row with only its name. */
function rowsOf(actors: readonly ActorRow[]): readonly (readonly string[])[] {
  const rows: (readonly string[])[] = [];
  const shownAddresses = new Set<string>();
  for (const actor of actors) {
    const names = actor.Address.split('/');
    const indentedName = (depth: number): string => `${'  '.repeat(depth)}${names[depth]}`;
    for (let depth = 0; depth < names.length - 1; depth++) {
      const place = names.slice(0, depth + 1).join('/');
      if (!shownAddresses.has(place)) rows.push([indentedName(depth)]);
      shownAddresses.add(place);
    }
    shownAddresses.add(actor.Address);
    rows.push([indentedName(names.length - 1), ...cellsOf(actor)]);
  }
  return rows;
}

const cellsOf = (actor: ActorRow): readonly string[] => [
  actor.Phase === undefined ? actor.State : `${actor.Phase} (${actor.State})`,
  timeText(actor.ForMs),
  String(actor.Restarts),
  String(actor.Mailbox ?? '-'),
  actor.LastError,
];

function timeText(ms: number): string {
  const s = Math.floor(ms / 1_000);
  if (s < 60) return `${s}s`;
  if (s < 3_600) return `${Math.floor(s / 60)}m${s % 60}s`;
  return s < 86_400
    ? `${Math.floor(s / 3_600)}h${Math.floor((s % 3_600) / 60)}m`
    : `${Math.floor(s / 86_400)}d`;
}
