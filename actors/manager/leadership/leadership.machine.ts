import { type ActorRefFrom, assign, fromCallback, fromPromise, setup } from 'xstate';
import { backoffMs } from '../../../lib/async.ts';
import type { Report } from '../../../lib/report.ts';
import { inScope } from '../../../lib/scopes.ts';
import { provided, providedCallback, providedStep } from '../../../supervisors/provided.ts';
import { termMs } from './quorum.ts';

export interface LeadershipSteps {
  /** Returns a random number in [0, 1), which spreads the attempts of several followers. */
  readonly random: () => number;
  /** Returns the time since a leader's last heartbeat, or since this manager began, ms. */
  readonly silenceMs: () => number;
  readonly isAlone: () => boolean;
  /** Brings this manager's replica to the end of the log. */
  readonly catchUp: (scope: AbortSignal) => Promise<void>;
  /** Keeps the replica at the end of the log until the returned function is called. */
  readonly follow: () => () => void;
  /** Resolves when this manager's replica has the record `index`. Rejects after a short timeout. */
  readonly reach: (index: number) => Promise<void>;
  /** Polls the other managers, and resolves with whether a majority receives no leader's heartbeats. */
  readonly preVote: (scope: AbortSignal) => Promise<boolean>;
  /** Writes the record that names this node leader; rejects when another manager was first. */
  readonly claim: (scope: AbortSignal) => Promise<void>;
  /** Runs the leader's actors until the returned function is called. Calls `deposed` when another manager leads. */
  readonly lead: (deposed: () => void) => () => void;
  readonly report: Report;
}
export type LeadershipEvent =
  | { readonly type: 'deposed' }
  /** The log and this manager's state contradict each other. */
  | { readonly type: 'contradicted' }
  | { readonly type: 'heartbeat' }
  /**
   * The leader has stepped down. `next` is the successor that it has named: this manager, another one, or none ('any'). The successor
   * claims leadership as soon as it has the leader's last record, `index`.
   */
  | { readonly type: 'released'; readonly next: 'self' | 'other' | 'any'; readonly index: number };
interface Context {
  readonly scope: AbortSignal;
  readonly failures: number;
  /** The last record of a leader that has named this manager. */
  readonly lastIndex: number;
}

/** The longest random pause before an attempt to lead after a leader has stepped down, ms. */
const hurryMsMax = 30;
/** How long a leader's named successor has to claim leadership before the other managers try to lead, ms. */
const successionMs = 400;
/** The pause between two attempts to lead, ms: `least` plus a random part of `spread`. */
const retryMs = { least: 200, spread: 400 } as const;
/** From this many consecutive failures on, a warning is logged. Fewer failures are normal: another manager won, or the log is starting. */
const failuresBeforeWarning = 3;

/** Returns the rest of the election timeout. If the timeout ran out before this manager began to follow the log, it starts again. */
const silenceLeft = (silentMs: number): number =>
  silentMs < termMs.silence ? termMs.silence - silentMs : termMs.silence;

const errorOf = ({ event }: { event: { error: unknown } }): string => String(event.error);
const recordFailure = ['countFailure', { type: 'reportFailure', params: errorOf }] as const;

/** Wraps a step as an actor that is aborted when its state exits or the manager stops. */
const step = <T>(work: (scope: AbortSignal) => Promise<T>) =>
  fromPromise<T, Context>(({ input, signal }) => inScope([signal, input.scope], work));

/**
 * Leadership of the log: catch up, follow while a leader sends heartbeats, otherwise claim the next epoch, lead. The claim is a record
 * like any other, so the log's compare-and-swap lets one manager win. A single manager claims at once.
 */
