import { type Lease, leaseId, type LeasePurpose } from '../../../../domain/store/kinds/lease.ts';
import { planLeases } from '../../../../domain/interface/clients/holders.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import type { Clock } from '../../../../lib/clock.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/**
 * Expires the leases that bus clients hold on consumers and actors, when the holder stops renewing them. Renewals are only in this
 * leader's memory, so a new leader gives each holder its full time.
 */
export class Leases implements ClusterReconciler {
  readonly name = 'client-leases';
  readonly #ports: ReconcilerPorts & { readonly clock: Pick<Clock, 'now'> };
  readonly #renewedAt = new Map<string, number>();

  constructor(ports: ReconcilerPorts & { readonly clock: Pick<Clock, 'now'> }) {
    this.#ports = ports;
  }

  /**
   * Records a renewal, and returns the lease if the sender holds it. It is called before `lease.hold` is decided. Otherwise the lease
   * could expire between the decision and this call, although its holder receives a confirmation.
   */
  renew(body: unknown): Lease | undefined {
    const { client, purpose, name, holder } = (body ?? {}) as Record<string, string | undefined>;
    const id = leaseId(String(client), purpose as LeasePurpose, String(name));
    const { view, clock } = this.#ports;
    const lease = view.get('lease', id);
    if (holder === undefined || lease?.holder?.id !== holder) return undefined;
    this.#renewedAt.set(id, clock.now());
    return lease;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    let isDue = false;
    for (const { kind, id, before, after } of applied) {
      const hasNewHolder = kind === 'lease' && before?.holder !== after?.holder;
      if (hasNewHolder) this.#renewedAt.delete(id);
      isDue ||= hasNewHolder || ((kind === 'client' || kind === 'service') && after === undefined);
    }
    return isDue;
  };

  readonly plan = (): Promise<PlanOutcome> =>
    commitPlan(this.#ports, { part: this.name }, (view, { now }) =>
      planLeases(view, now, (lease) => this.#silentMs(lease)),
    );

  /** Returns the time since the holder's last renewal, or since this leader first checked the lease, ms. */
  #silentMs({ id, holder }: Lease): number {
    const { view, clock } = this.#ports;
    // The plan may see a new holder that is not committed yet, while `#renewedAt` still has the former holder's time.
    if (view.get('lease', id)?.holder?.since !== holder?.since) return 0;
    if (!this.#renewedAt.has(id)) this.#renewedAt.set(id, clock.now());
    return clock.now() - (this.#renewedAt.get(id) as number);
  }
}
