/** Starts the page, and follows the swarm while the page is visible. */

import { effect, signal } from '@preact/signals';
import { render } from 'preact';
import { pause, systemClock } from '../../lib/clock.ts';
import { App } from './app.tsx';
import { follow } from './follow.ts';
import {
  access,
  connection,
  followAddress,
  isStale,
  isVisible,
  keepLoad,
  now,
  present,
  reviewMutes,
  server,
  showMutes,
  verdict,
} from './model.ts';
import { currentMutes } from './mutes.ts';
import { followEvents, followMoment } from './past/follow.ts';
import { confirmToken, dropToken, shareToken, token } from './token.ts';
import { tabTitle } from '../model/verdict.ts';

const root = document.documentElement;
const query = new URLSearchParams(location.search);
const darkModeQuery = matchMedia('(prefers-color-scheme: dark)');
const prefersDark = signal(darkModeQuery.matches);
darkModeQuery.addEventListener('change', ({ matches }) => (prefersDark.value = matches));
effect(() => {
  root.dataset['theme'] = query.get('theme') ?? (prefersDark.value ? 'dark' : 'light');
});
// `?wall` in the URL styles the page for a wall display, and `?grey` shows it without colours.
for (const name of ['wall', 'grey']) root.classList.toggle(name, query.has(name));

const wait = (ms: number, abort: AbortSignal): Promise<void> => pause(systemClock, ms, abort);

/** How far the manager's clock is ahead of the browser's, ms. The page shows ages by the manager's clock. */
let clockOffsetMs = 0;
const listener = {
  state: (state: NonNullable<typeof present.value>, ageMs: number): void => {
    clockOffsetMs = state.at + ageMs - Date.now();
    // the clock otherwise ticks once a second
    if (!present.peek() || ageMs > 0) now.value = state.at + ageMs;
    reviewMutes(state);
    present.value = state;
    keepLoad(state);
  },
  access: (line: typeof access.value): void => {
    access.value = line;
    confirmToken();
  },
  connection: (next: typeof connection.value): void => {
    // Every line reports `live`. Storing it again would render the page again for nothing.
    if (next.kind !== 'live' || connection.peek().kind !== 'live') connection.value = next;
  },
};

/** How long a tab without a token waits for one from another tab, ms. */
const OFFER_MS = 500;

async function followWith(current: string, scope: AbortSignal): Promise<void> {
  if (current === '') await wait(OFFER_MS, scope);
  await follow(server, listener, { now: Date.now, wait }, scope, present.peek());
  // it only ends by itself if the token was refused
  if (!scope.aborted) dropToken();
}

/** Follows the state stream only while the page is visible, because browsers allow only six connections to one address. */
function followWhileVisible(): void {
  document.addEventListener('visibilitychange', () => (isVisible.value = !document.hidden));
  effect(() => {
    if (!isVisible.value) return undefined;
    const scope = new AbortController();
    followWith(token.value, scope.signal).catch((error: unknown) =>
      listener.connection({ kind: 'refused', message: String(error) }),
    );
    return () => scope.abort();
  });
}

setInterval(() => {
  if (!document.hidden) now.value = Date.now() + clockOffsetMs;
}, 1000);
effect(() => {
  const { name, hostname } = present.value?.swarm ?? {};
  document.title = tabTitle(verdict.value, name ?? hostname);
  root.classList.toggle('is-old', isStale.value);
});
// another tab has muted or unmuted a problem
addEventListener('storage', () => showMutes(currentMutes()));
followAddress();
shareToken();
followWhileVisible();
followEvents();
followMoment();
render(<App />, document.body);
