/**
 * Describes past events: changes by users, and failures. `eventLinesOf` builds the list of recent events, and `failuresOf` and `outagesOf`
 * compute the marks on the timeline. All of them take the events newest first.
 */

import type { PastEvent } from '../../model/protocol.ts';
import type { View } from '../address.ts';
import type { State } from '../../model/state.ts';
import { numberOf } from '../../model/state.ts';
import { distinctName } from '../../model/tally.ts';
import type { Sign } from '../../model/verdict.ts';
import { tagOf } from '../../model/words.ts';

/** The kinds of events that are requested for the list and the timeline. */
export const ONLY = 'service,node,secret,config,task.failed';

/** One line in the list of recent events. */
export interface EventLine {
  readonly at: number;
  readonly words: string;
  /** `client deployer`, or `node ID` and, in `via`, the user of its API; absent for changes by natswarm itself. */
  readonly by?: string;
  readonly via?: string;
  readonly isBad?: true;
  readonly sign?: Sign;
  readonly view?: View;
}

type Names = (event: PastEvent) => string;

/**
 * Returns a function that names an event's object. Services are named without their stack, unless they were removed. A node reports its
 * hostname only after it has joined, so the name may come from the state or from a later event.
 */
function namesIn(state: State, events: readonly PastEvent[]): Names {
  const named = events.filter(({ kind, name }) => kind === 'node' && name !== '');
  const hostnames = new Map([...state.nodes, ...named].map((one) => [one?.id, one?.name]));
  return ({ id, name }) => {
    const service = state.services[numberOf(state.services, id)];
    return service ? distinctName(state, service) : name || (hostnames.get(id) ?? id);
  };
}

/** The maximum length of a task's error, in characters. */
const ERROR_MAX = 120;
const SAME_CHANGE_MS = 60_000;
const SAME_FAILURE_MS = 10 * 60_000;

/** Similar events, shown as one line. `at` is the time of the oldest event so far; the next event joins if it is close to that time. */
interface Group {
  /** The index of the group's line. */
  readonly place: number;
  /** The names of the updated services, or the distinct texts of the failures. */
  readonly names: Set<string>;
  count: number;
  at: number;
}

/**
 * Turns events into lines, newest first. Services that get the same version share a line, as do a service's failures within ten minutes.
 */
export function eventLinesOf(events: readonly PastEvent[], state: State): readonly EventLine[] {
  const nameOf = namesIn(state, events);
  const lines: EventLine[] = [];
  const groups = new Map<string, Group>();
  for (const event of events) {
    const line = eventLineOf(event, nameOf);
    if (!line) continue;
    const grouping = groupingOf(event, line, nameOf);
    if (!grouping) {
      lines.push(line);
      continue;
    }
    const { key, name, withinMs, tag } = grouping;
    const group = groups.get(key);
    if (!group || group.at - event.at > withinMs) {
      groups.set(key, { place: lines.length, names: new Set([name]), count: 1, at: event.at });
      lines.push(line);
      continue;
    }
    group.names.add(name);
    group.count += 1;
    group.at = event.at;
    const groupLine = lines[group.place] ?? line;
    lines[group.place] =
      tag === undefined
        ? { ...groupLine, words: failuresIn(group, nameOf(event)) }
        : lineOfUpdates(groupLine, group, tag);
  }
  return lines;
}

/** Which events may share a line: those with the same `key`, at most `withinMs` apart. */
interface Grouping {
  readonly key: string;
  readonly withinMs: number;
  /** What the event adds to its group's `names`. */
  readonly name: string;
  /** The new image tag of an update; absent for a failure. */
  readonly tag?: string;
}

/** Groups failures by their service, and image updates by the new tag and their author. Returns undefined for other events. */
function groupingOf(event: PastEvent, line: EventLine, nameOf: Names): Grouping | undefined {
  if (event.kind === 'task')
    return { key: `task ${event.id}`, withinMs: SAME_FAILURE_MS, name: line.words };
  const tag = event.kind === 'service' ? changedImage(event) : undefined;
  if (tag === undefined) return undefined;
  const key = `→ ${tag} ${event.by} ${event.via}`;
  return { key, withinMs: SAME_CHANGE_MS, name: nameOf(event), tag };
}

/** Returns the line for several updated services. It has no link (`view`), which would lead to only one of them. */
function lineOfUpdates(first: EventLine, group: Group, tag: string): EventLine {
  const { view: _, ...line } = first;
  return { ...line, words: `${listed(group.names)} → ${tag}` };
}

function failuresIn({ names, count }: Group, service: string): string {
  const [only] = names;
  return names.size === 1 ? `${only}, ${count} times` : `${service}: ${count} tasks failed`;
}

function listed(names: ReadonlySet<string>): string {
  const sorted = [...names].toSorted();
  const more = sorted.length > 3 ? ` and ${sorted.length - 3} more` : '';
  return sorted.slice(0, 3).join(', ') + more;
}

/** Returns the new image tag if the event is an update that has changed the image. */
function changedImage({ action, image, previousImage }: PastEvent): string | undefined {
  if (action !== 'updated' || image === undefined || previousImage === undefined) return undefined;
  return image === previousImage ? undefined : tagOf(image);
}

