/** The search: services, nodes, networks, tasks, secrets, configs, and times. */

import type { FileRow, PageService } from '../model/protocol.ts';
import type { View } from './address.ts';
import type { State } from '../model/state.ts';
import { shortName } from '../model/tally.ts';
import { DAY, tagOf } from '../model/words.ts';

export interface Found {
  readonly kind: 'service' | 'task' | 'node' | 'network' | 'secret' | 'config' | 'time';
  readonly label: string;
  readonly more: string;
  readonly view?: View;
  readonly at?: number;
}

const FOUND_MAX = 9;

/** `3:04` is the most recent such time; `yesterday 3:04` and `2026-03-12 3:04` are possible, too. */
export function momentIn(words: string, now: number): number | undefined {
  const match = /^(?:(yesterday|\d{4}-\d\d-\d\d)[ T]+)?(\d{1,2}):(\d\d)$/.exec(words.trim());
  if (!match) return undefined;
  const [, day, hours, minutes] = match;
  if (Number(hours) > 23 || Number(minutes) > 59) return undefined;
  const time = day?.startsWith('2') ? new Date(`${day}T00:00`) : new Date(now);
  time.setHours(Number(hours), Number(minutes), 0, 0);
  if (day === 'yesterday') time.setDate(time.getDate() - 1);
  else if (day === undefined && time.getTime() > now) time.setDate(time.getDate() - 1);
  const at = time.getTime();
  return at < now && at > now - 400 * DAY ? at : undefined;
}

export function find(
  words: string,
  state: State,
  files: readonly FileRow[],
  now: number,
): readonly Found[] {
  const at = momentIn(words, now);
  if (at !== undefined)
    return [{ kind: 'time', label: words.trim(), more: 'view the swarm at that time', at }];
  const wanted = words.trim().toLowerCase();
  const rated = candidates(state, files, wanted)
    .map((found) => ({ found, rank: rankOf(found, wanted) }))
    .filter(({ rank }) => rank < Infinity);
  // stable: equal ranks keep the order of the candidates
  return rated
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, FOUND_MAX)
    .map(({ found }) => found);
}

/** Exact names first, then prefixes, then other parts of names, then the remaining text. */
function rankOf({ kind, label, more }: Found, wanted: string): number {
  // only present for an exact name
  if (kind === 'task') return 0;
  const name = label.toLowerCase();
  if (name === wanted) return 0;
  if (name.startsWith(wanted)) return 1;
  if (name.includes(wanted)) return 2;
  return more.toLowerCase().includes(wanted) ? 3 : Infinity;
}

function candidates(state: State, files: readonly FileRow[], wanted: string): readonly Found[] {
  const services = state.services.flatMap((service): readonly Found[] => {
    if (!service) return [];
    const more = [service.stack, tagOf(service.image)].filter(Boolean).join(', ');
    const view = { kind: 'service', id: service.id } as const;
    return [{ kind: 'service', label: shortName(service), more, view }, ...taskOf(service, wanted)];
  });
  const nodes = state.nodes.flatMap((node): readonly Found[] =>
    node
      ? [{ kind: 'node', label: node.name, more: node.addr, view: { kind: 'node', id: node.id } }]
      : [],
  );
  const networks = state.networks.map(
    ({ id, name }): Found => ({
      kind: 'network',
      label: name,
      more: '',
      view: { kind: 'network', id },
    }),
  );
  const others = files.map(
    ({ kind, id, name, services: users }): Found => ({
      kind,
      label: name,
      view: { kind: 'file', id },
      more: `used by ${users.length} ${users.length === 1 ? 'service' : 'services'}`,
    }),
  );
  return [...services, ...nodes, ...networks, ...others];
}

/** `web.3` and `shop_web.3` lead to the service, which lists its tasks. */
function taskOf(service: PageService, wanted: string): readonly Found[] {
  const [, name, slot] = /^(.+)\.(\d+)$/.exec(wanted) ?? [];
  const short = shortName(service);
  if (name === undefined || ![short.toLowerCase(), service.name.toLowerCase()].includes(name))
    return [];
  const view = { kind: 'service', id: service.id } as const;
  return [{ kind: 'task', label: `${short}.${slot}`, more: service.stack ?? '', view }];
}
