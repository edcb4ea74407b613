/**
 * The dashboard's data as signals; components that read one are rendered again when it changes.
 * The number of a node or service is its index in the state's arrays.
 */

import { computed, effect, signal } from '@preact/signals';
import type { Access, PastEvent, ProblemRow } from '../model/protocol.ts';
import { type Address, formatAddress, parseAddress, tokenIn, type View } from './address.ts';
import type { Note } from './map/scene.ts';
import { changeMutes, lastingMutes, type Mutes } from './mutes.ts';
import { serverAt } from './server.ts';
import { enterToken, token } from './token.ts';
import type { Load, State } from '../model/state.ts';
import { numberOf } from '../model/state.ts';
import { countRunning } from '../model/tally.ts';
import { type Connection, verdictOf } from '../model/verdict.ts';

export const server = serverAt(() => token.peek(), fetch.bind(globalThis));
export const connection = signal<Connection>({ kind: 'connecting' });
export const isVisible = signal(!document.hidden);
export const access = signal<Access>({ kind: 'access', mayWrite: false, hasLogs: true });
/** The swarm's latest state, or undefined until the server has sent it. */
export const present = signal<State | undefined>(undefined);
/** The state at `address.at`, once it is reconstructed. */
export const past = signal<State | undefined>(undefined);
/** The parsed URL fragment: the open `view`, the map's grouping (`by`), and the past time that is shown (`at`), if any. */
export const address = signal<Address>(parseAddress(location.hash));
/** The manager's clock, ms; updated every second. */
export const now = signal(Date.now());
/** The service under the pointer, by its number. */
export const hovered = signal<number | undefined>(undefined);
/** Why each node refuses the pending task that is open, by the node's number. */
export const notes = signal<ReadonlyMap<number, Note> | undefined>(undefined);
/** Events of the last day, newest first. */
export const events = signal<readonly PastEvent[]>([]);
/** Samples of the last hour, by the node's number. */
export const history = signal<ReadonlyMap<number, readonly Load[]>>(new Map());

/** Whether requests can succeed. Views pause their requests while it is false, and repeat them when it becomes true. */
export const isLive = computed(() => isVisible.value && connection.value.kind === 'live');
/** The age at which the state counts as stale, ms. The daemon sends a line every 3 s. */
const STALE_MS = 6000;
/** How long ago the daemon sent the present state, ms; undefined without one. */
export const age = computed(() => present.value && now.value - present.value.at);
export const isStale = computed(
  () => age.value !== undefined && (age.value > STALE_MS || connection.value.kind !== 'live'),
);
export const isPast = computed(() => address.value.at !== undefined);
/** The state that the views render: the present one, or the selected past one. */
export const shown = computed(() => (isPast.value ? past.value : present.value));
/** The time of the shown state; ages are relative to it. */
export const shownAt = computed(() => address.value.at ?? now.value);
/** The shown time, rounded down to 10 s, for values that need no exact time. */
export const coarseTime = computed(() => Math.floor(shownAt.value / 10_000) * 10_000);

/** The tasks that the map shows, one per cell. */
export const cells = computed(() => shown.value?.cells);
/** The count of running tasks, by the service's number. */
export const running = computed(() => (cells.value ? countRunning(cells.value) : []));

/** Returns a node's current name, or its ID if it was removed. */
export const nodeName = (id: string): string => {
  const nodes = present.value?.nodes ?? [];
  return nodes[numberOf(nodes, id)]?.name ?? id;
};

/** The keys are joined into one string, so that setting the same keys again renders nothing. */
const mutedKeys = signal('');
/** Keys of the muted problems. A problem that changes gets another key. Nothing is muted in the past. */
export const muted = computed(
  (): ReadonlySet<string> => new Set(isPast.value ? [] : mutedKeys.value.split(' ')),
);

/** Updates the `muted` signal from these mutes, without storing them. */
export function showMutes(mutes: Mutes): void {
  mutedKeys.value = Object.keys(mutes).join(' ');
}

const setMutes = (change: (mutes: Mutes) => Mutes): void => showMutes(changeMutes(change));