/** Returns an event's line, or undefined if the event is not worth showing. */
function eventLineOf(event: PastEvent, nameOf: Names): EventLine | undefined {
  const description = describeEvent(event, nameOf(event));
  if (description === undefined) return undefined;
  const { at, by, via, kind, id } = event;
  // A task's event has the ID of its service, so its line links to the service.
  const owner = kind === 'task' ? 'service' : kind;
  const view = owner === 'service' || owner === 'node' ? { kind: owner, id } : undefined;
  const isBad = kind === 'task' || (kind === 'node' && isDown(event.action));
  return {
    at,
    words: description,
    ...(by !== undefined && { by }),
    ...(via !== undefined && { via }),
    ...(isBad && { isBad, sign: 'failed' as const }),
    ...(view && { view: view as View }),
  };
}

function describeEvent(event: PastEvent, name: string): string | undefined {
  if (event.kind === 'service') return describeServiceEvent(event, name);
  if (event.kind === 'node') return describeNodeEvent(event, name);
  if (event.kind === 'task') return describeTaskEvent(event, name);
  return describeSecretOrConfigEvent(event, name);
}

function describeServiceEvent(event: PastEvent, name: string): string | undefined {
  const { action, replicas, previousReplicas, by, words = action } = event;
  if (action !== 'updated') return `${name} ${action}`;
  const tag = changedImage(event);
  if (tag !== undefined) return `${name} → ${tag}`;
  if (replicas !== undefined && previousReplicas !== undefined && replicas !== previousReplicas)
    return `${name}: ${previousReplicas} → ${replicas} tasks`;
  // Only changes by users are shown, not natswarm's own notes on the progress of an update.
  return by === undefined ? undefined : `${name}: ${words}`;
}

/** Reports whether a node in this state counts as down. */
export const isDown = (state: string | undefined): boolean =>
  state === 'down' || state === 'unknown' || state === 'disconnected';

/** Reports whether an event ends a node's outage. A new node is `unknown` until it first connects, which does not count. */
const isBack = ({ action, previousState }: PastEvent): boolean =>
  !isDown(action) && isDown(previousState) && previousState !== 'unknown';

function describeNodeEvent(event: PastEvent, name: string): string | undefined {
  const { action, previousState, by, words = action } = event;
  if (action === 'created' || action === 'removed') return `${name} ${words}`;
  if (isDown(action)) return isDown(previousState) ? undefined : `${name} is ${action}`;
  if (action === 'ready') return isBack(event) ? `${name} is ready again` : undefined;
  return by === undefined ? undefined : `${name}: ${words}`;
}

function describeTaskEvent(
  { action, slot, node, exitCode, error }: PastEvent,
  name: string,
): string | undefined {
  if (action !== 'failed' && action !== 'rejected') return undefined;
  const nameWithoutSlot = node === undefined ? name : `a task of ${name}`;
  const task = slot ? `${name}.${slot}` : nameWithoutSlot;
  if (exitCode !== undefined && exitCode !== 0) return `${task} failed with exit code ${exitCode}`;
  if (error === undefined) return `${task} ${action}`;
  return `${task} ${action}: ${error.slice(0, ERROR_MAX)}${error.length > ERROR_MAX ? ' …' : ''}`;
}

const describeSecretOrConfigEvent = ({ kind, action }: PastEvent, name: string): string =>
  `${kind} ${name} ${action}`;

export interface Failures {
  readonly at: number;
  readonly count: number;
}

/** Counts the failed and rejected tasks of each minute. */
export function failuresOf(events: readonly PastEvent[]): readonly Failures[] {
  const minutes = new Map<number, number>();
  for (const { kind, action, at } of events) {
    if (kind !== 'task' || (action !== 'failed' && action !== 'rejected')) continue;
    const minute = Math.floor(at / 60_000) * 60_000;
    minutes.set(minute, (minutes.get(minute) ?? 0) + 1);
  }
  return [...minutes].map(([at, count]) => ({ at, count }));
}

export interface Outage {
  readonly from: number;
  readonly to: number;
}

/** Returns the periods in which nodes were down, from events ordered newest first. An outage may have begun before the oldest event. */
export function outagesOf(
  events: readonly PastEvent[],
  since: number,
  now: number,
): readonly Outage[] {
  // The loop goes back in time, so it meets the end of an outage before its beginning. This map has those ends, by node ID.
  const ends = new Map<string, PastEvent>();
  const outages: Outage[] = [];
  for (const event of events) {
    const { kind, id, action, previousState, at } = event;
    if (kind !== 'node') continue;
    const wentDown = isDown(action) && !isDown(previousState);
    const cameUp = !isDown(action) && isDown(previousState);
    if (action === 'created') ends.delete(id);
    else if (wentDown) {
      outages.push({ from: at, to: ends.get(id)?.at ?? now });
      ends.delete(id);
    } else if (action === 'removed' || cameUp) ends.set(id, event);
  }
  // An end without a beginning belongs to an outage that began before the oldest event.
  const earlierOutages = [...ends.values()]
    .filter(isBack)
    .map(({ at }) => ({ from: since, to: at }));
  return [...outages, ...earlierOutages];
}
