import { assign, fromPromise, type SnapshotFrom, setup } from 'xstate';
import type { Assign, Hello, HelloReply, LeaderTerm } from '../../../../bus/protocol.ts';
import { wireFault } from '../../../../bus/wire-fault.ts';
import type { EngineTrouble } from '../../../../domain/assign/engine-status.ts';
import type { HeartbeatPeriod } from '../../../../domain/assign/heartbeat.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { AssignmentFeed, type Parts, promptFor } from './assignment-feed.ts';

export interface NodeInput {
  readonly nodeId: string;
  readonly term: LeaderTerm;
  readonly clock: Pick<Clock, 'now'>;
  /** The same object until the period changes. */
  readonly heartbeatPeriod: () => HeartbeatPeriod;
  /** Takes a token for renewing a session because of its heartbeat period. Returns false without a token. */
  readonly mayRenew: () => boolean;
  /** Whether this leader is connected and has the lease: only then can a node's silence mean that the node is lost. */
  readonly isReceiving: () => boolean;
  /** Commits the hello; resolves when the node is ready in the store. */
  readonly ready: (hello: Hello) => Promise<void>;
  /** Receives with each heartbeat of the session why the node's engine is down, or undefined. */
  readonly engine: (trouble: EngineTrouble | undefined) => void;
  /** When this leader began, on the clock, ms. */
  readonly since: number;
  /** Resolves when the node is lost: neither is this leader slow nor does the node search for a server since `cutAt`. */
  readonly isGone: (cutAt: number | undefined, scope: AbortSignal) => Promise<void>;
  /** Commits that the node is down, unless it is heard again before that is proposed. */
  readonly silent: (scope: AbortSignal) => Promise<void>;
  readonly left: () => Promise<void>;
  /** The assignments of the session that this hello opens, beginning with the full set. */
  readonly parts: (hello: Hello) => Parts;
  readonly send: (assign: Assign) => void;
}
export type NodeEvent =
  | { readonly type: 'hello'; readonly hello: Hello; readonly reply: (reply: HelloReply) => void }
  | {
      readonly type: 'heartbeat';
      readonly session: string;
      readonly seq?: number;
      readonly engine?: EngineTrouble;
    }
  | { readonly type: 'overdue' }
  | { readonly type: 'changed'; readonly ids: readonly string[] }
  /** The node leaves the swarm. `reply` is called when that is committed. */
  | { readonly type: 'leave'; readonly reply?: () => void }
  /** A manager has closed connections of nodes: a silent node may be searching for another server. */
  | { readonly type: 'excuse' }
  /** This leader's own connection to the bus was lost or is back. */
  | { readonly type: 'bus'; readonly connected: boolean };

interface NodeContext extends NodeInput {
  readonly period: HeartbeatPeriod;
  /** When the last heartbeat arrived, on the clock, ms. Written without a transition, because most heartbeats change nothing else. */
  readonly lastHeartbeat: { at: number };
  /** When the node's connection to this leader was cut last, or the leader began, ms. */
  readonly cutAt: number;
  readonly session: string;
  /** The session's assignments, once its hello is committed. */
  readonly feed: AssignmentFeed | undefined;
  readonly pending: Extract<NodeEvent, { type: 'hello' }> | undefined;
}
type HeartbeatEvent = Extract<NodeEvent, { type: 'heartbeat' }>;
const heartbeatOf = ({ event }: { event: HeartbeatEvent }) => event;
const changed = {
  actions: {
    type: 'tell' as const,
    params: ({ event }: { event: Extract<NodeEvent, { type: 'changed' }> }) => event.ids,
  },
};
/** Missed heartbeats after which a node counts as silent while others are lost. */
const lateHeartbeats = 2;
const noteHeartbeat = { type: 'noteHeartbeat', params: heartbeatOf } as const;
const noteEngine = { type: 'noteEngine', params: heartbeatOf } as const;
/** Ends the node's silence. A node that has missed an assignment is asked for a new session. */
const heartbeat = [
  {
    guard: { type: 'stalledHeartbeat', params: heartbeatOf },
    target: '#node.active',
    reenter: true,
    actions: ['prompt', noteHeartbeat, noteEngine, 'hear'],
  },
  {
    guard: { type: 'ownHeartbeat', params: heartbeatOf },
    target: '#node.active',
    reenter: true,
    actions: [noteHeartbeat, noteEngine, 'hear'],
  },
] as const;
/** Transitions of a node with a session, silent or not. */
const inSession = { heartbeat, changed } as const;

