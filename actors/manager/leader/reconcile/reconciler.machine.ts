import { assign, fromPromise, setup } from 'xstate';
import { isSameReason, type Reason } from '../../../../domain/model/reason.ts';
import { backoffMs } from '../../../../lib/async.ts';
import { provided, providedStep } from '../../../../supervisors/provided.ts';
import type { ChildActor } from '../../../../supervisors/registry.ts';

export interface PlanOutcome {
  /** The log's time, ms, of the next plan even if nothing changes (restart delay, update delay, monitor). */
  readonly wakeAt?: number | undefined;
  /** Whether the plan's object no longer exists, and nothing of it is left to clean up. */
  readonly gone: boolean;
  /** Whether the plan changed nothing. The next plan will then probably change nothing either. */
  readonly idle: boolean;
  readonly reasons?: readonly Reason[] | undefined;
}

/** Times of one kind of reconciler, ms. */
export interface PlanPacing {
  /** Pauses after a plan, in which changes are gathered for the next one. */
  readonly settleMs: { readonly afterChange: number; readonly afterNothing: number };
  /** The pause after a failed plan. It starts at `first`, and doubles with each failure up to `last`. */
  readonly retryMs: { readonly first: number; readonly last: number };
}

export interface Planner extends PlanPacing {
  readonly plan: (key: string) => Promise<PlanOutcome>;
  /** Returns the state log's time, ms. */
  readonly now: () => number;
  /** Receives the reasons for pending work, whenever they change. */
  readonly onReasons: (reasons: readonly Reason[], key: string) => void;
}
interface ReconcilerContext {
  /** What is reconciled: an object's ID, or the name of a cluster-wide reconciler. */
  readonly key: string;
  /** Whether something has changed since the last plan began. */
  readonly dirty: boolean;
  readonly wakeAt: number | undefined;
  readonly idle: boolean;
  readonly failures: number;
  readonly reasons: readonly Reason[];
}
export type ReconcilerEvent = { readonly type: 'dirty' };

/** The loop of every reconciler: plans when something changed or a deadline passed, one plan at a time. */
export const reconcilerMachine = setup({
  types: { context: {} as ReconcilerContext, events: {} as ReconcilerEvent, input: '' as string },
  actors: { plan: providedStep<PlanOutcome, string>() },
  actions: { markDirty: assign({ dirty: true }), noteReasons: provided<readonly Reason[]>() },
  guards: {
    isDirty: ({ context }) => context.dirty,
    hasDeadline: ({ context }) => context.wakeAt !== undefined,
  },
  delays: { settle: 0, untilWake: 0, backoff: 0 },
}).createMachine({
  id: 'reconciler',
  context: ({ input }) => ({
    key: input,
    dirty: false,
    wakeAt: undefined,
    idle: false,
    failures: 0,
    reasons: [],
  }),
  initial: 'planning',
  on: { dirty: { actions: 'markDirty' } },
  states: {
    planning: {
      entry: assign({ dirty: false }),
      invoke: {
        src: 'plan',
        input: ({ context }) => context.key,
        onDone: [
          // A change during the plan may have brought the object back.
          { guard: ({ context, event }) => event.output.gone && !context.dirty, target: 'gone' },
          {
            target: 'settling',
            actions: [
              { type: 'noteReasons', params: ({ event }) => event.output.reasons ?? [] },
              assign(({ event: { output } }) => ({
                wakeAt: output.wakeAt,
                idle: output.idle,
                reasons: output.reasons ?? [],
                failures: 0,
              })),
            ],
          },
        ],
        onError: {
          target: 'failed',
          actions: assign(({ context }) => ({ failures: context.failures + 1 })),
        },
      },
    },
    settling: { after: { settle: 'idle' } },
    idle: {
      always: [
        { guard: 'isDirty', target: 'planning' },
        { guard: 'hasDeadline', target: 'waiting' },
      ],
      on: { dirty: 'planning' },
    },
    waiting: { on: { dirty: 'planning' }, after: { untilWake: 'planning' } },
    failed: { after: { backoff: 'planning' } },
    gone: { type: 'final' },
  },
});

/** Returns the machine for one kind of reconciler. All its actors should share the result, because `provide` copies the machine. */
export const reconcilerLogic = ({ plan, now, onReasons, settleMs, retryMs }: Planner) =>
  reconcilerMachine.provide({
    actors: { plan: fromPromise(({ input }) => plan(input)) },
    actions: {
      noteReasons: ({ context }, reasons) => {
        if (!areSame(reasons, context.reasons)) onReasons(reasons, context.key);
      },
    },
    delays: {
      settle: ({ context }) => (context.idle ? settleMs.afterNothing : settleMs.afterChange),
      untilWake: ({ context }) => Math.max(1, (context.wakeAt ?? 0) - now()),
      backoff: ({ context }) =>
        backoffMs({ firstMs: retryMs.first, maxMs: retryMs.last }, context.failures),
    },
  });

const contextOf = (reconciler: ChildActor): ReconcilerContext | undefined =>
  (reconciler.getSnapshot() as { readonly context?: ReconcilerContext }).context;

/** Reports whether the last plan changed nothing and left nothing undone. */
export function isSettled(reconciler: ChildActor | undefined): boolean {
  const context = reconciler && contextOf(reconciler);
  return context?.idle === true && context.reasons.length === 0;
}

/** Makes a reconciler plan again. A reconciler that is already dirty gets no event, which saves work because wake-ups are frequent. */
export function wake(reconciler: ChildActor): void {
  if (contextOf(reconciler)?.dirty !== true) reconciler.send({ type: 'dirty' });
}

/** Reports whether two lists of reasons are equal. It ignores counts, which change with every step of a long update. */
const areSame = (a: readonly Reason[], b: readonly Reason[]): boolean =>
  a.length === b.length && a.every((reason, i) => b[i] !== undefined && isSameReason(reason, b[i]));
