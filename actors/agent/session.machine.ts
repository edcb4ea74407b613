import { assign, sendTo, setup } from 'xstate';
import { type Assign, isNewer, type LeaderTerm } from '../../bus/protocol.ts';
import { searchMs } from '../../domain/orchestration/sessions/leader-search.ts';
import type { NodeDescription } from '../../domain/model/objects.ts';
import { sameJson } from '../../domain/common/same-data.ts';
import { provided } from '../../supervisors/provided.ts';
import { retryPauseMs } from './uplink.ts';
import {
  type HelloResult,
  type SessionContext,
  type SessionEvent,
  type SessionPorts,
  sessionActors,
} from './session-actors.ts';
import { shortErrorText } from './task-status.ts';

/** Interval at which the description is checked, ms (swarm-compat §4.6). */
const describeEveryMs = 20_000;
/** Timeouts of a description and of the full set, ms. */
const describeLimitMs = searchMs.description;
const fullSetLimitMs = 5_000;
/** How long a hello waits for a new description, ms. The hello is then sent with the previous description (see `postpone`). */
const describeWaitMs = 1_000;

const connection = ({ event }: { event: Extract<SessionEvent, { type: 'bus' }> }) => event;
const assigned = ({ event }: { event: Extract<SessionEvent, { type: 'assign' }> }) => event.assign;
const isNext = { type: 'isNext' as const, params: assigned };
const applyAssignments = { type: 'applyAssignments' as const, params: assigned };
const outputOf = ({ event }: { event: { output: HelloResult } }) => event.output;

/**
 * The node's session with the leader. It opens with a "hello" request, which carries the node's description. The leader then sends the
 * "full set" of the node's task assignments, followed by numbered increments, and the node sends heartbeats.
 *
 * The states are `connecting` (no bus connection), `greeting` (pause, describe the node, send the hello) and `active` (in session).
 *
 * A failure, such as a gap in the numbers or another session's assignment, leads to a new hello after a pause that grows with each
 * failure. A newer leader, the leader's request for a hello and a lost connection do not count as failures. They follow planned events,
 * such as a renewed certificate or a manager that stops, and the node must be back before the leader declares it down.
 */