export const leadershipMachine = setup({
  types: { context: {} as Context, events: {} as LeadershipEvent, input: {} as AbortSignal },
  actors: {
    catchUp: providedStep<void, Context>(),
    follow: providedCallback<LeadershipEvent>(),
    preVote: providedStep<boolean, Context>(),
    reach: providedStep<void, Context>(),
    claim: providedStep<void, Context>(),
    lead: providedCallback<LeadershipEvent>(),
  },
  actions: {
    countFailure: assign({ failures: ({ context }) => context.failures + 1 }),
    reportFailure: provided<string>(),
  },
  guards: {
    isNext: ({ event }, who: 'self' | 'other') => event.type === 'released' && event.next === who,
    isAlone: () => false,
    /** Passes if a leader's heartbeat has arrived within the election timeout. */
    hears: () => false,
  },
  delays: { backoff: 0, silence: 0, hurry: 0, succession: 0, retry: 0 },
}).createMachine({
  id: 'leadership',
  context: ({ input }) => ({ scope: input, failures: 0, lastIndex: 0 }),
  initial: 'catchingUp',
  states: {
    catchingUp: {
      invoke: {
        src: 'catchUp',
        input: ({ context }) => context,
        onDone: [{ guard: 'isAlone', target: 'claiming' }, { target: 'following' }],
        onError: { target: 'resting', actions: recordFailure },
      },
    },
    following: {
      invoke: { src: 'follow' },
      initial: 'listening',
      on: {
        heartbeat: '.listening',
        released: [
          {
            guard: { type: 'isNext', params: 'self' },
            target: '.succeeding',
            actions: assign({ lastIndex: ({ event }) => event.index }),
          },
          { guard: { type: 'isNext', params: 'other' }, target: '.deferring' },
          { target: '.hurrying' },
        ],
        contradicted: 'catchingUp',
      },
      states: {
        listening: {
          after: {
            silence: [
              { guard: 'hears', target: 'listening', reenter: true },
              { target: 'preVoting' },
            ],
          },
        },
        /** The leader has stepped down without naming a successor, so every follower tries to lead soon. */
        hurrying: { after: { hurry: 'preVoting' } },
        /** No pre-vote is needed, because the leader itself has announced the end of its term. */
        succeeding: {
          invoke: {
            src: 'reach',
            input: ({ context }) => context,
            onDone: '#leadership.claiming',
            onError: 'preVoting',
          },
        },
        /** The leader has named another manager, which gets time to claim leadership. */
        deferring: { after: { succession: 'preVoting' } },
        preVoting: {
          invoke: {
            src: 'preVote',
            input: ({ context }) => context,
            onDone: [
              { guard: ({ event }) => event.output, target: '#leadership.claiming' },
              { target: 'pausing' },
            ],
            // the log is unreachable, or this manager is disconnected: it tries again unless a leader appears
            onError: 'pausing',
          },
        },
        pausing: { after: { retry: 'preVoting' } },
      },
    },
    claiming: {
      invoke: {
        src: 'claim',
        input: ({ context }) => context,
        onDone: 'leading',
        onError: [
          { guard: 'isAlone', target: 'resting', actions: recordFailure },
          { target: 'following.pausing', actions: recordFailure },
        ],
      },
    },
    leading: {
      entry: assign({ failures: 0 }),
      invoke: { src: 'lead' },
      on: { deposed: 'catchingUp' },
    },
    resting: { after: { backoff: 'catchingUp' } },
  },
});

/** Returns `leadershipMachine` bound to one manager's steps. */
export const leadershipLogic = (steps: LeadershipSteps): typeof leadershipMachine =>
  leadershipMachine.provide({
    actors: {
      catchUp: step(steps.catchUp),
      follow: fromCallback(steps.follow),
      preVote: step((scope) => steps.catchUp(scope).then(() => steps.preVote(scope))),
      reach: fromPromise(({ input }) => steps.reach(input.lastIndex)),
      claim: step(steps.claim),
      lead: fromCallback(({ sendBack }) => steps.lead(() => sendBack({ type: 'deposed' }))),
    },
    actions: {
      reportFailure: ({ context }, error) => {
        if (context.failures < failuresBeforeWarning) steps.report('leadership_delayed', { error });
        else steps.report('leadership_failed', { error }, 'warn');
      },
    },
    guards: { isAlone: steps.isAlone, hears: () => steps.silenceMs() < termMs.silence },
    delays: {
      backoff: ({ context }) => backoffMs({ firstMs: 50, maxMs: 2_000 }, context.failures + 1),
      silence: () => silenceLeft(steps.silenceMs()) + steps.random() * termMs.silenceJitter,
      hurry: () => steps.random() * hurryMsMax,
      succession: () => successionMs + steps.random() * hurryMsMax,
      retry: () => retryMs.least + steps.random() * retryMs.spread,
    },
  });

/** Notifies the machine of a leader's heartbeat. The state `listening` needs no event, because it checks `silenceMs` at its timeout. */
export function noteLeader(actor: ActorRefFrom<typeof leadershipMachine>): void {
  if (!actor.getSnapshot().matches({ following: 'listening' })) actor.send({ type: 'heartbeat' });
}