/** Since when the node may be searching for a server. A heartbeat that was sent before the cut does not end that. */
const cutOf = ({ cutAt, lastHeartbeat, period }: NodeContext): number | undefined =>
  lastHeartbeat.at <= cutAt + period.everyMs ? cutAt : undefined;

/** A silent node is lost once its silence has no other reason. */
const awaitReturn = {
  src: 'isGone',
  input: ({ context }: { context: NodeContext }) => context,
  onDone: '#node.lost',
  onError: '#node.unseen',
} as const;

/**
 * One node as the leader sees it: its session (hello, the full set, then numbered increments) and its silence.
 * It lives as long as the leader; a new leader waits `graceMs` for the hello. A node that sends heartbeats without a session is asked
 * for one. No node counts as lost while this leader is disconnected or has received messages to handle, nor while the node may be
 * searching for a server.
 */
export const nodeMachine = setup({
  types: { context: {} as NodeContext, events: {} as NodeEvent, input: {} as NodeInput },
  actors: {
    register: fromPromise<void, NodeContext>(async ({ input }) => {
      if (input.pending !== undefined) await input.ready(input.pending.hello);
    }),
    isGone: fromPromise<void, NodeContext>(({ input, signal }) =>
      input.isGone(cutOf(input), signal),
    ),
    declareSilent: fromPromise<void, NodeContext>(({ input, signal }) => input.silent(signal)),
    declareLeft: fromPromise<void, Pick<NodeContext, 'left'> & { readonly event: NodeEvent }>(
      async ({ input: { left, event } }) => {
        await left();
        if (event.type === 'leave') event.reply?.();
      },
    ),
  },
  actions: {
    take: assign(({ context }, params: { event: Extract<NodeEvent, { type: 'hello' }> }) => ({
      period: context.heartbeatPeriod(),
      pending: params.event,
      session: params.event.hello.session,
      feed: undefined,
    })),
    welcome: ({ context: { pending, term, period } }) =>
      pending?.reply({ ok: true, ...term, heartbeatMs: period.everyMs }),
    open: assign(({ context: { pending, term, session, parts, send } }) =>
      pending === undefined
        ? {}
        : { feed: new AssignmentFeed({ term, session, parts: parts(pending.hello), send }) },
    ),
    begin: ({ context }) => context.feed?.begin(),
    refuse: ({ context }, params: { error: unknown }) =>
      context.pending?.reply({ ok: false, error: wireFault(params.error) }),
    forgetHello: assign({ pending: undefined }),
    // Counts from the first cut since the last heartbeat, so that repeated cuts do not hide a lost node.
    excuse: assign({
      cutAt: ({ context }) => cutOf(context) ?? context.clock.now(),
    }),
    beginAgain: assign({ cutAt: ({ context }) => context.clock.now() }),
    // An assignment of no session: the agent sees a gap, and sends a hello.
    prompt: ({ context }) => context.send(promptFor(context.term)),
    tell: ({ context }, ids: readonly string[]) => context.feed?.add(ids),
    noteEngine: ({ context }, { engine }: HeartbeatEvent) => context.engine(engine),
    noteHeartbeat: ({ context }, { seq }: HeartbeatEvent) =>
      context.feed?.take(seq ?? Number.MAX_SAFE_INTEGER),
    hear: ({ context: { lastHeartbeat, clock } }) => {
      lastHeartbeat.at = clock.now();
    },
  },
  guards: {
    isDeaf: ({ context }) => !context.isReceiving(),
    offBus: (_, params: { connected: boolean }) => !params.connected,
    ownHeartbeat: ({ context }, { session }: HeartbeatEvent) => session === context.session,
    stalledHeartbeat: ({ context }, heartbeat: HeartbeatEvent) =>
      heartbeat.session === context.session &&
      heartbeat.seq !== undefined &&
      context.feed?.isLost(heartbeat.seq) === true,
  },
  delays: {
    // two periods: when the first of several nodes lost together is declared down, the others are late
    silence: ({ context: { period, lastHeartbeat, clock } }) =>
      lastHeartbeat.at + period.silenceMs - clock.now(),
    grace: ({ context }) => context.period.graceMs,
    // leaves time to handle heartbeats that arrived while this process was busy
    lastCall: ({ context }) => context.period.everyMs / 2,
  },
}).createMachine({
  id: 'node',
  context: ({ input }) => ({
    ...input,
    period: input.heartbeatPeriod(),
    lastHeartbeat: { at: Number.NEGATIVE_INFINITY },
    cutAt: input.since,
    session: '',
    feed: undefined,
    pending: undefined,
  }),
  initial: 'unseen',
  on: {
    hello: {
      target: '.registering',
      actions: { type: 'take', params: ({ event }) => ({ event }) },
    },
    leave: '.leaving',
    excuse: { actions: 'excuse' },
    bus: {
      guard: { type: 'offBus', params: ({ event }) => event },
      target: '.blind',
    },
  },
  states: {
    blind: {
      on: {
        bus: [
          { guard: { type: 'offBus', params: ({ event }) => event } },
          { target: 'unseen', actions: 'beginAgain' },
        ],
      },
    },
    unseen: {
      always: { guard: 'isDeaf', target: 'blind' },
      on: { heartbeat: { actions: 'prompt' } },
      after: { grace: 'unheard' },
    },
    unheard: {
      on: { heartbeat: { actions: 'prompt' } },
      invoke: awaitReturn,
    },
    registering: {
      invoke: {
        src: 'register',
        input: ({ context }) => context,
        onDone: { target: 'active', actions: ['welcome', 'open', 'begin', 'forgetHello', 'hear'] },
        onError: {
          target: 'unseen',
          actions: [
            { type: 'refuse', params: ({ event }) => ({ error: event.error }) },
            'forgetHello',
          ],
        },
      },
    },
    active: {
      on: { ...inSession, overdue: 'late' },
    },
    late: {
      on: inSession,
      after: { silence: 'suspect' },
    },
    suspect: {
      on: inSession,
      after: { lastCall: 'behind' },
    },
    behind: {
      on: inSession,
      invoke: awaitReturn,
    },
    lost: {
      // The session is over: the declaration may be on its way to the log, and only a hello makes the node ready again.
      on: { excuse: { target: 'unheard', actions: 'excuse' } },
      invoke: {
        src: 'declareSilent',
        input: ({ context }) => context,
        onDone: 'down',
        onError: 'unseen',
      },
    },
    leaving: {
      invoke: {
        src: 'declareLeft',
        input: ({ context: { left }, event }) => ({ left, event }),
        onDone: 'down',
        onError: 'unseen',
      },
    },
    down: { on: { heartbeat: { actions: 'prompt' } } },
  },
});

