import { limits } from '../../../../domain/common/limits.ts';
import { reasonText } from '../../../../domain/model/reason.ts';
import type { Plan } from '../../../../domain/orchestration/planners/plan.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import type { Context, View } from '../../../../domain/store/view.ts';
import { inSlices } from '../../../../lib/async.ts';
import type { ActorSpec } from '../../../../supervisors/child.ts';
import type { ChildActor } from '../../../../supervisors/registry.ts';
import type { Runtime } from '../../../../lib/runtime.ts';
import { stopwatches } from '../../../../lib/stopwatch.ts';
import { Supervisor, type SupervisorPorts } from '../../../../supervisors/supervisor.ts';
import { tracer } from '../../../../lib/tracer.ts';
import { isLostLeadership, isNoLeader } from '../../faults.ts';
import { ClockWatch } from '../clock-watch.ts';
import type { Committed, Decide } from '../committer.ts';
import type { Origin } from '../proposal.ts';
import {
  isSettled,
  type Planner,
  type PlanOutcome,
  type PlanPacing,
  reconcilerLogic,
  wake,
} from './reconciler.machine.ts';

/** A controller for all objects of a kind, as data. Each object gets an actor that makes its plans. */
export interface ObjectReconciler {
  /** Its name below the leader in the actor tree. */
  readonly name: string;
  /** Field that names an object of the kind in log events. */
  readonly field: string;
  /** Returns the keys of the objects for which a new leader makes plans. */
  readonly all: (view: View) => Iterable<string>;
  /** Returns the keys of the objects whose plan may change with this transaction. */
  readonly keys: (applied: readonly Applied[], view: View) => Iterable<string>;
  /** Reports whether an object without an actor needs one. Defaults to true. */
  readonly needsActor?: (view: View, key: string) => boolean;
  /** Plans an object's changes. It must be pure and idempotent, and each prefix of its changes must be safe to commit. */
  readonly plan: (view: View, key: string, ctx: Context) => Plan;
  /** Reports whether work on the object is under way. A plan that waits for a deadline is then repeated every `busyPlanMs`. */
  readonly isBusy?: (view: View, key: string) => boolean;
  /** Returns the object's phase for the actor tree. `isSettled` means that the last plan changed nothing and left nothing undone. */
  readonly phase?: (view: View, key: string, isSettled: boolean) => string;
  /** Reports whether the object is deleted and nothing of it is left. Its actor then exits after a plan without changes. */
  readonly isGone: (view: View, key: string) => boolean;
}

/** A controller that exists once for each leader. It may use data from outside the state. */
export interface ClusterReconciler {
  readonly name: string;
  /** Defaults to `commonPace`. */
  readonly pace?: PlanPacing;
  /** Receives each applied transaction, and returns whether a plan may be due. */
  readonly observe: (applied: readonly Applied[]) => boolean;
  /** Makes one plan and carries it out. Rejects if a step fails, and is then retried. */
  readonly plan: () => Promise<PlanOutcome>;
}

export interface ReconcilerPorts extends Pick<Runtime, 'report'> {
  readonly view: View;
  /** Returns the state log's time, ms. */
  readonly now: () => number;
  readonly propose: <T>(decide: Decide<T>, origin?: Origin) => Promise<Committed<T>>;
}

/** How often a busy object is planned again, ms. The object may be waiting for another object, whose changes do not wake its plan. */
const busyPlanMs = 15_000;

/** The pacing of most plans. */
export const commonPace: PlanPacing = {
  settleMs: { afterChange: 10, afterNothing: 50 },
  retryMs: { first: 100, last: 5_000 },
};

/** A faster pacing for plans that tasks wait for, such as address allocation and scheduling. */
export const promptPace: PlanPacing = {
  settleMs: { afterChange: 5, afterNothing: 5 },
  retryMs: { first: 10, last: 1_000 },
};

/**
 * Commits a pure plan. If only its first changes fit into a record, the next plan follows at once. Failures are reported, unless this
 * leader was deposed.
 * @param about fields that name the plan in the report
 * @param traceparent the span that the changes belong to
 */
export async function commitPlan(
  { propose, report }: ReconcilerPorts,
  about: object,
  plan: (view: View, ctx: Context) => Plan,
  isGone: (view: View) => boolean = () => false,
  traceparent?: string,
): Promise<PlanOutcome> {
  try {
    const { result } = await propose<PlanOutcome>(
      (view, ctx) => {
        const { changes, wakeAt, reasons } = plan(view, ctx);
        const idle = changes.length === 0;
        return {
          changes,
          result: { wakeAt, gone: idle && isGone(view), idle, reasons },
          cut: { result: { wakeAt: ctx.now, gone: false, idle: false, reasons } },
        };
      },
      { traceparent },
    );
    return result;
  } catch (error) {
    if (!isNoLeader(error) && !isLostLeadership(error))
      report('plan_failed', { ...about, error }, 'warn');
    throw error;
  }
}

export interface ReconcilersOptions extends ReconcilerPorts, Pick<Runtime, 'clock' | 'wallNow'> {
  readonly objects: readonly ObjectReconciler[];
  readonly cluster: readonly ClusterReconciler[];
  readonly supervision: (name: string) => SupervisorPorts;
  /** Returns the actor of a cluster reconciler, or undefined while it restarts. */
  readonly actor: (name: string) => ChildActor | undefined;
}

