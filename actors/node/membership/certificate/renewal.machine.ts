import { assign, fromPromise, setup } from 'xstate';
import {
  type HeldCertificate,
  renewalOf,
  renewalRetryAt,
} from '../../../../domain/managers/ca/renewal.ts';
import { errorText } from '../../../../domain/common/errors.ts';
import { provided, providedStep } from '../../../../supervisors/provided.ts';
import type { Report } from '../../../../lib/report.ts';

/** Where a request for a new certificate is sent. */
export const renewalAddress = 'renewal';

export interface RenewalPorts {
  readonly held: () => HeldCertificate;
  /** Reports whether a renewal is in progress. It then continues at once, even after a restart. */
  readonly hasBegun: () => boolean;
  /**
   * Gets a new certificate and puts it into use. Rejects if no manager issues one.
   * @param first the manager to try first
   */
  readonly renew: (first: string | undefined, scope: AbortSignal) => Promise<void>;
  /** Wall clock, ms. */
  readonly now: () => number;
  readonly random: () => number;
  readonly log: Report;
}
/** A new certificate is required now, from the manager at `addr` first. */
export interface RenewalEvent {
  readonly type: 'renew';
  readonly addr?: string | undefined;
}

/** The wall clock may jump, and a machine may sleep: it is read this often, ms. */
const clockCheckMs = 600_000;

interface Context {
  /** When to renew, wall clock, ms. */
  readonly at: number;
  readonly failures: number;
  /** The address of the manager to try first. */
  readonly first: string | undefined;
}

const renewal = setup({
  types: { context: {} as Context, events: {} as RenewalEvent },
  actors: { renew: providedStep<void, string | undefined>() },
  actions: {
    /** Sets the time of the next renewal. */
    plan: assign({ failures: 0 }),
    planRetry: provided<{ readonly error: unknown }>(),
    reportRenewed: () => undefined,
    prefer: assign((_, first: string | undefined) => ({ first })),
  },
  guards: { isDue: () => false },
  delays: { untilDue: clockCheckMs },
});

/** Renews the node's certificate at the time that `domain/managers/ca/renewal.ts` gives, and repeats it after failures. */
export const renewalMachine = renewal.createMachine({
  id: 'renewal',
  context: { at: 0, failures: 0, first: undefined },
  entry: 'plan',
  initial: 'resting',
  // During a renewal, another request only changes which manager is tried first.
  on: { renew: { actions: { type: 'prefer', params: ({ event }) => event.addr } } },
  states: {
    resting: {
      always: { guard: 'isDue', target: 'renewing' },
      after: { untilDue: { target: 'resting', reenter: true } },
      on: {
        renew: {
          target: 'renewing',
          actions: { type: 'prefer', params: ({ event }) => event.addr },
        },
      },
    },
    renewing: {
      invoke: {
        src: 'renew',
        input: ({ context }) => context.first,
        onDone: {
          target: 'resting',
          actions: [{ type: 'prefer', params: undefined }, 'plan', 'reportRenewed'],
        },
        onError: {
          target: 'resting',
          actions: { type: 'planRetry', params: ({ event }) => ({ error: event.error }) },
        },
      },
    },
  },
});

export const provideRenewal = ({ held, hasBegun, renew, now, random, log }: RenewalPorts) =>
  renewalMachine.provide({
    actors: {
      renew: fromPromise<void, string | undefined>(({ input, signal }) => renew(input, signal)),
    },
    actions: {
      plan: assign(() => ({
        failures: 0,
        at: hasBegun() ? 0 : renewalOf(held(), {}, random()).at,
      })),
      planRetry: assign(({ context }, { error }: { readonly error: unknown }) => {
        const failures = context.failures + 1;
        const at = renewalRetryAt(failures, held(), now(), random());
        log('certificate_not_renewed', { error: errorText(error), againInMs: at - now() }, 'warn');
        return { failures, at };
      }),
      reportRenewed: () => log('certificate_renewed', held()),
    },
    guards: { isDue: ({ context }) => now() >= context.at },
    delays: { untilDue: ({ context }) => Math.min(clockCheckMs, context.at - now()) },
  });
