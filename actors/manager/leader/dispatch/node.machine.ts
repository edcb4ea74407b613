import { assertEvent, assign, fromPromise, setup, type SnapshotFrom } from 'xstate';
import type { Assign, Heartbeat, Hello, HelloReply, LeaderTerm } from '../../../../bus/protocol.ts';
import { wireFault } from '../../../../bus/wire-fault.ts';
import type { EngineProblem } from '../../../../domain/orchestration/sessions/engine-status.ts';
import type { HeartbeatPeriod } from '../../../../domain/orchestration/sessions/heartbeat.ts';
import { searchMs } from '../../../../domain/orchestration/sessions/leader-search.ts';
import { newestLevel } from '../../../../domain/store/format/levels.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { provided, providedStep } from '../../../../supervisors/provided.ts';
import { AssignmentFeed, type Parts, promptFor } from './assignment-feed.ts';

/** Shared by the actors of all nodes. */
export interface SessionPorts {
  readonly term: LeaderTerm;
  readonly clock: Pick<Clock, 'now'>;
  /** Returns the heartbeat period. It is the same object until the period changes. */
  readonly heartbeatPeriod: () => HeartbeatPeriod;
  /** Takes a token for renewing a session because of its heartbeat period. Returns false without a token. */
  readonly mayRenew: () => boolean;
  /** Reports whether this leader is connected and has the lease. Only then can a node's silence mean that the node is lost. */
  readonly isReceiving: () => boolean;
  /** Commits the hello; resolves when the node is ready in the store. */
  readonly ready: (nodeId: string, hello: Hello) => Promise<void>;
  /** Receives with each heartbeat of the session why the node's engine is down, or undefined. */
  readonly engine: (nodeId: string, problem: EngineProblem | undefined) => void;
  /** Resolves when the node counts as lost: this leader has no backlog, and the node cannot still be reconnecting since `cutAt`. */
  readonly isGone: (nodeId: string, cutAt: number | undefined, scope: AbortSignal) => Promise<void>;
  /** Commits that the node is down, unless it is heard again before that is proposed. */
  readonly silent: (nodeId: string, scope: AbortSignal) => Promise<void>;
  readonly left: (nodeId: string) => Promise<void>;
  /** Returns the assignments for the session that this hello opens, beginning with the full set. */
  readonly parts: (nodeId: string, hello: Hello) => Parts;
  readonly send: (nodeId: string, assign: Assign) => void;
}
export type NodeEvent =
  | { readonly type: 'hello'; readonly hello: Hello; readonly reply: (reply: HelloReply) => void }
  | ({ readonly type: 'heartbeat' } & Omit<Heartbeat, 'stops'>)
  | { readonly type: 'overdue' }
  | { readonly type: 'changed'; readonly ids: readonly string[] }
  /** The node leaves the swarm. `reply` is called when that is committed. */
  | { readonly type: 'leave'; readonly reply?: () => void }
  /** A manager has closed connections of nodes: a silent node may be searching for another server. */
  | { readonly type: 'excuse' }
  /** This leader's own connection to the bus was lost or is back. */
  | { readonly type: 'bus'; readonly connected: boolean };

interface NodeContext {
  readonly nodeId: string;
  readonly period: HeartbeatPeriod;
  /** When the last heartbeat arrived, on the clock, ms. Written without a transition, because most heartbeats change nothing else. */
  readonly lastHeartbeat: { at: number };
  /** The time of the last "cut", ms: when the node may have lost its connection through no fault of its own, or when the leader began. */
  readonly cutAt: number;
  readonly session: string;
  /** The session's assignments, once its hello is committed. */
  readonly feed: AssignmentFeed | undefined;
}
type NodeInput = Pick<NodeContext, 'nodeId' | 'period' | 'cutAt'>;
type HelloEvent = Extract<NodeEvent, { type: 'hello' }>;
type HeartbeatEvent = Extract<NodeEvent, { type: 'heartbeat' }>;
const heartbeatOf = ({ event }: { event: HeartbeatEvent }) => event;
const changed = {
  actions: {
    type: 'queueChanges' as const,
    params: ({ event }: { event: Extract<NodeEvent, { type: 'changed' }> }) => event.ids,
  },
};
/** Missed heartbeats after which a node is `late`. When other nodes are declared down, a late node already counts as silent. */
const lateHeartbeats = 2;
const noteHeartbeat = { type: 'noteHeartbeat', params: heartbeatOf } as const;
const noteEngine = { type: 'noteEngine', params: heartbeatOf } as const;
/** The transitions for a heartbeat, which ends the node's silence. A node that has missed an assignment is prompted for a new session. */
const heartbeatTransitions = [
  {
    guard: { type: 'stalledHeartbeat', params: heartbeatOf },
    target: '#node.active',
    reenter: true,
    actions: ['prompt', noteHeartbeat, noteEngine, 'recordHeartbeat'],
  },
  {
    guard: { type: 'ownHeartbeat', params: heartbeatOf },
    target: '#node.active',
    reenter: true,
    actions: [noteHeartbeat, noteEngine, 'recordHeartbeat'],
  },
] as const;
/** Transitions of a node with a session, silent or not. */
const inSession = { heartbeat: heartbeatTransitions, changed } as const;