export const nodeAddress = (nodeId: string): string => `manager/leader/nodes/${nodeId}`;

interface NodeActor {
  getSnapshot(): unknown;
  send(event: NodeEvent): void;
}
const snapshotOf = (actor: NodeActor) => actor.getSnapshot() as SnapshotFrom<typeof nodeMachine>;

/**
 * Handles a heartbeat. In a steady session it only stores the time, without a transition of the machine, because an idle large cluster
 * does nothing else. A node with an outdated heartbeat period is asked for a new session.
 */
export function handleHeartbeat(actor: NodeActor, heartbeat: Omit<HeartbeatEvent, 'type'>): void {
  const { value, context } = snapshotOf(actor);
  const isSteady =
    value === 'active' && heartbeat.session === context.session && heartbeat.engine === undefined;
  if (!isSteady || context.feed?.isSettled(heartbeat.seq) !== true)
    return actor.send({ type: 'heartbeat', ...heartbeat });
  context.lastHeartbeat.at = context.clock.now();
  context.engine(undefined);
  if (context.period !== context.heartbeatPeriod() && context.mayRenew())
    context.send(promptFor(context.term));
}

/** Notifies a node's actor of missing heartbeats. Called twice a period from one timer for all nodes. */
export function checkHeartbeats(actor: NodeActor): void {
  const { value, context } = snapshotOf(actor);
  const { lastHeartbeat, period, clock } = context;
  if (value === 'active' && clock.now() - lastHeartbeat.at >= period.everyMs * lateHeartbeats)
    actor.send({ type: 'overdue' });
}

const silentStates: readonly unknown[] = ['unseen', 'unheard', 'late', 'suspect', 'behind', 'lost'];

/** Whether a node is silent, and about to be declared down. */
export const isSilent = (actor: NodeActor | undefined): boolean =>
  actor !== undefined && silentStates.includes(snapshotOf(actor).value);
