/**
 * The search for services, nodes, networks, tasks, secrets, configs, and times. `find` lists every object as a candidate, ranks each
 * against the search text, and returns the best ones. Tasks are too many for that, so only a task that the text names is a candidate.
 */

import type { FileRow, PageTask } from '../model/protocol.ts';
import type { View } from './address.ts';
import type { State } from '../model/state.ts';
import { cellName, cellsOf, shortName } from '../model/tally.ts';
import { DAY, tagOf } from '../model/words.ts';
import { timestampIn } from '../../domain/common/timestamp.ts';

/** A search result. `more` is the text after its label. Choosing the result opens `view`, or shows the swarm at the past time `at`. */
export interface Found {
  readonly kind: 'service' | 'task' | 'node' | 'network' | 'secret' | 'config' | 'time';
  readonly label: string;
  readonly more: string;
  /** Its name and ID in Docker, if the label differs. */
  readonly name?: string;
  readonly id?: string;
  readonly view?: View;
  readonly at?: number;
}

const FOUND_MAX = 9;
/** The length of IDs in the lists of the docker CLI. */
const SHORT_ID = 12;

/** Returns the best matches for the search text. A text that is a past time yields only a jump to that time. */
export function find(words: string, state: State, fetched: Fetched, now: number): readonly Found[] {
  const at = momentIn(words, now);
  if (at !== undefined)
    return [{ kind: 'time', label: words.trim(), more: 'view the swarm at that time', at }];
  const wanted = words.trim().toLowerCase();
  const rated = candidates(state, fetched, wanted)
    .map((found) => ({ found, rank: rankOf(found, wanted) }))
    .filter(({ rank }) => rank < Infinity);
  // stable: equal ranks keep the order of the candidates
  return rated
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, FOUND_MAX)
    .map(({ found }) => found);
}

/** Parses a past time, or returns undefined. `3:04` is the most recent such time; `yesterday 3:04` and `2026-03-12 3:04` also work. */
export function momentIn(words: string, now: number): number | undefined {
  const match = /^(?:(yesterday|\d{4}-\d\d-\d\d)[ T]+)?(\d{1,2}):(\d\d)$/.exec(words.trim());
  if (!match) return undefined;
  const [, day, hours, minutes] = match;
  if (Number(hours) > 23 || Number(minutes) > 59) return undefined;
  const dayAt = day === undefined || day === 'yesterday' ? now : timestampIn(`${day}T00:00`);
  if (dayAt === undefined) return undefined;
  const time = new Date(dayAt);
  time.setHours(Number(hours), Number(minutes), 0, 0);
  const isStillToCome = day === undefined && time.getTime() > now;
  if (day === 'yesterday' || isStillToCome) time.setDate(time.getDate() - 1);
  const at = time.getTime();
  return at < now && at > now - 400 * DAY ? at : undefined;
}

/** Objects that are not in the state, and have been requested from the server. */
export interface Fetched {
  readonly files: readonly FileRow[];
  /** The task with the ID that `taskIdIn` returns. */
  readonly task?: PageTask | undefined;
}

/** Removes the node that logs print after a task's name: `web.1.ID@h3    |`. */
const withoutNode = (words: string): string => words.replace(/@.*/s, '');

/** Returns what may be a task's ID or its prefix: the end of a container's name, `shop_web.3.ID`, or a word as long as a short ID. */
export function taskIdIn(words: string): string | undefined {
  const parts = withoutNode(words).trim().toLowerCase().split('.');
  const last = parts.at(-1) ?? '';
  const isLongEnough = parts.length > 2 || last.length >= SHORT_ID;
  return isLongEnough && /^[\da-z]{1,25}$/.test(last) ? last : undefined;
}

