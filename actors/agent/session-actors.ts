import { fromCallback, fromPromise } from 'xstate';
import {
  type Assign,
  assignFrom,
  type Heartbeat,
  type Hello,
  type HelloReply,
  helloReplyFrom,
  type LeaderTerm,
  leaderTermFrom,
} from '../../bus/protocol.ts';
import { subjects } from '../../bus/subjects.ts';
import type { EngineProblem } from '../../domain/orchestration/sessions/engine-status.ts';
import { searchMs } from '../../domain/orchestration/sessions/leader-search.ts';
import { wireFormat } from '../../domain/store/format/formats.ts';
import type { NodeDescription } from '../../domain/model/objects.ts';
import type { Runtime } from '../../lib/runtime.ts';
import { inScope } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import { shortErrorText } from './task-status.ts';
import type { TermGate } from './term-gate.ts';

// The actors that the session machine (session.machine.ts) invokes. A session is the agent's registration with the leader. It opens
// with a "hello" request, after which the leader sends the full set of assignments and then numbered increments.

export interface SessionPorts extends UplinkPorts, Pick<Runtime, 'newId' | 'wallNow'> {
  readonly describe: (signal: AbortSignal) => Promise<NodeDescription>;
  /** Returns why the engine is unavailable, or undefined while it responds. */
  readonly engine: () => EngineProblem | undefined;
  readonly gate: TermGate;
  readonly boot?: string;
  readonly onCloned?: (reason: string) => void;
  readonly featureLevel: number;
  /** Returns the keys of the cached task templates, which a leader in this generation of the state log need not send again. */
  readonly templates: (generation: number) => readonly string[];
  /** Returns the signal that is aborted when the actor's current incarnation exits. */
  readonly scope: () => AbortSignal;
  /** Receives every assignment of this session, in order and without gaps. */
  readonly onAssign: (assign: Assign) => void;
  /** Receives the ID of the session that the leader has accepted, and undefined when it has ended. */
  readonly onSession: (session: string | undefined, heartbeatMs?: number) => void;
}
export type SessionEvent =
  | { readonly type: 'bus'; readonly connected: boolean }
  | { readonly type: 'assign'; readonly assign: Assign }
  /** A new leader has announced its term. */
  | { readonly type: 'notice'; readonly epoch: LeaderTerm }
  /** The full set is needed again. */
  | { readonly type: 'resync' }
  /** The engine has become unavailable or has recovered. */
  | { readonly type: 'engine' }
  /** The node's description may have changed. */
  | { readonly type: 'refresh' };

export interface SessionContext {
  readonly session: string;
  /** The session ID that the last hello carried. Heartbeats between two sessions use it, because the leader still knows that ID. */
  readonly lastSession: string;
  /** Number of the last assignment; 0 before the full set. */
  readonly seq: number;
  /** Whether parts of the full set are missing. */
  readonly isSetOpen: boolean;
  readonly description: NodeDescription | undefined;
  /** Whether the hello was sent without waiting for a new description. */
  readonly isOutdated: boolean;
  readonly heartbeatMs: number;
  /** Failures since the session was last steady. */
  readonly failures: number;
  /** The newest term that was announced. */
  readonly noticed: LeaderTerm | undefined;
}

/** Returns a hello's timeout, which depends on the number of earlier failures, ms. */
const helloLimitMs = (failures: number): number =>
  searchMs.hello[Math.min(failures, searchMs.hello.length - 1)] ?? 0;
/** Share of the interval by which heartbeats are spread, in both directions. */
const heartbeatJitter = 0.1;
/** Nodes send their heartbeats at multiples of this time, ms: the leader and its server wake up once for many of them. */
const heartbeatMomentMs = 250;

/** Returns the delay `ms`, rounded so that the heartbeat falls on a multiple of `heartbeatMomentMs`. Short delays are not rounded. */
export function untilHeartbeat(ms: number, wallNow: number): number {
  if (ms < 3 * heartbeatMomentMs) return ms;
  const at = wallNow + ms;
  return Math.round(at / heartbeatMomentMs) * heartbeatMomentMs - wallNow;
}

/**
 * Calls `end` when the scope is aborted or the returned function is called. Both remove the abort listener, because the scope outlives
 * sessions and would otherwise collect listeners.
 */
function onScopeEnd(scope: AbortSignal, end: () => void): () => void {
  const close = (): void => {
    scope.removeEventListener('abort', close);
    end();
  };
  scope.addEventListener('abort', close, { once: true });
  return close;
}

/** Turns messages of the bus into events; its subscriptions outlive reconnects. */
const busEvents = ({ bus, nodeId, gate, scope, log }: SessionPorts) =>
  fromCallback<SessionEvent>(({ sendBack }) => {
    const off = [
      bus.onConnection((connected) => sendBack({ type: 'bus', connected })),
      bus.subscribe(subjects.node(nodeId, 'assign'), ({ body, subject }) => {
        const assign = assignFrom(body);
        if (assign === undefined) log('message_not_understood', { subject });
        else if (gate.isStale(assign)) log('stale_assignment', {});
        else sendBack({ type: 'assign', assign });
      }),
      bus.subscribe(subjects.leader, ({ body }) => {
        const epoch = leaderTermFrom(body);
        if (epoch !== undefined && gate.isNew(epoch)) sendBack({ type: 'notice', epoch });
      }),
    ];
    sendBack({ type: 'bus', connected: bus.isConnected() });
    return onScopeEnd(scope(), () => {
      for (const unsubscribe of off.splice(0)) unsubscribe();
    });
  });

