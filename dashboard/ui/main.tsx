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
  keepLoad,
  now,
  present,
  reviewMutes,
  server,
  verdict,
} from './model.ts';
import { followEvents, followMoment } from './past/follow.ts';
import { tabTitle } from '../model/verdict.ts';

const root = document.documentElement;
const query = new URLSearchParams(location.search);
const darkness = matchMedia('(prefers-color-scheme: dark)');
const theme = signal(darkness.matches);
darkness.addEventListener('change', ({ matches }) => (theme.value = matches));
effect(() => {
  root.dataset['theme'] = query.get('theme') ?? (theme.value ? 'dark' : 'light');
});
for (const name of ['wall', 'grey']) root.classList.toggle(name, query.has(name));

const wait = (ms: number, abort: AbortSignal): Promise<void> => pause(systemClock, ms, abort);

let offset = 0;
const seen = {
  state: (state: NonNullable<typeof present.value>): void => {
    offset = state.at - Date.now();
    if (!present.peek()) now.value = state.at;
    reviewMutes(state);
    present.value = state;
    keepLoad(state);
  },
  access: (line: typeof access.value): void => {
    access.value = line;
  },
  connection: (next: typeof connection.value): void => {
    if (next.kind !== 'live' || connection.peek().kind !== 'live') connection.value = next;
  },
};

/** A hidden page closes its stream: browsers allow six connections to one address. */
function followWhileSeen(): void {
  let scope: AbortController | undefined;
  const update = (): void => {
    if (document.hidden) scope?.abort();
    else if (!scope || scope.signal.aborted) {
      scope = new AbortController();
      follow(server, seen, { now: Date.now, wait }, scope.signal, present.peek()).catch(
        (error: unknown) => seen.connection({ kind: 'refused', message: String(error) }),
      );
    }
  };
  document.addEventListener('visibilitychange', update);
  update();
}

setInterval(() => {
  if (!document.hidden) now.value = Date.now() + offset;
}, 1000);
effect(() => {
  const { name, hostname } = present.value?.swarm ?? {};
  document.title = tabTitle(verdict.value, name ?? hostname);
  root.classList.toggle('is-old', connection.value.kind !== 'live' && present.value !== undefined);
});
followAddress();
followWhileSeen();
followEvents();
followMoment();
render(<App />, document.body);
