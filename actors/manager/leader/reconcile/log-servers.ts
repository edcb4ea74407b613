import { BusError, type LogGroup } from '../../../../bus/ports.ts';
import {
  formOf,
  isVoter,
  placedManagers,
  membershipEnded,
} from '../../../../domain/managers/membership/form.ts';
import {
  type LogSurvey,
  type MemberStep,
  planMembers,
} from '../../../../domain/managers/membership/plan.ts';
import type { LogForm, Node } from '../../../../domain/model/objects.ts';
import { type Applied, type Change, patchNode, patchOf } from '../../../../domain/store/changes.ts';
import type { View } from '../../../../domain/store/view.ts';
import { pollMs } from '../../../../lib/async.ts';
import { background } from '../../../../lib/report.ts';
import type { Runtime } from '../../../../lib/runtime.ts';
import { termMs } from '../../leadership/quorum.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, type ReconcilerPorts } from './reconciler.ts';

export interface LogServersPorts extends ReconcilerPorts, Pick<Runtime, 'clock'> {
  readonly nodeId: string;
  /** Controls the nats-servers that hold the state log. If absent, they are left as they are. */
  readonly group?: LogGroup;
  /** Returns when the last heartbeat that a manager has acknowledged was sent, on the clock, or undefined if there is none. */
  readonly acknowledgedAt: (manager: string) => number | undefined;
  /** Reports whether a manager has no subscription on the bus, because it has exited or lost its connection. */
  readonly isAbsent: (manager: string) => boolean;
  readonly emit: (event: LogServersEvent) => void;
}
export type LogServersEvent =
  /** Another manager should lead, because this one is being demoted. */
  | { readonly type: 'yield' }
  /** The log's servers are lost, and this manager is the only voter, so it should continue alone. */
  | { readonly type: 'stranded' };

/**
 * Intervals between checks of the log's servers, ms: while a manager joins (`joining`), while steps remain (`busy`), when no step remains
 * (`idle`), and once the managers have also been unchanged for a while (`settled`).
 */
const checkMs = { joining: 50, busy: 300, idle: 2_000, settled: 10_000 } as const;
/** A joining manager whose server is down for this long has failed, ms. The log then continues without it. */
const strandedMs = 8_000;

/**
 * Marks managers as reachable or not, and moves the state log's replicas to the right nats-servers, one step at a time.
 * - The log's "form" is `alone` (one server) or `several` (clustered). nats-server cannot convert between them, so a change of form
 * closes the log and begins a new one, the next "generation".
 * - A "survey" is the servers' report on the log's replicas and on which server leads them.
 * - A "placed" manager has reported its addresses, and so takes part in the log. It may still be joining, or already be leaving.
 * - A "voter" is a manager that has finished joining, and takes part in elections.
 * - The leader is "stranded" if it is the only voter and the log has stopped working, because a joining manager's server is down.
 */
export class LogServersReconciler implements ClusterReconciler {
  readonly name = 'log-servers';
  readonly #ports: LogServersPorts;
  /** When this leader first saw each manager as a voter, on the clock. A new voter has not received a heartbeat yet. */
  #votersSince: ReadonlyMap<string, number> = new Map();
  /** Since when the log's servers have neither replied nor taken a record, on the clock. */
  #strandedSince: number | undefined;
  /** The log's index at the previous check for lost servers. */
  #lastCheckedIndex = 0;
  /** The earliest time of the next such check, on the clock. */
  #nextStrandedCheckAt = 0;
  /** When the managers last changed, on the clock. */
  #changedAt: number;

  constructor(ports: LogServersPorts) {
    this.#ports = ports;
    this.#changedAt = ports.clock.now();
  }