/** Returns since when the node may be searching for a server, or undefined if a heartbeat that was sent after the cut has arrived. */
const reconnectingSince = ({ cutAt, lastHeartbeat, period }: NodeContext): number | undefined =>
  lastHeartbeat.at <= cutAt + period.everyMs ? cutAt : undefined;

/** Waits until a node's silence has no other explanation, and then moves to `lost`. */
const awaitReturn = {
  src: 'isGone',
  input: ({ context }: { context: NodeContext }) => context,
  onDone: '#node.lost',
  onError: '#node.unseen',
} as const;

/**
 * One node as the leader sees it: its session and its silence. The node opens a session with a "hello" request, and then gets the full
 * set of its task assignments, followed by numbered increments. The actor lives as long as the leader; a new leader waits `graceMs` for
 * the hello. A node that sends heartbeats without a session is prompted for one. No node counts as lost while this leader is
 * disconnected or has a backlog of messages, nor while the node may be searching for a server.
 *
 * A node in session that falls silent goes through `active`, `late`, `suspect`, `behind`, `lost` and `down`. A node that sends no hello
 * goes through `unseen`, `unheard`, `lost` and `down`. In `lost`, the node is being declared down in the state log.
 */
export const nodeMachine = setup({
  types: { context: {} as NodeContext, events: {} as NodeEvent, input: {} as NodeInput },
  actors: {
    register: providedStep<HelloEvent, [nodeId: string, NodeEvent]>(),
    isGone: providedStep<void, NodeContext>(),
    declareSilent: providedStep<void, NodeContext>(),
    declareLeft: providedStep<void, [nodeId: string, NodeEvent]>(),
  },
  actions: {
    beginSession: provided<Hello>(),
    open: provided<HelloEvent>(),
    welcome: provided<HelloEvent>(),
    excuse: provided(),
    beginAgain: provided(),
    prompt: provided(),
    noteEngine: provided<HeartbeatEvent>(),
    recordHeartbeat: provided(),
    queueChanges: ({ context }, ids: readonly string[]) => context.feed?.add(ids),
    noteHeartbeat: ({ context }, { seq }: HeartbeatEvent) =>
      // A heartbeat without a number acknowledges everything.
      context.feed?.acknowledge(seq ?? Number.MAX_SAFE_INTEGER),
  },
  guards: {
    // Passes while this leader is disconnected or lacks the lease.
    isDeaf: () => false,
    offBus: (_, params: { connected: boolean }) => !params.connected,
    ownHeartbeat: ({ context }, { session }: HeartbeatEvent) => session === context.session,
    // Passes for a heartbeat of this session which shows that the last assignment got lost.
    stalledHeartbeat: ({ context }, heartbeat: HeartbeatEvent) =>
      heartbeat.session === context.session &&
      heartbeat.seq !== undefined &&
      context.feed?.isLost(heartbeat.seq) === true,
  },
  delays: {
    silence: 0,
    nextHello: searchMs.hello[2] + searchMs.helloPauseMax + searchMs.description,
    grace: ({ context }) => context.period.graceMs,
    // leaves time to handle heartbeats that arrived while this process was busy
    lastCall: ({ context }) => context.period.everyMs / 2,
  },
}).createMachine({
  id: 'node',
  context: ({ input }) => ({
    ...input,
    lastHeartbeat: { at: Number.NEGATIVE_INFINITY },
    session: '',
    feed: undefined,
  }),
  initial: 'unseen',
  on: {
    hello: {
      target: '.registering',
      actions: { type: 'beginSession', params: ({ event }) => event.hello },
    },
    leave: '.leaving',
    excuse: { actions: 'excuse' },
    bus: {
      guard: { type: 'offBus', params: ({ event }) => event },
      target: '.blind',
    },
  },
  states: {
    // This leader receives no messages, so the node's silence means nothing.
    blind: {
      on: {
        bus: [
          { guard: { type: 'offBus', params: ({ event }) => event } },
          { target: 'unseen', actions: 'beginAgain' },
        ],
      },
    },
    // The node has no session, and gets the grace period to send a hello.
    unseen: {
      always: { guard: 'isDeaf', target: 'blind' },
      on: { heartbeat: { actions: 'prompt' } },
      after: { grace: 'unheard' },
    },
    // The grace period has passed without a hello. The node is lost unless its silence has another explanation.
    unheard: {
      on: { heartbeat: { actions: 'prompt' } },
      invoke: awaitReturn,
    },
    registering: {
      invoke: {
        src: 'register',
        input: ({ context, event }) => [context.nodeId, event],
        onDone: {
          target: 'active',
          actions: [
            { type: 'open', params: ({ event }) => event.output },
            { type: 'welcome', params: ({ event }) => event.output },
            'recordHeartbeat',
          ],
        },
        onError: 'unseen',
      },
    },
    active: {
      on: { ...inSession, overdue: 'late' },
    },
    // Heartbeats are overdue. In `late`, `suspect` and `behind`, any heartbeat of the session leads back to `active`.
    late: {
      on: inSession,
      after: { silence: 'suspect' },
    },
    // The heartbeat timeout has passed, but a heartbeat may still be queued in this process.
    suspect: {
      on: inSession,
      after: { lastCall: 'behind' },
    },
    // Waits until this leader has handled its backlog, and the node has had time to reconnect.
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
        input: ({ context, event }) => [context.nodeId, event],
        onDone: 'down',
        onError: 'unseen',
      },
    },
    down: { on: { heartbeat: { target: 'returning', actions: 'prompt' } } },
    // A node that is down sends heartbeats again, so its hello is expected. The wait is bounded, because the hello may never come.
    returning: { on: { heartbeat: { actions: 'prompt' } }, after: { nextHello: 'sessionless' } },
    // The expected hello has not come. Unlike in `returning`, `mayBeBack` is false for the node.
    sessionless: { on: { heartbeat: { actions: 'prompt' } } },
  },
});