export const sessionMachine = setup({
  types: { context: {} as SessionContext, events: {} as SessionEvent },
  actors: {} as ReturnType<typeof sessionActors>,
  actions: {
    countFailure: assign({ failures: ({ context }) => context.failures + 1 }),
    forgetFailures: assign({ failures: 0 }),
    // Selects the short, random pause of a first failure. A leader is waiting, so the pause only spreads the hellos of many nodes.
    spread: assign({ failures: 1 }),
    openSession: assign({ session: '', seq: 0, isSetOpen: true }),
    closeSession: assign({ session: '', seq: 0, isSetOpen: true }),
    describeNode: assign((_, description: NodeDescription) => ({ description })),
    // The hello goes out with the previous description, which is checked again as soon as the session is open.
    postpone: assign({ isOutdated: true }),
    catchUp: assign({ isOutdated: false }),
    accept: assign((_, reply: HelloResult) => (reply.ok ? { heartbeatMs: reply.heartbeatMs } : {})),
    applyNotice: assign((_, epoch: LeaderTerm) => ({ noticed: epoch })),
    // Records an assignment's number. The full set may come in several parts, of which all but the last have `more`.
    count: assign((_, { seq, full, more }: Assign) => ({ seq, isSetOpen: full && more })),
    confirm: sendTo('heartbeats', (_, { seq }: Assign) => ({ type: 'taken', seq })),
    heartbeatNow: sendTo('heartbeats', { type: 'now' }),
    // Stores the leader's term, so that messages of older leaders are rejected.
    obey: provided<HelloResult>(),
    applyAssignments: provided<Assign>(),
    // These two tell the rest of the agent that the session has opened or ended.
    announce: provided(),
    renounce: provided(),
    note: provided<{ event: string; cause?: unknown }>(),
  },
  guards: {
    isConnected: (_, { connected }: { connected: boolean }) => connected,
    // A disconnect before the first assignment counts as a failure, because the full set itself may be what breaks the connection.
    isCutShort: ({ context }, { connected }: { connected: boolean }) =>
      !connected && context.seq === 0,
    isNews: ({ context: { noticed } }, epoch: LeaderTerm) =>
      noticed === undefined || isNewer(epoch, noticed),
    // Passes for this session's next assignment, if it is of the expected kind: a part of the full set, or after that an increment.
    isNext: ({ context }, { session, seq, full }: Assign) =>
      session !== '' &&
      session === context.session &&
      seq === context.seq + 1 &&
      full === context.isSetOpen,
    isAccepted: (_, reply: HelloResult) => reply.ok,
    isDisconnected: (_, reply: HelloResult) => !reply.ok && reply.isDisconnected,
    isChanged: ({ context }, description: NodeDescription) =>
      !sameJson(description, context.description),
    // An assignment without a session is the leader's request for a hello.
    isPrompt: (_, { session }: Assign) => session === '',
    isDescribed: ({ context }) => context.description !== undefined,
    isOutdated: ({ context }) => context.isOutdated,
    hasNoFullSet: ({ context }) => context.seq === 0,
  },
  delays: {
    backoff: 0,
    describeEvery: describeEveryMs,
    describeWait: describeWaitMs,
    describeLimit: describeLimitMs,
    fullSetLimit: fullSetLimitMs,
  },
}).createMachine({
  id: 'session',
  context: {
    session: '',
    lastSession: '',
    seq: 0,
    isSetOpen: true,
    isOutdated: false,
    description: undefined,
    heartbeatMs: 0,
    failures: 0,
    noticed: undefined,
  },
  invoke: { src: 'busEvents' },
  initial: 'connecting',
  on: {
    bus: [
      {
        guard: { type: 'isConnected', params: connection },
        target: '.greeting',
      },
      // Not a failure: servers close connections when their certificates change, and when they stop.
      { target: '.connecting' },
    ],
    // The first assignment may arrive before the reply to the hello.
    assign: { guard: isNext, actions: [{ type: 'count', params: assigned }, applyAssignments] },
    notice: {
      guard: { type: 'isNews', params: ({ event }) => event.epoch },
      target: '.greeting',
      actions: [{ type: 'applyNotice', params: ({ event }) => event.epoch }, 'spread'],
    },
    resync: { target: '.greeting', actions: 'countFailure' },
  },
  states: {
    connecting: { on: { notice: {}, resync: {} } },
    greeting: {
      // A hello can wait long for the engine or the leader's disk. Heartbeats continue meanwhile, so that the node is not declared down.
      invoke: {
        src: 'keepAlive',
        input: ({ context, self }) => ({
          everyMs: context.heartbeatMs,
          session: () => self.getSnapshot().context.lastSession,
        }),
      },
      initial: 'pausing',
      states: {
        pausing: { after: { backoff: 'describing' } },
        describing: {
          on: { refresh: { target: 'describing', reenter: true } },
          invoke: {
            src: 'describe',
            input: ({ context }) => context,
            onDone: {
              target: 'hailing',
              actions: { type: 'describeNode', params: ({ event }) => event.output },
            },
            onError: [
              { guard: 'isDescribed', target: 'hailing' }, // the engine has failed, so the hello carries the previous description
              {
                target: 'pausing',
                actions: [
                  'countFailure',
                  {
                    type: 'note',
                    params: ({ event }) => ({ event: 'not_described', cause: event.error }),
                  },
                ],
              },
            ],
          },
          after: {
            describeWait: { guard: 'isDescribed', target: 'hailing', actions: 'postpone' },
            describeLimit: { target: 'pausing', actions: 'countFailure' },
          },
        },
        // Sends the hello with a new session ID, and waits for the reply.
        hailing: {
          entry: 'openSession',
          on: { refresh: 'describing' },
          invoke: {
            src: 'hello',
            input: ({ context }) => context,
            onDone: [
              {
                guard: { type: 'isAccepted', params: outputOf },
                target: '#session.active',
                actions: [
                  { type: 'accept', params: outputOf },
                  { type: 'obey', params: outputOf },
                ],
              },
              { guard: { type: 'isDisconnected', params: outputOf }, target: 'pausing' },
              { target: 'pausing', actions: 'countFailure' },
            ],
          },
        },
      },
    },
    active: {
      entry: 'announce',
      exit: ['renounce', 'closeSession'],
      invoke: { id: 'heartbeats', src: 'heartbeats', input: ({ context }) => context },
      on: {
        bus: {
          guard: { type: 'isCutShort', params: connection },
          target: 'connecting',
          actions: 'countFailure',
        },
        engine: { actions: 'heartbeatNow' },
        assign: [
          {
            guard: isNext,
            actions: [
              { type: 'count', params: assigned },
              { type: 'confirm', params: assigned },
              applyAssignments,
            ],
          },
          {
            guard: { type: 'isPrompt', params: assigned },
            target: 'greeting',
            actions: ['spread', { type: 'note', params: { event: 'hello_wanted' } }],
          },
          {
            target: 'greeting',
            actions: ['countFailure', { type: 'note', params: { event: 'assignment_gap' } }],
          },
        ],
      },
      after: {
        // A session that has received no assignment by now has failed. Any other session counts as stable, which resets the backoff.
        fullSetLimit: [
          { guard: 'hasNoFullSet', target: 'greeting', actions: 'countFailure' },
          { actions: 'forgetFailures' },
        ],
      },
      initial: 'steady',
      states: {
        steady: {
          always: { guard: 'isOutdated', target: 'checking', actions: 'catchUp' },
          on: { refresh: 'checking' },
          after: { describeEvery: 'checking' },
        },
        checking: {
          on: { refresh: { target: 'checking', reenter: true } },
          invoke: {
            src: 'describe',
            input: ({ context }) => context,
            onDone: [
              {
                guard: { type: 'isChanged', params: ({ event }) => event.output },
                target: '#session.greeting.hailing',
                actions: { type: 'describeNode', params: ({ event }) => event.output },
              },
              { target: 'steady' },
            ],
            onError: 'steady',
          },
          after: { describeLimit: 'steady' },
        },
      },
    },
  },
});

/** Returns `sessionMachine` with its actors and actions bound to the agent's ports. */
export const sessionLogic = (ports: SessionPorts) => {
  const { gate, newId, random, onAssign, onSession, log } = ports;
  return sessionMachine.provide({
    actors: sessionActors(ports),
    actions: {
      openSession: assign(() => {
        const session = newId();
        return { session, lastSession: session, seq: 0, isSetOpen: true };
      }),
      obey: (_, reply) => {
        if (reply.ok) gate.obey(reply);
      },
      applyAssignments: (_, message) => {
        gate.obey(message);
        onAssign(message);
      },
      announce: ({ context }) => onSession(context.session, context.heartbeatMs),
      renounce: () => onSession(undefined),
      note: (_, { event, cause }) =>
        log(event, cause === undefined ? {} : { error: shortErrorText(cause) }),
    },
    delays: { backoff: ({ context }) => retryPauseMs(context.failures, random()) },
  });
};