  /** Plans and carries out the next step. Rejects if the step fails, and is then retried. */
  readonly plan = async (): Promise<PlanOutcome> => {
    try {
      return await this.#plan();
    } catch (error) {
      const { clock, now, report } = this.#ports;
      // JetStream lists a new server shortly before it can place a replica there
      const isEarly =
        error instanceof BusError &&
        error.code === 'no-responder' &&
        clock.now() - this.#changedAt < checkMs.settled;
      report('managers_step_failed', { error: String(error) }, isEarly ? 'info' : 'warn');
      // The backoff of a failed plan would delay the join by up to the time that it has waited already.
      if (isEarly) return { wakeAt: now() + this.#pauseMs(false), gone: false, idle: false };
      throw error;
    }
  };

  async #plan(): Promise<PlanOutcome> {
    const { view, nodeId, group, now } = this.#ports;
    await this.#recordReachability();
    const alone = formOf(view).form === 'alone';
    // If the survey fails, the planned step is to wait, with that as its reason.
    const survey = alone ? undefined : await group?.survey().catch(() => undefined);
    const step = group === undefined ? noStep : planMembers(view, nodeId, survey);
    await this.#runStep(step, survey);
    const idle = step.step === 'none';
    return {
      wakeAt: alone && idle ? undefined : now() + this.#pauseMs(idle),
      gone: false,
      idle,
      ...(step.step === 'wait' && { reasons: [step.why] }),
    };
  }