interface ReconcilerEntry {
  readonly reconciler: ObjectReconciler;
  readonly logic: ActorSpec['logic'];
  readonly actors: Supervisor;
}

/** Runs the leader's reconcilers: an actor for each object of an `ObjectReconciler`, and one for each `ClusterReconciler`. */
export class Reconcilers {
  readonly #options: ReconcilersOptions;
  readonly #entries: readonly ReconcilerEntry[];
  readonly #clockWatch: ClockWatch;
  #endStarts: (() => void) | undefined;

  constructor(options: ReconcilersOptions) {
    this.#options = options;
    this.#clockWatch = new ClockWatch(options);
    this.#entries = options.objects.map((reconciler) => ({
      reconciler,
      logic: this.#logic(commonPace, reconciler.field, (key) => this.#plan(reconciler, key)),
      actors: new Supervisor(options.supervision(reconciler.name)),
    }));
  }

  /** Returns the actor specs of the cluster reconcilers, which the leader's supervisor starts. */
  children(): readonly ActorSpec[] {
    return this.#options.cluster.map(({ name, pace = commonPace, plan }) => {
      const timed = () => stopwatches.plan.time(this.#options.clock, plan, name);
      return { id: name, logic: this.#logic(pace, 'part', timed), input: () => name };
    });
  }

  /** Makes the first plans, which find what the last leader left undone. All plans are repeated whenever the wall clock jumps. */
  start(): void {
    this.#wakeObjects();
    this.#clockWatch.start(() => {
      this.#wakeObjects();
      for (const { name } of this.#options.cluster) this.wake(name);
    });
  }

  #wakeObjects(): void {
    const { view, clock } = this.#options;
    const due = this.#entries.flatMap((entry) =>
      [...new Set(entry.reconciler.all(view))]
        .filter((key) => entry.reconciler.needsActor?.(view, key) !== false)
        .map((key) => ({ row: entry, key })),
    );
    this.#endStarts?.();
    this.#endStarts = inSlices(clock, due, limits.actorStartsPerTurn, ({ row: entry, key }) =>
      this.#wake(entry, key),
    );
  }

  /** Wakes the plans that a transaction concerns. */
  readonly observe = (applied: readonly Applied[]): void => {
    const { view, cluster } = this.#options;
    for (const entry of this.#entries)
      for (const key of new Set(entry.reconciler.keys(applied, view))) this.#wake(entry, key);
    for (const { name, observe } of cluster) if (observe(applied)) this.wake(name);
  };

  /** Wakes a cluster reconciler. Does nothing while the reconciler restarts, because it begins with a plan anyway. */
  wake(name: string): void {
    const actor = this.#options.actor(name);
    if (actor !== undefined) wake(actor);
  }

  async stop(): Promise<void> {
    this.#clockWatch.stop();
    this.#endStarts?.();
    await Promise.all(this.#entries.map(({ actors }) => actors.stopAll()));
  }

  /** Wakes an object's actor. If the object has no actor and needs one, this starts the actor. */
  #wake({ reconciler, logic, actors }: ReconcilerEntry, key: string): void {
    if (actors.has(key)) {
      const actor = actors.get(key);
      if (actor !== undefined) wake(actor);
      return;
    }
    const { view } = this.#options;
    const { needsActor, phase } = reconciler;
    if (needsActor?.(view, key) === false) return;
    const shown = phase && { phase: () => phase(view, key, isSettled(actors.get(key))) };
    actors.start(key, logic, () => key, shown);
  }

  async #plan(reconciler: ObjectReconciler, key: string): Promise<PlanOutcome> {
    const { name, field, plan, isBusy, isGone } = reconciler;
    const about = { [field]: key };
    const span = tracer.begin('plan', tracer.originOf(key), about);
    const decide: Parameters<typeof commitPlan>[2] = (state, ctx) => {
      // The wall clock may jump and jump back between two periodic checks, which would leave this plan with a wrong deadline.
      this.#clockWatch.sample();
      return plan(state, key, ctx);
    };
    const commit = (): Promise<PlanOutcome> =>
      commitPlan(this.#options, about, decide, (state) => isGone(state, key), span?.traceparent);
    const outcome = await stopwatches.plan.time(this.#options.clock, commit, name);
    // The span of a plan without changes is left unfinished, so that it does not appear in the trace.
    if (!outcome.idle) span?.end();
    if (outcome.wakeAt === undefined) return outcome;
    const repeatAt = this.#options.now() + busyPlanMs;
    const isRepeated = outcome.wakeAt > repeatAt && isBusy?.(this.#options.view, key) === true;
    return isRepeated ? { ...outcome, wakeAt: repeatAt } : outcome;
  }

  /** Returns the actor logic for one reconciler. `field` is the name of an actor's key in log lines. */
  #logic(pace: PlanPacing, field: string, plan: Planner['plan']): ActorSpec['logic'] {
    const { now, report } = this.#options;
    const onReasons: Planner['onReasons'] = (reasons, key) =>
      report('plan_waits', { [field]: key, reasons: reasons.map(reasonText) });
    return reconcilerLogic({ ...pace, plan, now, onReasons });
  }
}