/** Ends the mutes of problems that have ended. */
export const reviewMutes = (state: State): void => setMutes((mutes) => lastingMutes(mutes, state));

/**
 * Mutes or unmutes a problem. A mute stores the time when the problem was last seen. That time must not be earlier than the problem's
 * start (`since`), even if `now` lags. Otherwise the problem would count as a new problem, and lose its mute.
 */
export const toggleMuted = ({ key, since = 0 }: ProblemRow): void =>
  setMutes((mutes) => {
    const { [key]: _, ...others } = mutes;
    return muted.value.has(key) ? others : { ...others, [key]: Math.max(since, now.value) };
  });

/** The problems that need an operator's attention. The protocol calls them `troubles`. */
export const problems = computed(() => shown.value?.troubles ?? []);

/** The problems and the notices, which are conditions that are often intended. */
export const findings = computed(() => [...problems.value, ...(shown.value?.notices ?? [])]);

/** The summary of the swarm's health. */
export const verdict = computed(() => {
  const { at } = address.value;
  const verdictInput = {
    state: shown.value,
    connection: connection.value,
    count: problems.value.length,
    muted: problems.value.filter(({ key }) => muted.value.has(key)).length,
  };
  return verdictOf(at === undefined ? verdictInput : { ...verdictInput, past: at });
});

/** Returns the link to a view. It keeps the map's grouping and the shown time. */
export const hrefOf = (view: View): string => formatAddress({ ...address.value, view });

/**
 * Navigates to an address. It updates the signal at once, because the browser reports the change later, possibly after a second key press.
 */
function open(next: Address): void {
  location.hash = formatAddress(next);
  address.value = parseAddress(location.hash);
}
/** Navigates by changing some parts of the address. */
export const go = (next: Partial<Address>): void => open({ ...address.value, ...next });
/** Returns from a past time to the present, in the same view. */
export const goNow = (): void => {
  const { view, by } = address.value;
  open({ view, by });
};

/** Numbers of the services that are open or under the pointer. */
export const focus = computed((): ReadonlySet<number> | undefined => {
  if (hovered.value !== undefined) return new Set([hovered.value]);
  const { view } = address.value;
  const state = shown.value;
  if (!state) return undefined;
  if (view.kind === 'service' || view.kind === 'logs')
    return new Set([numberOf(state.services, view.id)]);
  if (view.kind !== 'network') return undefined;
  const id = state.networks[numberOf(state.networks, view.id)]?.id ?? '';
  return new Set(
    state.services.flatMap((service, number) => (service?.networks?.includes(id) ? [number] : [])),
  );
});

/** Numbers of the nodes that have a muted problem. */
export const mutedNodes = computed(
  (): ReadonlySet<number> =>
    new Set(
      problems.value.flatMap(({ key, nodes = [] }) => (muted.value.has(key) ? [...nodes] : [])),
    ),
);

const SAMPLES_MAX = 360;

/** Adds the nodes' new load samples to `history`, for the map's CPU and memory charts. Swarms of more than 12 nodes get no history. */
export function keepLoad(state: State): void {
  if (state.load.size === 0 || state.load.size > 12) return;
  const next = new Map(history.value);
  for (const [node, load] of state.load) {
    const samples = next.get(node) ?? [];
    if (samples.at(-1) !== load) next.set(node, [...samples, load].slice(-SAMPLES_MAX));
  }
  history.value = next;
}

/** Reads the URL fragment into `address`. An access token in it is removed at once. A URL with only a token leaves the view as it is. */
function readAddress(): void {
  const entered = tokenIn(location.hash);
  if (entered === undefined || !location.hash.startsWith('#token='))
    address.value = parseAddress(location.hash);
  if (entered === undefined) return;
  const hash = formatAddress(address.value).replace(/^#$/, '');
  window.history.replaceState(null, '', location.pathname + location.search + hash);
  enterToken(entered);
}

/** Follows the address bar. */
export function followAddress(): void {
  readAddress();
  addEventListener('hashchange', readAddress);
  effect(() => {
    document.documentElement.classList.toggle('is-open', address.value.view.kind !== 'overview');
  });
}
