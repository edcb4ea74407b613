import { assign, fromCallback, setup } from 'xstate';
import type { FeedResponse } from '../../bus/feed-bodies.ts';
import type { TunnelWrite } from '../../bus/tunnel-bodies.ts';
import { provided } from '../../supervisors/provided.ts';
import type { Feed } from './feed.ts';

/** One stream and its directions. */
export interface StreamPorts {
  readonly feed: Feed;
  /** Reads into the feed until the stream or the scope ends. Calls `onFirst` when data arrives in an empty buffer, and at the end. */
  readonly read: (onFirst: () => void) => void;
  /** Writes data to the stream. Only bidirectional streams have it. */
  readonly write?: (request: WriteRequest) => void;
}

/** A request for the response number `seq`, with up to `bytes` of data. It waits up to `holdMs` if there is no data yet. */
export interface NextRequest {
  readonly seq: number;
  readonly bytes: number;
  readonly holdMs: number;
  readonly reply: (response: FeedResponse) => void;
}
export type WriteRequest = Omit<TunnelWrite, 'ask' | 'stream'> & {
  readonly reply: (response: FeedResponse) => void;
};
export type FeedEvent =
  | { readonly type: 'next'; readonly request: NextRequest }
  /** Keeps the stream from expiring, without reading new data. */
  | { readonly type: 'keep'; readonly reply: (response: FeedResponse) => void }
  | { readonly type: 'write'; readonly request: WriteRequest }
  /** Data has arrived. */
  | { readonly type: 'news' }
  | { readonly type: 'close' };

const requestOf = ({ event }: { event: Extract<FeedEvent, { type: 'next' }> }): NextRequest =>
  event.request;

/** A stream expires after this time without a request, ms. It allows for two lost requests. */
const leaseMs = 30_000;

/**
 * Serves one stream, a log or a connection, to one manager, which long-polls it with numbered requests. The stream expires when it has
 * not been requested for a while.
 */
export const feedMachine = setup({
  types: {
    // how long the current request may wait for data
    context: {} as { readonly holdMs: number },
    events: {} as FeedEvent,
  },
  actors: { reading: fromCallback<FeedEvent>(() => undefined) },
  actions: {
    refuse: (_, { reply }: NextRequest) => reply(outOfOrder),
    hold: assign((_, { holdMs }: NextRequest) => ({ holdMs })),
    repeat: provided<Pick<NextRequest, 'reply'>>(),
    respond: provided<NextRequest>(),
    wait: provided<NextRequest>(),
    respondToWaiting: provided(),
    write: provided<WriteRequest>(),
  },
  guards: {
    isRepeat: (_args, _request: NextRequest) => false,
    isOutOfOrder: (_args, _request: NextRequest) => false,
    hasNews: () => false,
  },
  delays: {
    lease: leaseMs,
    hold: ({ context }) => context.holdMs,
  },
}).createMachine({
  id: 'feed',
  context: { holdMs: 0 },
  invoke: { src: 'reading' },
  initial: 'idle',
  on: {
    close: '.ended',
    write: { actions: { type: 'write', params: ({ event }) => event.request } },
    // In order: the last request again, whose response got lost; a wrong number; data or the end is ready; nothing is ready yet.
    next: [
      {
        guard: { type: 'isRepeat', params: requestOf },
        target: '.idle',
        actions: { type: 'repeat', params: requestOf },
      },
      {
        guard: { type: 'isOutOfOrder', params: requestOf },
        actions: { type: 'refuse', params: requestOf },
      },
      {
        guard: 'hasNews',
        target: '.idle',
        actions: { type: 'respond', params: requestOf },
      },
      {
        target: '.holding',
        actions: [
          { type: 'hold', params: requestOf },
          { type: 'wait', params: requestOf },
        ],
      },
    ],
  },
  states: {
    idle: {
      after: { lease: 'ended' },
      on: {
        keep: {
          target: 'idle',
          reenter: true,
          actions: { type: 'repeat', params: ({ event }) => event },
        },
      },
    },
    holding: {
      after: { hold: { target: 'idle', actions: 'respondToWaiting' } },
      on: { news: { target: 'idle', actions: 'respondToWaiting' } },
    },
    ended: { type: 'final' },
  },
});

const outOfOrder: FeedResponse = {
  ok: false,
  error: { code: 'NotFound', message: 'that response is no longer stored', origin: 'manager' },
};

/** Returns `feedMachine` with its actions and guards bound to one stream. */
export const feedLogic = (ports: () => StreamPorts) => {
  // The request that is held until data arrives or its `holdMs` has passed.
  let waiting: NextRequest | undefined;
  return feedMachine.provide({
    actors: {
      reading: fromCallback(({ sendBack }) => ports().read(() => sendBack({ type: 'news' }))),
    },
    actions: {
      repeat: (_, { reply }) => reply(ports().feed.repeat()),
      respond: (_, { reply, bytes }) => reply(ports().feed.next(bytes)),
      wait: (_, request) => {
        waiting = request;
      },
      respondToWaiting: () => waiting?.reply(ports().feed.next(waiting.bytes)),
      write: (_, request) => ports().write?.(request),
    },
    guards: {
      isRepeat: (_, { seq }) => ports().feed.isRepeat(seq),
      isOutOfOrder: (_, { seq }) => !ports().feed.isNext(seq),
      hasNews: () => ports().feed.hasUpdate,
    },
  });
};
