import { type ActorRefFrom, assign, fromCallback, fromPromise, setup } from 'xstate';
import type { Report } from '../../../lib/report.ts';
import { inScope } from '../../../lib/scopes.ts';
import { termMs } from './quorum.ts';

export interface LeadershipInput {
  readonly scope: AbortSignal;
  /** 0 ≤ x < 1; spreads the attempts of several followers. */
  readonly random: () => number;
  /** Time since the last heartbeat of a leader, or since this manager began, ms. */
  readonly silenceMs: () => number;
  readonly isAlone: () => boolean;
  /** Brings this manager's replica to the end of the log. */
  readonly catchUp: (scope: AbortSignal) => Promise<void>;
  /** Keeps the replica there until the returned function is called. */
  readonly follow: () => () => void;
  /** Resolves when this manager has this record. */
  readonly reach: (index: number) => Promise<void>;
  /** Asks the other managers; true when a majority receives no leader's heartbeats. */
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
  /** The leader has stepped down. The manager that it has named claims at once; it needs the record `index` for that. */
  | { readonly type: 'released'; readonly next: 'self' | 'other' | 'any'; readonly index: number };
type Context = LeadershipInput & {
  readonly failures: number;
  /** The last record of a leader that has named this manager. */
  readonly lastIndex: number;
};

/** Random pauses, ms: up to `hurryMsMax` after a leader has stepped down, and `retryMs` between two attempts to lead. */
const hurryMsMax = 30;
/** How long a leader's successor may take until the others try to lead, ms. */
const successionMs = 400;
const retryMs = { least: 200, spread: 400 } as const;
/** From this failure in a row on, a warning is logged. Earlier ones are normal: another manager was faster, or the log is starting. */
const failuresBeforeWarning = 3;

/** The rest of the time of silence. One that ended before this manager followed the log does not count. */
function silenceLeft({ silenceMs }: Context): number {
  const silent = silenceMs();
  return silent < termMs.silence ? termMs.silence - silent : termMs.silence;
}

/** A step that ends with its state, or with the manager. */
const step = <T>(work: (input: Context, scope: AbortSignal) => Promise<T>) =>
  fromPromise<T, Context>(({ input, signal }) =>
    inScope([signal, input.scope], (scope) => work(input, scope)),
  );

/**
 * Leadership of the log: catch up, follow while a leader sends heartbeats, otherwise claim the next epoch, lead. The claim is a record
 * like any other, so the log's compare-and-swap lets one manager win. A single manager claims at once.
 */
export const leadershipMachine = setup({
  types: { context: {} as Context, events: {} as LeadershipEvent, input: {} as LeadershipInput },
  actors: {
    catchUp: step((input, scope) => input.catchUp(scope)),
    follow: fromCallback<LeadershipEvent, Context>(({ input }) => input.follow()),
    preVote: step(async (input, scope) => {
      await input.catchUp(scope);
      return input.preVote(scope);
    }),
    reach: fromPromise<void, Context>(({ input }) => input.reach(input.lastIndex)),
    claim: step((input, scope) => input.claim(scope)),
    lead: fromCallback<LeadershipEvent, Context>(({ input, sendBack }) =>
      input.lead(() => sendBack({ type: 'deposed' })),
    ),
  },
  actions: {
    recordFailure: assign(({ context }, params: { error: unknown }) => {
      const failures = context.failures + 1;
      const fields = { error: String(params.error) };
      if (failures < failuresBeforeWarning) context.report('leadership_delayed', fields);
      else context.report('leadership_failed', fields, 'warn');
      return { failures };
    }),
  },
  guards: {
    isAlone: ({ context }) => context.isAlone(),
    isWanted: (_, wanted: boolean) => wanted,
    isNext: ({ event }, who: 'self' | 'other') => event.type === 'released' && event.next === who,
    hears: ({ context }) => context.silenceMs() < termMs.silence,
  },
  delays: {
    backoff: ({ context }) => Math.min(2_000, 50 * 2 ** Math.min(context.failures, 6)),
    silence: ({ context }) => silenceLeft(context) + context.random() * termMs.silenceJitter,
    hurry: ({ context }) => context.random() * hurryMsMax,
    succession: ({ context }) => successionMs + context.random() * hurryMsMax,
    retry: ({ context }) => retryMs.least + context.random() * retryMs.spread,
  },
}).createMachine({
  id: 'leadership',
  context: ({ input }) => ({ ...input, failures: 0, lastIndex: 0 }),
  initial: 'catchingUp',
  states: {
    catchingUp: {
      invoke: {
        src: 'catchUp',
        input: ({ context }) => context,
        onDone: [{ guard: 'isAlone', target: 'claiming' }, { target: 'following' }],
        onError: {
          target: 'resting',
          actions: { type: 'recordFailure', params: ({ event }) => ({ error: event.error }) },
        },
      },
    },
    following: {
      invoke: { src: 'follow', input: ({ context }) => context },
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
        hurrying: { after: { hurry: 'preVoting' } },
        /** No majority needs to be asked: the leader itself has said that it is over. */
        succeeding: {
          invoke: {
            src: 'reach',
            input: ({ context }) => context,
            onDone: '#leadership.claiming',
            onError: 'preVoting',
          },
        },
        deferring: { after: { succession: 'preVoting' } },
        preVoting: {
          invoke: {
            src: 'preVote',
            input: ({ context }) => context,
            onDone: [
              {
                guard: { type: 'isWanted', params: ({ event }) => event.output },
                target: '#leadership.claiming',
              },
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
          {
            guard: 'isAlone',
            target: 'resting',
            actions: { type: 'recordFailure', params: ({ event }) => ({ error: event.error }) },
          },
          {
            target: 'following.pausing',
            actions: { type: 'recordFailure', params: ({ event }) => ({ error: event.error }) },
          },
        ],
      },
    },
    leading: {
      entry: assign({ failures: 0 }),
      invoke: { src: 'lead', input: ({ context }) => context },
      on: { deposed: 'catchingUp' },
    },
    resting: { after: { backoff: 'catchingUp' } },
  },
});

/** Notifies the machine of a leader's heartbeat. A follower that listens needs no event: it checks `silenceMs` after the silence. */
export function noteLeader(actor: ActorRefFrom<typeof leadershipMachine>): void {
  if (!actor.getSnapshot().matches({ following: 'listening' })) actor.send({ type: 'heartbeat' });
}