type HeartbeatEvent =
  /** The assignment with this number was applied. */
  { readonly type: 'taken'; readonly seq: number } | { readonly type: 'now' };

/** Returns the `engine` field for messages to the leader. It is set only while the engine is unavailable. */
const engineIn = ({ engine }: SessionPorts): { readonly engine?: EngineProblem } => {
  const problem = engine();
  return problem === undefined ? {} : { engine: problem };
};

function sendHeartbeat(ports: SessionPorts, session: string, seq: number): void {
  const body: Heartbeat = { session, seq, ...engineIn(ports) };
  ports.bus.publish(subjects.agent(ports.nodeId, 'beat'), body);
}

/** Calls `beat` at the interval of heartbeats, until the returned function is called. */
function repeat(
  { clock, random, scope, wallNow }: SessionPorts,
  everyMs: number,
  beat: () => void,
): () => void {
  let timer: number;
  const next = (): void => {
    const spread = 1 + heartbeatJitter * (2 * random() - 1);
    timer = clock.setTimeout(
      () => {
        beat();
        next();
      },
      untilHeartbeat(everyMs * spread, wallNow()),
    );
  };
  next();
  return onScopeEnd(scope(), () => clock.clearTimeout(timer));
}

/** Sends periodic heartbeats, and an extra heartbeat after each assignment. The leader waits for it before the next assignment. */
const heartbeats = (ports: SessionPorts) =>
  fromCallback<HeartbeatEvent, SessionContext>(({ input, receive }) => {
    let { seq } = input;
    const heartbeat = (): void => sendHeartbeat(ports, input.session, seq);
    receive((event) => {
      if (event.type === 'taken') seq = event.seq;
      heartbeat();
    });
    // Assignments that arrived before the reply to the hello are acknowledged now.
    if (seq > 0) heartbeat();
    return repeat(ports, input.heartbeatMs, heartbeat);
  });

/** Sends heartbeats between two sessions. They acknowledge no assignment. */
const keepAlive = (ports: SessionPorts) =>
  fromCallback<HeartbeatEvent, { readonly everyMs: number; readonly session: () => string }>(
    ({ input: { everyMs, session } }) =>
      everyMs > 0 ? repeat(ports, everyMs, () => sendHeartbeat(ports, session(), 0)) : undefined,
  );

/** Describes the node. While the engine is unavailable, the last description is reused, because a request may hang for long. */
const describe = ({ describe: describeNode, engine, scope }: SessionPorts) =>
  fromPromise<NodeDescription, SessionContext>(async ({ input: { description }, signal }) =>
    description !== undefined && engine() !== undefined
      ? description
      : inScope([signal, scope()], describeNode),
  );

/** The leader's reply if it accepts the session. Otherwise, whether the hello failed because the bus is disconnected. */
export type HelloResult =
  | Extract<HelloReply, { readonly ok: true }>
  | { readonly ok: false; readonly isDisconnected: boolean };

/** Sends a hello and resolves with the outcome. Logs a refusal or a missing reply, and calls `onCloned` if this node is a clone. */
const hello = (ports: SessionPorts) =>
  fromPromise<HelloResult, SessionContext>(async ({ input, signal }) => {
    const { bus, nodeId, gate, featureLevel, log } = ports;
    const { session, description, failures } = input;
    if (description === undefined) throw new Error('hello without a description');
    const { generation } = gate.highest;
    const templates = ports.templates(generation);
    const body: Hello = {
      session,
      description,
      wire: wireFormat.version,
      featureLevel,
      ...(ports.boot !== undefined && { boot: ports.boot }),
      ...(templates.length > 0 && { has: { generation, templates } }),
      ...engineIn(ports),
    };
    try {
      const response = await bus.request(
        subjects.agent(nodeId, 'hello'),
        body,
        helloLimitMs(failures),
      );
      const reply = helloReplyFrom(response);
      if (reply?.ok === true && !gate.isStale(reply)) return reply;
      const error = reply?.ok === false ? reply.error.message : 'stale or unknown answer';
      // The leader replies with this code if another machine runs with this node's identity.
      if (reply?.ok === false && reply.error.code === 'AlreadyExists') ports.onCloned?.(error);
      if (!signal.aborted) log('hello_refused', { error: shortErrorText(error) }, 'warn');
    } catch (error) {
      if (!bus.isConnected()) return { ok: false, isDisconnected: true };
      if (!signal.aborted) log('hello_unanswered', { error: shortErrorText(error) });
    }
    return { ok: false, isDisconnected: false };
  });

/** Returns the actors that the session machine invokes, bound to the agent's ports. */
export const sessionActors = (ports: SessionPorts) => ({
  busEvents: busEvents(ports),
  heartbeats: heartbeats(ports),
  keepAlive: keepAlive(ports),
  describe: describe(ports),
  hello: hello(ports),
});
