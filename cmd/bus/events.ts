import { once } from 'node:events';
import { type Command, InvalidArgumentError } from 'commander';
import { Client } from '../../client/client.ts';
import { daemonCommand } from '../../client/host.ts';
import type { EventData } from '../../domain/interface/events/schemas.ts';
import type { ApiNode } from '../../domain/model/docker-api.ts';
import { isEventId } from '../../domain/model/event-id.ts';
import { kinds as objectKinds } from '../../domain/store/kinds/table.ts';
import { suggestionOrChoices } from '../../domain/common/nearest.ts';
import { printableJson, printableLine } from '../../domain/common/printable.ts';
import type { ChangeEvent } from '../../sdk/mod.ts';
import { exitWithClosedPipe } from '../closed-pipe.ts';
import { runAndExit } from '../reporting.ts';
import { timeFlag } from '../time-flag.ts';
import { eventKind, printedEvent } from './event-line.ts';
import { withSwarm } from './send-watch.ts';

interface Flags {
  readonly host?: string;
  readonly context?: string;
  readonly since?: Date;
  readonly after?: number | string;
  readonly kind?: readonly string[];
  readonly follow: boolean;
  readonly json?: boolean;
}

/** Adds `natswarm events`. Given a DIR from `natswarm client create`, the command uses the bus instead of the daemon's API. */
export function addEventsCommand(program: Command): void {
  daemonCommand(
    program,
    'events [DIR]',
    'stream swarm events from a manager, or with the client credentials in DIR',
  )
    .option(
      '--since <TIME>',
      'show events since a relative time (2h, 3d) or timestamp (2026-12-24T18:00)',
      timeFlag,
    )
    .option(
      '--after <ID>',
      'resume after the event with this ID (see --json), or after a log index',
      parsePosition,
    )
    .option(
      '--kind <KIND,…>',
      'filter by event kind, comma-separated: task, service, node, …',
      parseKinds,
    )
    .option('--no-follow', 'exit after the last event instead of waiting for new ones')
    .option('--json', 'print one JSON object per line')
    .action((dir: string | undefined, flags: Flags) => runAndExit(() => showEvents(dir, flags)));
}

/** Kinds of objects that have events. */
const eventKinds = objectKinds.filter((kind) => kind !== 'actor' && kind !== 'request');

function parseKinds(text: string): readonly string[] {
  const words = text.split(/[\s,]+/).filter(Boolean);
  return words.map((word) => {
    const given = word.toLowerCase();
    // the plural is accepted, too, as in `docker service ls`
    const found = eventKinds.find((kind) => given === kind || given === `${kind}s`);
    if (found !== undefined) return found;
    throw new InvalidArgumentError(
      `unknown kind "${word}"${suggestionOrChoices(word, eventKinds)}`,
    );
  });
}

function parsePosition(text: string): number | string {
  if (isEventId(text)) return text;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError(
    `expected an event ID, such as 1.42.0, or a log index, got "${text}".`,
  );
}

async function showEvents(dir: string | undefined, flags: Flags): Promise<undefined> {
  const { follow: isFollowing, host, context } = flags;
  const options = { ...startOf(flags), isFollowing };
  if (isFollowing) exitWithClosedPipe();
  if (dir === undefined) {
    const { daemonEvents } = await import('./daemon-events.ts');
    const client = await Client.at(host);
    const nodes = await client.get<readonly ApiNode[]>('/nodes');
    const warn = (text: string): boolean => process.stderr.write(`natswarm: ${text}\n`);
    return print(daemonEvents(client, options, warn), nodes, flags);
  }
  if (host !== undefined || context !== undefined)
    throw new Error('DIR names its own managers: use either DIR, or --host or --context');
  await withSwarm(dir, async (swarm) => {
    // a client without the permission to read nodes sees their IDs
    const { items } = await swarm.list('node').catch(() => ({ items: [] }));
    await print(swarm.events(options), items, flags);
  });
  if (isFollowing) throw new Error('the connection was closed');
  return undefined;
}

/** Returns where the stream starts. `--since` takes precedence over `--after`. */
function startOf({ since, after }: Flags): Pick<Flags, 'since' | 'after'> {
  if (since !== undefined) return { since };
  return after === undefined ? {} : { after };
}

async function print(
  events: AsyncIterable<ChangeEvent>,
  nodes: readonly { readonly ID: string; readonly Description?: { readonly Hostname?: string } }[],
  { kind: wanted, json: isJson = false }: Flags,
): Promise<undefined> {
  const hostnames = new Map(nodes.map(({ ID, Description }) => [ID, Description?.Hostname ?? '']));
  for await (const event of events) {
    const kind = eventKind(event.type);
    const { id = '', hostname }: EventData = event.data;
    // a node that joins has no hostname yet
    if (kind === 'node' && hostname) hostnames.set(id, hostname);
    // A `gap` event reports that earlier events are no longer stored, so it is shown despite `--kind`.
    if (wanted !== undefined && kind !== 'gap' && !wanted.includes(kind)) continue;
    const line = isJson
      ? printableJson(JSON.stringify(event))
      : printableLine(printedEvent(event, hostnames));
    if (!process.stdout.write(`${line}\n`)) await once(process.stdout, 'drain');
  }
}
