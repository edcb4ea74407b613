import { assign, fromPromise, setup } from 'xstate';
import { daemonFault, errorText, Fault } from '../../../domain/common/errors.ts';
import type { JoinRequest } from '../../../domain/managers/membership/requests.ts';
import { provided, providedStep } from '../../../supervisors/provided.ts';
import {
  type Course,
  courseOf,
  courses,
  hasCapacityFor,
  type MembershipChange,
  type MembershipFacts,
  type MembershipSteps,
} from './changes.ts';
import { initialStatus, type NodeStatus, nextStatus, type PartEvent } from './status.ts';
import { dockerTexts } from './swarm-texts.ts';

// The state machine that queues changes of this node's swarm membership (init, join, leave, unlock and so on) and runs them one at a time.
// A change's "course" is how it is handled: the name of the state that carries it out, 'nothing', or the `Fault` that refuses it.
// The "facts" are what decides the course, such as the identity on the disk. The "parts" are the node's agent, manager and their helpers.

/** A requested change. Its result is reported under `id`, which is absent if no caller waits for the result. */
export interface RequestedChange {
  readonly change: MembershipChange;
  readonly id?: number | undefined;
}
/** The end of a change. It has failed if there is an error. */
export interface ChangeEnd {
  readonly id: number | undefined;
  readonly result?: unknown;
  readonly error?: unknown;
}
/** A change that is under way. */
export interface CurrentChange extends RequestedChange {
  /** How the change is handled: the name of the state that carries it out, such as `leaving`. */
  readonly course: Course;
}

export type MembershipEvent =
  | ({ readonly type: 'change' } & RequestedChange)
  /** The node's identity has been read from its disk. */
  | { readonly type: 'begin' }
  | PartEvent;

interface Context {
  /** The facts after the last event. */
  readonly facts: MembershipFacts;
  readonly status: NodeStatus;
  /** Changes that wait for their turn, the oldest first. */
  readonly waiting: readonly RequestedChange[];
  /** The change in progress. Undefined if there is none, or if no caller waits for its end. */
  readonly current: CurrentChange | undefined;
}

/** Time that a client waits for a join, ms, as with Docker's daemon; the join continues afterwards. */
export const joinTimeoutMs = 20_000;

const outside: MembershipFacts = {
  identity: undefined,
  isLocked: false,
  isConnected: false,
  leaveWarning: '',
};

/** Returns how to handle the next waiting change, or undefined while none waits. */
function nextCourse({ waiting, facts }: Context, isJoining: boolean): Course | undefined {
  const [next] = waiting;
  return next && courseOf(next.change, facts, isJoining);
}

const membership = setup({
  types: {
    context: {} as Context,
    events: {} as MembershipEvent,
    tags: {} as 'replacing' | 'joining',
  },
  actors: {
    perform: providedStep<unknown, CurrentChange | undefined>(),
    join: providedStep<void, JoinRequest | undefined>(),
    comeUp: providedStep(),
  },
  actions: {
    /** Reads the facts again. */
    refreshFacts: assign({}),
    report: provided<ChangeEnd>(),
    enqueue: assign(({ context }, { change, id }: RequestedChange) => ({
      waiting: [...context.waiting, { change, id }],
    })),
    dequeue: assign(({ context }) => {
      const [next, ...waiting] = context.waiting;
      const course = nextCourse(context, false);
      return { waiting, current: next && course && { ...next, course } };
    }),
    drop: assign(({ context }) => ({ waiting: context.waiting.slice(1) })),
    /** Forgets the current change, once its caller has the result. */
    release: assign({ current: undefined }),
    /** Updates the node's status with an event from one of its parts, such as the agent or the manager. */
    note: assign(({ context }, event: PartEvent) => ({
      status: nextStatus(context.status, event),
    })),
    noteJoinFailure: assign(({ context }, { error }: { readonly error: unknown }) => ({
      status: { ...context.status, joinError: error === undefined ? '' : errorText(error) },
    })),
  },
  guards: {
    isOutside: ({ context }) => context.facts.identity === undefined,
    isLocked: ({ context }) => context.facts.isLocked,
    hasCapacity: ({ context }, { change }: RequestedChange) =>
      hasCapacityFor(change, context.waiting),
    isAwaited: ({ context }) => context.current !== undefined,
    leadsTo: ({ context }, course: Course) => nextCourse(context, false) === course,
    hasWaiting: ({ context }) => context.waiting.length > 0,
    /** Passes if the next change is a leave that cancels the background join, unless that join has just succeeded. */
    leavesJoin: ({ context }) =>
      context.facts.identity === undefined && nextCourse(context, true) === 'leaving',
  },
  delays: { joinTimeout: joinTimeoutMs },
});

/** Returns the transition that reports and drops the next change, because it has nothing to do or is refused. */
const decline = (isJoining: boolean) =>
  ({
    guard: 'hasWaiting',
    actions: [
      {
        type: 'report',
        params: ({ context }: { readonly context: Context }) => {
          const error = nextCourse(context, isJoining);
          return { id: context.waiting[0]?.id, ...(error instanceof Fault && { error }) };
        },
      },
      'drop',
    ],
  }) as const;

/** The config of the idle states, which start the next waiting change. */
const resting = membership.createStateConfig({
  always: [
    ...courses.map((course) => ({
      guard: { type: 'leadsTo' as const, params: course },
      target: `#membership.${course}`,
      actions: 'dequeue' as const,
    })),
    decline(false),
  ],
});