/** Returns `nodeMachine` with its actors and actions bound to the dispatcher's ports. All nodes share this logic. */
export function nodeLogic(ports: SessionPorts): typeof nodeMachine {
  const { term, clock } = ports;
  return nodeMachine.provide({
    actors: {
      register: fromPromise(async ({ input: [nodeId, event], signal }) => {
        assertEvent(event, 'hello');
        try {
          await ports.ready(nodeId, event.hello);
          return event;
        } catch (error) {
          if (!signal.aborted) event.reply({ ok: false, error: wireFault(error) });
          throw error;
        }
      }),
      isGone: fromPromise(({ input, signal }) =>
        ports.isGone(input.nodeId, reconnectingSince(input), signal),
      ),
      declareSilent: fromPromise(({ input, signal }) => ports.silent(input.nodeId, signal)),
      declareLeft: fromPromise(async ({ input: [nodeId, event] }) => {
        await ports.left(nodeId);
        if (event.type === 'leave') event.reply?.();
      }),
    },
    actions: {
      beginSession: assign((_, { session }) => ({
        period: ports.heartbeatPeriod(),
        session,
        feed: undefined,
      })),
      open: assign(({ context: { nodeId, session } }, { hello }) => {
        const parts = ports.parts(nodeId, hello);
        const send = (message: Assign): void => ports.send(nodeId, message);
        return { feed: new AssignmentFeed({ term, session, parts, send }) };
      }),
      welcome: ({ context: { period, feed } }, { reply }) => {
        reply({ ok: true, ...term, heartbeatMs: period.everyMs, featureLevel: newestLevel });
        feed?.begin();
      },
      // Counts from the first cut since the last heartbeat, so that repeated cuts do not hide a lost node.
      excuse: assign({ cutAt: ({ context }) => reconnectingSince(context) ?? clock.now() }),
      beginAgain: assign({ cutAt: () => clock.now() }),
      // An assignment of no session: the agent sees a gap, and sends a hello.
      prompt: ({ context }) => ports.send(context.nodeId, promptFor(term)),
      noteEngine: ({ context }, { engine }) => ports.engine(context.nodeId, engine),
      recordHeartbeat: ({ context: { lastHeartbeat } }) => {
        lastHeartbeat.at = clock.now();
      },
    },
    guards: { isDeaf: () => !ports.isReceiving() },
    delays: {
      // The rest of the heartbeat timeout, which counts from the last heartbeat.
      silence: ({ context }) => context.lastHeartbeat.at + context.period.silenceMs - clock.now(),
    },
  });
}

