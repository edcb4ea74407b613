/**
 * The access token. It is kept out of URLs that are copied or logged, and out of cookies, which browsers also send to the other ports of
 * a host. `localStorage` would outlast the browser, and reveal the token to a later program on this port. So each tab keeps the token in
 * its `sessionStorage`, and a new tab requests it from the open ones, over a channel that only pages of the same origin can join.
 */

import { computed, effect, signal } from '@preact/signals';

const NAME = 'natswarm.token';
const REQUEST = 'request';
const CANDIDATES_MAX = 8;

const stored = sessionStorage.getItem(NAME);
/** Tokens that the server has not refused, in the order in which they are tried. Another tab's token may be outdated. */
const candidates = signal<readonly string[]>(stored === null ? [] : [stored]);
const tabs = new BroadcastChannel(NAME);
/** The last token that the server has accepted. Only this one is offered to other tabs. */
let accepted: string | undefined;

/** The token to try, or '' if there is none. */
export const token = computed(() => candidates.value[0] ?? '');

function setCandidates(tokens: readonly string[]): void {
  candidates.value = [...new Set(tokens)].slice(0, CANDIDATES_MAX);
}

/** Makes this token the first one to try. */
export const enterToken = (entered: string): void => setCandidates([entered, ...candidates.value]);

export const dropToken = (): void => setCandidates(candidates.value.slice(1));

/** Offers a newly accepted token to the other tabs, which need it after a restart of the dashboard. */
export function confirmToken(): void {
  if (accepted === token.value) return;
  accepted = token.value;
  tabs.postMessage({ offer: accepted });
}

/** Exchanges the token with the other tabs, and keeps it for reloads. */
export function shareToken(): void {
  tabs.addEventListener('message', ({ data }: MessageEvent<unknown>) => {
    const { offer } = Object(data) as { readonly offer?: unknown };
    if (data === REQUEST && accepted !== undefined) tabs.postMessage({ offer: accepted });
    else if (typeof offer === 'string') setCandidates([...candidates.value, offer]);
  });
  tabs.postMessage(REQUEST);
  effect(() => {
    if (token.value !== '') sessionStorage.setItem(NAME, token.value);
  });
}
