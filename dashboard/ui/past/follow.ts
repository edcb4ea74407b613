/** Follows the events of the last day, and reconstructs the state at the selected time. */

import { effect } from '@preact/signals';
import { errorText } from '../../../domain/errors.ts';
import { address, events, now, past, present, server } from '../model.ts';
import { EVENTS_MAX, eventsSince, lastDay } from './history.ts';
import { notice } from './notice.tsx';
import { stateAt } from './replay.ts';

const EVERY_MS = 5000;

/** Requests new events when the state has changed, at most every 5 s. */
export function followEvents(): void {
  let known = -1;
  const load = async (): Promise<void> => {
    const state = present.value;
    if (!state || state.index === known || document.hidden) return;
    known = state.index;
    events.value = await lastDay(server, now.value);
  };
  const again = (): void => {
    load().catch(() => {
      // the page reports a lost connection; the timeline stays as it was
      known = -1;
    });
  };
  setInterval(again, EVERY_MS);
  effect(() => {
    if (present.value && known < 0) again();
  });
}

export function followMoment(): void {
  effect(() => {
    const { at } = address.value;
    const hasState = present.value !== undefined;
    past.value = undefined;
    if (at === undefined || !hasState) return undefined;
    const scope = new AbortController();
    notice.value = 'Reconstructing the state at that time …';
    replay(at, scope.signal).catch((error: unknown) => {
      if (!scope.signal.aborted) notice.value = errorText(error);
    });
    return () => scope.abort();
  });
}

async function replay(at: number, signal: AbortSignal): Promise<void> {
  const { events: all, isWhole } = await eventsSince(
    server,
    { since: at, most: EVENTS_MAX },
    signal,
  );
  const state = present.peek();
  if (signal.aborted || !state) return;
  if (!isWhole) {
    notice.value = 'There are too many changes since then. For older events, use natswarm events.';
    return;
  }
  const older = events.peek().filter((event) => event.at <= at);
  past.value = stateAt(state, [...all.filter((event) => event.at > at), ...older], at);
  notice.value = '';
}