export const nodeAddress = (nodeId: string): string => `manager/leader/nodes/${nodeId}`;

interface NodeActor {
  getSnapshot(): unknown;
  send(event: NodeEvent): void;
}
const snapshotOf = (actor: NodeActor) => actor.getSnapshot() as SnapshotFrom<typeof nodeMachine>;

/**
 * Handles a heartbeat. In a steady session it only stores the time, without a transition of the machine, because an idle large cluster
 * does nothing else. A node with an outdated heartbeat period is prompted for a new session.
 */
export function handleHeartbeat(
  ports: SessionPorts,
  actor: NodeActor,
  heartbeat: Omit<HeartbeatEvent, 'type'>,
): void {
  const { value, context } = snapshotOf(actor);
  const isSteady =
    value === 'active' && heartbeat.session === context.session && heartbeat.engine === undefined;
  if (!isSteady || context.feed?.isSettled(heartbeat.seq) !== true)
    return actor.send({ type: 'heartbeat', ...heartbeat });
  context.lastHeartbeat.at = ports.clock.now();
  ports.engine(context.nodeId, undefined);
  if (context.period !== ports.heartbeatPeriod() && ports.mayRenew())
    ports.send(context.nodeId, promptFor(ports.term));
}

/** Notifies a node's actor of missing heartbeats. Called twice a period from one timer for all nodes. */
export function checkHeartbeats({ clock }: SessionPorts, actor: NodeActor): void {
  const { value, context } = snapshotOf(actor);
  const { lastHeartbeat, period } = context;
  if (value === 'active' && clock.now() - lastHeartbeat.at >= period.everyMs * lateHeartbeats)
    actor.send({ type: 'overdue' });
}

/** Returns the time of a node's last heartbeat, ms, or undefined if it has no session or its heartbeats are overdue. */
export function lastHeartbeatTime(actor: NodeActor | undefined): number | undefined {
  const { value, context } = (actor && snapshotOf(actor)) ?? {};
  return value === 'active' || value === 'registering' ? context?.lastHeartbeat.at : undefined;
}

/** Returns how long a node has been silent while the leader could have heard it, ms. */
export function silentMs({ clock }: SessionPorts, actor: NodeActor | undefined): number {
  if (actor === undefined) return 0;
  const { lastHeartbeat, cutAt } = snapshotOf(actor).context;
  return clock.now() - Math.max(lastHeartbeat.at, cutAt);
}

const undecidedStates: readonly unknown[] = [
  'blind',
  'unseen',
  'unheard',
  'returning',
  'registering',
];

/** Reports whether a node that is down in the store is opening a session, or has not yet had time to open one with this leader. */
export const mayBeBack = (actor: NodeActor | undefined): boolean =>
  actor === undefined || undecidedStates.includes(snapshotOf(actor).value);

const silentStates: readonly unknown[] = ['unseen', 'unheard', 'late', 'suspect', 'behind', 'lost'];

/** Reports whether a node is silent, and about to be declared down. */
export const isSilent = (actor: NodeActor | undefined): boolean =>
  actor !== undefined && silentStates.includes(snapshotOf(actor).value);
