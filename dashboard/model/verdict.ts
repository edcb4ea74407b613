/** Computes the dashboard's header: one sentence on the state of the swarm. */

import type { Status } from './protocol.ts';
import { cellState } from './protocol.ts';
import type { State } from './state.ts';
import { distinctName, isUpdating, totalsOf } from './tally.ts';
import { clock, formatNumber, many } from './words.ts';

/** The page's connection to the server. */
export type Connection =
  | { readonly kind: 'connecting' }
  | { readonly kind: 'live' }
  /** `since`: when the last line came, by the browser's clock, ms; `again`: seconds until the next attempt. */
  | { readonly kind: 'offline'; readonly since?: number; readonly again: number }
  | { readonly kind: 'refused'; readonly message: string }
  | { readonly kind: 'status'; readonly status: Status };

/** A status symbol: a task's state, or `well` for a swarm without problems. During an update, `next` is new and `last` is old. */
export type Sign = 'runs' | 'next' | 'last' | 'starts' | 'waits' | 'failed' | 'lost' | 'well';

/** The header's content. `more` is the text after the title. The tone `past` marks a view of an earlier time. */
export interface Verdict {
  readonly tone: 'calm' | 'wrong' | 'past';
  readonly sign: Sign;
  readonly title: string;
  readonly more: string;
}

interface VerdictInput {
  readonly state: State | undefined;
  readonly connection: Connection;
  /** The number of problems, and how many of them are muted. */
  readonly count: number;
  readonly muted?: number;
  /** The shown time, if it is not now. */
  readonly past?: number;
}

/**
 * Returns the header. The first case that applies decides:
 * - The connection has a problem, or no state has arrived yet.
 * - The present state has no leader.
 * - Otherwise the header counts problems, nodes and tasks. Its tone is `wrong` only for an unmuted problem in the present state.
 */
export function verdictOf({ state, connection, count, muted = 0, past }: VerdictInput): Verdict {
  const connectionVerdict = ofConnection(connection);
  if (connectionVerdict) return connectionVerdict;
  if (!state) return { tone: 'calm', sign: 'starts', title: 'Connecting', more: '' };
  if (past === undefined && state.swarm.leader === undefined) return leaderless(state);
  const more = countsOf(state);
  const problems = many(count, 'problem') + (muted > 0 ? ` (${muted} muted)` : '');
  const title = count > 0 ? problems : calmTitle(state, past !== undefined);
  const sign = count > 0 ? 'failed' : 'well';
  if (past === undefined) return { tone: count > muted ? 'wrong' : 'calm', sign, title, more };
  return { tone: 'past', sign, title: `${clock(past)}: ${title}`, more };
}

function calmTitle({ services, nodes }: State, isPast: boolean): string {
  if (services.some(Boolean)) return 'No problems';
  if (!isPast) return 'Ready for your first service';
  return nodes.some(Boolean) ? 'No services' : 'No swarm yet';
}

function countsOf(state: State): string {
  const { nodes, ready, wanted, running, services } = totalsOf(state);
  const ofNodes = `${formatNumber(ready)} of ${many(nodes, 'node')} ready`;
  if (services === 0) return ofNodes;
  const ofTasks = `${formatNumber(running)} of ${many(wanted, 'task')} running`;
  return `${ofNodes}, ${ofTasks}${updatesSentence(state)}`;
}

/** Returns a sentence on the services that are being updated, to be appended to the counts, or '' if there are none. */
function updatesSentence(state: State): string {
  const updating = state.services.filter((service) => service !== null && isUpdating(service));
  if (updating.length > 1) return `. ${updating.length} services are being updated`;
  const [service] = updating;
  return service ? `. ${distinctName(state, service)} is being updated` : '';
}

function leaderless({ nodes }: State): Verdict {
  const managers = nodes.filter((node) => node?.manager !== undefined);
  const reachable = managers.filter((node) => node?.manager === 'reachable').length;
  const needed = Math.floor(managers.length / 2) + 1;
  const count =
    reachable < needed
      ? `${reachable} of ${many(managers.length, 'manager')} reachable, ${needed} needed. `
      : '';
  return wrong('No leader', `${count}Tasks keep running; nothing can be changed or replaced.`);
}

const wrong = (title: string, more: string): Verdict => ({
  tone: 'wrong',
  sign: 'failed',
  title,
  more,
});

/** Returns the header for a connection problem, or undefined if there is none, so that the swarm's state decides. */
function ofConnection(connection: Connection): Verdict | undefined {
  switch (connection.kind) {
    case 'connecting':
    case 'live':
      return undefined;
    case 'offline': {
      const lastUpdated =
        connection.since === undefined ? '' : `Last updated at ${clock(connection.since, true)}. `;
      return wrong('Not connected', `${lastUpdated}Retrying every ${connection.again} s.`);
    }
    case 'refused':
      return wrong('Access denied', connection.message);
    case 'status':
      return ofStatus(connection.status);
  }
}

function ofStatus({ state, message }: Status): Verdict {
  const waits = (title: string, more = ''): Verdict => ({
    tone: 'calm',
    sign: 'waits',
    title,
    more,
  });
  return {
    away: wrong('The daemon is not responding', message),
    leaderless: wrong('No leader', message),
    locked: waits('This manager is locked', 'Its state is encrypted.'),
    worker: waits('This node is a worker'),
    outside: waits('Not in a swarm'),
  }[state];
}

/** Returns the browser tab's title. A cross marks a swarm with problems. */
export const tabTitle = ({ tone, title }: Verdict, name: string | undefined): string =>
  `${tone === 'wrong' ? '✕' : '■'} ${title}${name === undefined ? '' : `, ${name}`}`;

/** The symbol of each task state, indexed by its `cellState` value. */
export const signOf: readonly Sign[] = Object.entries(cellState)
  .toSorted(([, a], [, b]) => a - b)
  .map(([name]) => name as Sign);