  /** Returns the pause before the next plan. While a manager is joining, the pause starts short, because the join waits for the plans. */
  #pauseMs(isIdle: boolean): number {
    const { view, clock } = this.#ports;
    const sinceMs = clock.now() - this.#changedAt;
    const usualMs = isIdle ? checkMs.idle : checkMs.busy;
    if (!placedManagers(view).every(isVoter))
      return pollMs({ firstMs: checkMs.joining, maxMs: usualMs }, sinceMs);
    return isIdle && sinceMs > checkMs.settled ? checkMs.settled : usualMs;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    const isChanged = applied.some(changesManagers);
    if (isChanged) this.#changedAt = this.#ports.clock.now();
    return isChanged;
  };

  async #runStep(step: MemberStep, survey: LogSurvey | undefined): Promise<void> {
    const { group, emit, report } = this.#ports;
    switch (step.step) {
      case 'none':
      case 'wait':
        return;
      case 'close':
        return this.#close(step.form, survey);
      case 'mark-leaving':
        report('manager_leaving', { member: step.nodeId });
        return this.#commit(survey, step, (view) => {
          const manager = view.node(step.nodeId)?.manager;
          return manager === undefined
            ? []
            : [patchNode(step.nodeId, { manager: { ...manager, leaving: true } })];
        });
      // Ends a manager's membership of the log: it becomes a worker, or joins again.
      case 'release':
        report('manager_released', { member: step.nodeId });
        return this.#commit(survey, step, (view) => {
          const node = view.node(step.nodeId);
          return node === undefined ? [] : [membershipEnded(node)];
        });
      case 'forget':
        report('log_server_forgotten', { server: step.server });
        return group?.forget(step.server);
      case 'replicas':
        report('log_copies', { copies: step.count });
        return group?.setReplicas(step.count);
      // Moves the stream's leadership, because its server leaves, or so that one host does not lead both the stream and the swarm.
      case 'lead-elsewhere':
        return group?.transferLeadership();
      case 'yield':
        return emit({ type: 'yield' });
    }
  }

  /** Closes this generation of the log, irreversibly. After this record only the next generation counts, which begins at this manager. */
  async #close(form: LogForm['form'], survey: LogSurvey | undefined): Promise<void> {
    const { nodeId, view, report } = this.#ports;
    if (form === 'several' && !(await this.#joinerResponds())) return;
    report('generation_closing', { form });
    await this.#commit(survey, { step: 'close', form }, (current) => {
      const cluster = current.cluster();
      if (cluster === undefined) return [];
      const { generation, form: before } = formOf(current);
      const next = { generation: generation + 1, form, founder: nodeId };
      return [patchOf('cluster', cluster.id, { log: { generation, form: before, next } })];
    });
    report('generation_closed', { index: view.index });
  }

  /** Reports whether a joining manager's server responds. A log on two servers needs both, so a dead server would stop the cluster. */
  async #joinerResponds(): Promise<boolean> {
    const { group, view, nodeId } = this.#ports;
    const requests = placedManagers(view)
      .filter(({ id, spec }) => id !== nodeId && spec.Role === 'manager')
      .map(({ manager }) => group?.isListening(manager.route) ?? Promise.resolve(false));
    return (await Promise.all(requests)).some(Boolean);
  }

  /** Commits the step, if the state still requires it. */
  async #commit(
    survey: LogSurvey | undefined,
    step: MemberStep,
    changes: (view: View) => readonly Change[],
  ): Promise<void> {
    const { propose, nodeId } = this.#ports;
    const wanted = JSON.stringify(step);
    await propose((view) => ({
      changes: JSON.stringify(planMembers(view, nodeId, survey)) === wanted ? changes(view) : [],
      result: undefined,
    }));
  }

  /**
   * Reports whether a plan is due because a manager's reachability differs from the state. Called with each heartbeat. As a side effect, it
   * starts `#checkStranded` in the background, which may emit `stranded`.
   */
  isPlanDue(): boolean {
    background(this.#checkStranded(), this.#ports.report, 'stranding_not_looked_at');
    return placedManagers(this.#ports.view).some((node) => this.#hasStaleReachability(node));
  }

  #hasStaleReachability(node: Node): boolean {
    return isVoter(node) && node.manager?.reachability !== this.#observedReachability(node.id);
  }

  #observedReachability(id: string): 'reachable' | 'unreachable' {
    const { nodeId, clock, acknowledgedAt, isAbsent } = this.#ports;
    if (id === nodeId) return 'reachable';
    const now = clock.now();
    // A new voter has had no chance to acknowledge a heartbeat, so its silence counts from when it became one.
    const lastMs = Math.max(acknowledgedAt(id) ?? 0, this.#votersSince.get(id) ?? now);
    return isAbsent(id) || now - lastMs >= termMs.unreachable ? 'unreachable' : 'reachable';
  }

  /**
   * Emits `stranded` if this is the only voter and the log's servers have been unavailable for `strandedMs`. Giving up the generation is
   * safe then, because no other manager can have written to it.
   */
  async #checkStranded(): Promise<void> {
    const { view, nodeId, group, clock, emit, report } = this.#ports;
    const now = clock.now();
    if (group === undefined || now < this.#nextStrandedCheckAt) return;
    if (formOf(view).form === 'alone') return;
    const hasOtherVoter = placedManagers(view).some((node) => isVoter(node) && node.id !== nodeId);
    if (hasOtherVoter) return;
    // No other check starts while the survey runs.
    this.#nextStrandedCheckAt = Number.POSITIVE_INFINITY;
    // A response is not enough, the stream needs a leader: the joiner with the log's replica may be lost while other joiners reply.
    const hasStreamLeader = await group.survey().then(
      ({ leader }) => leader !== '',
      () => false,
    );
    this.#nextStrandedCheckAt = clock.now() + checkMs.busy;
    // Servers that do not respond to the survey may still accept records. Giving up the generation would lose those records.
    const hasAdvanced = view.index > this.#lastCheckedIndex;
    this.#lastCheckedIndex = view.index;
    if (hasStreamLeader || hasAdvanced) {
      this.#strandedSince = undefined;
      return;
    }
    this.#strandedSince ??= now;
    if (clock.now() - this.#strandedSince < strandedMs) return;
    report('generation_given_up', { why: "the joiner's server is away" });
    emit({ type: 'stranded' });
  }

  /** Commits each voter's changed reachability. A voter that acknowledges no heartbeats is unreachable. */
  async #recordReachability(): Promise<void> {
    const { view, clock, propose } = this.#ports;
    const now = clock.now();
    const voters = placedManagers(view).filter(isVoter);
    this.#votersSince = new Map(voters.map(({ id }) => [id, this.#votersSince.get(id) ?? now]));
    if (!voters.some((node) => this.#hasStaleReachability(node))) return;
    await propose((current) => ({
      changes: placedManagers(current)
        .filter((node) => this.#hasStaleReachability(node))
        .map(({ id, manager }) =>
          patchNode(id, { manager: { ...manager, reachability: this.#observedReachability(id) } }),
        ),
      result: undefined,
    }));
  }
}

const noStep: MemberStep = { step: 'none' };

/** Reports whether a node's manager status or its desired role has changed. */
function changesManagers({ kind, before, after }: Applied): boolean {
  if (kind !== 'node') return false;
  return before?.manager !== after?.manager || before?.spec.Role !== after?.spec.Role;
}