interface EndEvent {
  readonly output?: unknown;
  readonly error?: unknown;
}
/** The transition that reports the end of the current change. */
const ended = {
  target: '#membership.settled',
  actions: [
    {
      type: 'report',
      params: ({ context, event }: { readonly context: Context; readonly event: EndEvent }) => ({
        id: context.current?.id,
        result: event.output,
        error: event.error,
      }),
    },
    'release',
  ],
} as const;

/** The config of the states that carry out a change. Other changes wait for its end. */
const changing = membership.createStateConfig({
  invoke: {
    src: 'perform',
    input: ({ context }) => context.current,
    onDone: ended,
    onError: ended,
  },
});

/** The config of the states that replace parts of the node. Clients wait for as long as that takes. */
const replacing = membership.createStateConfig({ ...changing, tags: 'replacing' });

/**
 * This node's membership in a swarm. Changes are made one at a time, in the order of their requests; a join that takes too
 * long continues in the background, where a leave can cancel it. After each change the next state is chosen from what is on the disk,
 * so a failed change leaves the node either unchanged or with the steps that were completed.
 */
export const membershipMachine = membership.createMachine({
  id: 'membership',
  context: { facts: outside, status: initialStatus, waiting: [], current: undefined },
  initial: 'starting',
  on: {
    change: [
      {
        guard: { type: 'hasCapacity', params: ({ event }) => event },
        actions: ['refreshFacts', { type: 'enqueue', params: ({ event }) => event }],
      },
      {
        actions: {
          type: 'report',
          params: ({ event }) => ({
            id: event.id,
            error: daemonFault('ResourceExhausted', dockerTexts.tooManyChanges),
          }),
        },
      },
    ],
    'part.*': { actions: { type: 'note', params: ({ event }) => event } },
  },
  states: {
    starting: { on: { begin: 'settled' } },
    /** Chooses the idle state that matches what is on the disk now. */
    settled: {
      entry: 'refreshFacts',
      always: [
        { guard: 'isOutside', target: 'none' },
        { guard: 'isLocked', target: 'locked' },
        { target: 'member' },
      ],
    },
    none: resting,
    locked: resting,
    member: resting,
    initializing: changing,
    forcingNewCluster: changing,
    rejoining: changing,
    leaving: changing,
    /** `docker swarm unlock` on a node that is not locked. */
    refusingUnlock: changing,
    /** `natswarm follow`: a diverged manager archives its state, and adopts that of the others. */
    following: replacing,
    changingRole: replacing,
    /** The machine's address has changed. */
    moving: replacing,
    unlocking: {
      invoke: {
        src: 'perform',
        input: ({ context }) => context.current,
        onDone: 'comingUp',
        onError: ended,
      },
    },
    /** The manager is unlocked, and starts. */
    comingUp: {
      invoke: {
        src: 'comeUp',
        onDone: ended,
        onError: ended,
      },
    },
    joining: {
      tags: 'joining',
      invoke: {
        src: 'join',
        input: ({ context: { current } }) =>
          current?.change.kind === 'join' ? current.change.request : undefined,
        onDone: ended,
        onError: [
          { guard: 'isAwaited', ...ended },
          {
            target: 'settled',
            actions: { type: 'noteJoinFailure', params: ({ event }) => ({ error: event.error }) },
          },
        ],
      },
      initial: 'awaited',
      states: {
        awaited: {
          after: {
            joinTimeout: {
              target: 'background',
              actions: [
                'refreshFacts',
                {
                  type: 'report',
                  params: ({ context }) => ({
                    id: context.current?.id,
                    error: daemonFault('Unavailable', dockerTexts.joinTimeout, 'join-continues'),
                  }),
                },
                'release',
              ],
            },
          },
        },
        /** The client has got a timeout, but the join continues. A leave cancels the join; other changes are refused or have no effect. */
        background: {
          always: [
            {
              guard: 'leavesJoin',
              target: '#membership.settled',
              actions: [
                { type: 'noteJoinFailure', params: { error: undefined } },
                { type: 'report', params: ({ context }) => ({ id: context.waiting[0]?.id }) },
                'drop',
              ],
            },
            decline(true),
          ],
        },
      },
    },
  },
});

/** How the machine reaches the node. */
export interface MembershipPorts {
  readonly steps: MembershipSteps;
  readonly facts: () => MembershipFacts;
  readonly report: (end: ChangeEnd) => void;
}

/** Returns the membership machine, wired to the node's real steps. */
export const provideMembership = ({ steps, facts, report }: MembershipPorts) =>
  membershipMachine.provide({
    actors: {
      perform: fromPromise<unknown, CurrentChange | undefined>(({ input }) =>
        perform(steps, input),
      ),
      join: fromPromise<void, JoinRequest | undefined>(async ({ input, signal }) => {
        if (input !== undefined) await steps.join(input, signal);
      }),
      comeUp: fromPromise(() => steps.comeUp()),
    },
    actions: {
      refreshFacts: assign(() => ({ facts: facts() })),
      report: (_, end) => report(end),
    },
  });

async function perform(
  steps: MembershipSteps,
  current: CurrentChange | undefined,
): Promise<unknown> {
  if (current === undefined) return undefined;
  const { change, course } = current;
  switch (change.kind) {
    case 'init':
      return course === 'forcingNewCluster'
        ? steps.forceNewCluster(change.request)
        : steps.init(change.request);
    // A first join has its own actor. A join that arrives here is from a member whose certificate is no longer accepted.
    case 'join':
      return steps.rejoin(change.request);
    case 'leave':
      return steps.leave();
    case 'unlock':
      return course === 'refusingUnlock' ? steps.refuseUnlock() : steps.unlock(change.key);
    case 'follow':
      return steps.follow();
    case 'role':
      return steps.changeRole(change.role);
    case 'move':
      return steps.move(change.addresses);
  }
}
