/** Follows the events of the last day, and the state at the selected time. */

import { computed, effect } from '@preact/signals';
import { errorText } from '../../../domain/common/errors.ts';
import type { PastEvents, PastState } from '../../model/protocol.ts';
import { DAY } from '../../model/words.ts';
import { address, events, isLive, now, past, present, server } from '../model.ts';
import { repeat } from '../repeat.ts';
import { ONLY } from './events.ts';
import { failure } from './notice.tsx';

const EVERY_MS = 5000;

/** Requests new events when the state has changed, at most every 5 s. */
export function followEvents(): void {
  // The versions (`index`) of the state at the last two requests, newest first.
  // The server's cache may lag behind the state, so each version of the state is requested twice.
  let indexes: readonly (number | undefined)[] = [];
  const load = async (scope: AbortSignal): Promise<void> => {
    const index = present.peek()?.index;
    if (index === indexes[1]) return;
    const query = new URLSearchParams({ since: String(now.peek() - DAY), only: ONLY });
    events.value = (await server.get<PastEvents>(`events?${query}`, scope)).events.toReversed();
    indexes = [index, indexes[0]];
  };
  // after a failure, the timeline stays as it was
  effect(() => (isLive.value ? repeat(load, { everyMs: EVERY_MS, fail: () => {} }) : undefined));
}

/** Loads the reconstructed state whenever the address selects a past time. */
export function followMoment(): void {
  const moment = computed(() => address.value.at);
  effect(() => {
    const at = moment.value;
    const canRequest = isLive.value;
    if (past.peek()?.at === at) return undefined;
    past.value = undefined;
    failure.value = '';
    if (at === undefined || !canRequest) return undefined;
    const load = async (scope: AbortSignal): Promise<void> => {
      const then = await server.get<PastState>(`past?at=${at}`, scope);
      const state = present.peek();
      past.value = state && { ...state, ...then, notices: [], load: new Map() };
    };
    return repeat(load, { fail: (error) => (failure.value = errorText(error)) });
  });
}
