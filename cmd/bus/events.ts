import { type Command, InvalidArgumentError } from 'commander';
import { isEventId } from '../../domain/model/event-id.ts';
import { kinds as objectKinds } from '../../domain/kinds/table.ts';
import { meant } from '../../domain/nearest.ts';
import type { ChangeEvent, Swarm } from '../../sdk/mod.ts';
import { reporting } from '../reporting.ts';
import { timeFlag } from '../time-flag.ts';
import { eventKind, printedEvent } from './event-line.ts';
import { withSwarm } from './send-watch.ts';

interface Flags {
  readonly since?: Date;
  readonly after?: number | string;
  readonly kind?: readonly string[];
  readonly follow: boolean;
  readonly json?: boolean;
}

/** `natswarm events`. DIR is what `natswarm client create` made. */
export function addEventsCommand(program: Command): void {
  program
    .command('events <DIR>')
    .description('stream swarm events, using the client credentials in DIR')
    .option(
      '--since <TIME>',
      'show events since a relative time (2h, 3d) or timestamp (2026-12-24T18:00)',
      timeFlag,
    )
    .option(
      '--after <ID>',
      'resume after the event with this ID (see --json), or after a log index',
      position,
    )
    .option(
      '--kind <KIND,…>',
      'filter by event kind, comma-separated: task, service, node, …',
      kinds,
    )
    .option('--no-follow', 'exit after the last event instead of waiting for new ones')
    .option('--json', 'print one JSON object per line')
    .action((dir: string, flags: Flags) => reporting(() => showEvents(dir, flags)));
}

/** Kinds of objects that have events. */
const kindsThereAre = objectKinds.filter((kind) => kind !== 'actor' && kind !== 'request');

function kinds(text: string): readonly string[] {
  const words = text.split(/[\s,]+/).filter(Boolean);
  return words.map((word) => {
    const given = word.toLowerCase();
    // the plural is accepted, too, as in `docker service ls`
    const found = kindsThereAre.find((kind) => given === kind || given === `${kind}s`);
    if (found !== undefined) return found;
    throw new InvalidArgumentError(`unknown kind "${word}"${meant(word, kindsThereAre)}`);
  });
}

function position(text: string): number | string {
  if (isEventId(text)) return text;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError(
    `expected an event ID, such as 1.42.0, or a log index, got "${text}".`,
  );
}

async function showEvents(
  dir: string,
  { since, after, kind, follow: isFollowing, json: isJson = false }: Flags,
): Promise<undefined> {
  const begin = since !== undefined ? { since } : after !== undefined ? { after } : {};
  const isWanted = ({ type }: ChangeEvent): boolean =>
    kind === undefined || type === 'natswarm.gap' || kind.includes(eventKind(type));
  await withSwarm(dir, async (swarm) => {
    const hostnames = await hostnamesIn(swarm);
    for await (const event of swarm.events({ ...begin, isFollowing })) {
      if (eventKind(event.type) === 'node') keepHostname(hostnames, event);
      if (isWanted(event))
        process.stdout.write(
          `${isJson ? JSON.stringify(event) : printedEvent(event, hostnames)}\n`,
        );
    }
  });
  if (isFollowing) throw new Error('the connection was closed');
  return undefined;
}

/** Empty for a client without the right to read nodes: it sees their IDs. */
async function hostnamesIn(swarm: Swarm): Promise<Map<string, string>> {
  const nodes = await swarm.list('node').catch(() => ({ items: [] }));
  return new Map(nodes.items.map(({ ID, Description }) => [ID, Description.Hostname ?? '']));
}

function keepHostname(hostnames: Map<string, string>, { data }: ChangeEvent): void {
  const { id, hostname } = data as { readonly id: string; readonly hostname: string };
  hostnames.set(id, hostname);
}
