import { alertsOf } from '../../actors/manager/leader/reconcile/alerts.ts';
import type { ClusterReconciler } from '../../actors/manager/leader/reconcile/reconciler.ts';
import type { ManagerOptions } from '../../actors/manager/ports.ts';
import {
  type Alerting,
  alertingId,
  alertingOf,
  type AlertTarget,
} from '../../domain/model/alerting.ts';
import type { Problem } from '../../domain/monitoring/problems/problem.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { compact } from '../../domain/common/compact.ts';
import { patchOf } from '../../domain/store/changes.ts';
import { RecoveryWorld } from '../unit/domain/volumes/recovery/world.ts';

type Send = NonNullable<ManagerOptions['sendAlert']>;

const specOf = (text: string): object => ({
  Name: 'ops',
  Data: Buffer.from(text).toString('base64'),
});

/** A swarm with the alert target `ops`, and the leader's real reconciler on a clock that the test advances. */
export class AlertedSwarm extends RecoveryWorld {
  readonly log: unknown[] = [];
  /** The result of `alert.add`. */
  readonly added: unknown;
  readonly #send: Send;
  #leader!: ClusterReconciler;

  constructor(secret: string, send: Send) {
    super();
    this.#send = send;
    this.run('secret.create', { spec: specOf(secret) });
    this.added = this.run('alert.add', { id: 'ops', secret: 'ops' });
    this.changeLeader();
  }

  get target(): AlertTarget {
    return (alertingOf(this.store) as Alerting).targets[0] as AlertTarget;
  }

  get targetProblems(): readonly Problem[] {
    const all = problems({ view: this.store }, this.ctx.now);
    return all.filter(({ name }) => name === 'Alert target ops');
  }

  changeLeader(): void {
    this.#leader = alertsOf({
      view: this.store,
      now: () => this.ctx.now,
      report: (...entry) => void this.log.push(entry),
      mayServe: () => true,
      sendAlert: this.#send,
      propose: async (decide) => {
        const { changes, result } = decide(this.store, this.ctx);
        this.apply(changes);
        return { result, index: this.store.index };
      },
    });
  }

  /** Stores the target as 0.1 did. */
  makeTargetOld(): void {
    const targets = [compact({ ...this.target, syntax: undefined })];
    this.apply([patchOf('alerting', alertingId, { targets })]);
  }

  updateSecret(text: string): unknown {
    return this.run('secret.renew', { spec: specOf(text) });
  }

  /** Returns the job's ID. Its alert is sent within two minutes. */
  failJob(name: string): string {
    const id = this.serve(name, [], 'n1', { Mode: { ReplicatedJob: {} } });
    this.task(this.service(id), 'failed', { desired: 'shutdown' });
    return id;
  }

  async pass(minutes: number, isDone = (): boolean => false): Promise<void> {
    for (let step = 0; step < minutes * 12 && !isDone(); step++) {
      this.later(5_000);
      await this.#leader.plan();
    }
  }
}