/** Ranks a match, lower is better: exact names first, then prefixes, then other parts of names, then the remaining text. */
function rankOf({ kind, label, more, name = label, id = '' }: Found, wanted: string): number {
  const hasId = wanted.length >= SHORT_ID && id.startsWith(wanted);
  // A task is a candidate only if it matches, so it needs no further check.
  if (kind === 'task' || hasId) return 0;
  const names = [label.toLowerCase(), name.toLowerCase()];
  if (names.includes(wanted)) return 0;
  if (names.some((each) => each.startsWith(wanted))) return 1;
  if (names.some((each) => each.includes(wanted))) return 2;
  return more.toLowerCase().includes(wanted) ? 3 : Infinity;
}

function candidates(state: State, { files, task }: Fetched, wanted: string): readonly Found[] {
  const services = state.services.flatMap((service, number): readonly Found[] => {
    if (!service) return [];
    const { id, name, stack, image } = service;
    const more = [stack, tagOf(image)].filter(Boolean).join(', ');
    const view = { kind: 'service', id } as const;
    const tasks = taskLabels(state, number, task, withoutNode(wanted)).map(
      (label): Found => ({ kind: 'task', label, more: stack ?? '', view }),
    );
    return [{ kind: 'service', label: shortName(service), name, id, more, view }, ...tasks];
  });
  const nodes = state.nodes
    .filter((node) => node !== null)
    .map(
      ({ id, name, addr }): Found => ({
        kind: 'node',
        label: name,
        id,
        more: addr,
        view: { kind: 'node', id },
      }),
    );
  const networks = state.networks.map(
    ({ id, name }): Found => ({
      kind: 'network',
      label: name,
      id,
      more: '',
      view: { kind: 'network', id },
    }),
  );
  const secretsAndConfigs = files.map(
    ({ kind, id, name, services: users }): Found => ({
      kind,
      label: name,
      id,
      view: { kind: 'file', id },
      more: `used by ${users.length} ${users.length === 1 ? 'service' : 'services'}`,
    }),
  );
  return [...services, ...nodes, ...networks, ...secretsAndConfigs];
}

/** Returns the label of the service's task that `wanted` names, if it exists: `web.3`, `shop_web.3.ID`, `agent.NODE` or `ID`. */
function taskLabels(
  state: State,
  number: number,
  task: PageTask | undefined,
  wanted: string,
): readonly string[] {
  const service = state.services[number];
  if (!service) return [];
  const prefixes = [shortName(service), service.name].map((name) => `${name.toLowerCase()}.`);
  if (task?.service === service.id && matchesFetchedTask(task, prefixes, wanted))
    return [`${shortName(service)}.${nameSuffixOf(task)}`];
  // Otherwise the text must be exactly `SERVICE.SLOT`, or `SERVICE.NODE` for a global service.
  if (!prefixes.some((prefix) => wanted.startsWith(prefix))) return [];
  const isWanted = (suffix: string): boolean =>
    prefixes.some((prefix) => prefix + suffix === wanted);
  const cell = cellsOf(state.cells, number).find((each) =>
    cellSuffixes(state, each).some(isWanted),
  );
  return cell === undefined ? [] : [cellName(state, cell)];
}

/** Returns the part of a task's full name that follows the service: `SLOT.ID`, or `NODE.ID` for a global service. */
const nameSuffixOf = (task: PageTask): string => `${task.slot || task.node}.${task.id}`;

/** Reports whether `wanted` is the beginning of the task's ID or full name. `prefixes` are its service's names, each with a dot. */
function matchesFetchedTask(task: PageTask, prefixes: readonly string[], wanted: string): boolean {
  // `docker service logs` prints slot 0 in place of the node.
  const suffixes = [nameSuffixOf(task), `${task.slot}.${task.id}`];
  const fullNames = prefixes.flatMap((prefix) => suffixes.map((suffix) => prefix + suffix));
  return [task.id, ...fullNames].some((name) => name.startsWith(wanted));
}

/** Returns what may follow the service in a task's name: its slot or, for a global service (slot 0), its node's ID or name. */
function cellSuffixes({ cells, nodes }: State, cell: number): readonly string[] {
  const slot = cells.slot[cell];
  if (slot) return [String(slot)];
  const node = nodes[cells.node[cell] ?? -1];
  return node ? [node.id, node.name.toLowerCase()] : [];
}
