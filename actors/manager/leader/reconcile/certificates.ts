import { dataText } from '../../../../domain/model/dependency.ts';
import {
  type AcmeAccount,
  type AcmeSettings,
  proxyId,
  type ProxySettings,
} from '../../../../domain/model/proxy.ts';
import {
  challengeBegun,
  type Order,
  orderEnded,
  planCertificates,
} from '../../../../domain/proxy/certificates.ts';
import { areLoaded } from '../../../../domain/proxy/checks.ts';
import { affectsSites } from '../../../../domain/proxy/sites.ts';
import { sameData } from '../../../../domain/common/same-data.ts';
import { type Applied, patchOf } from '../../../../domain/store/changes.ts';
import { isDrill } from '../../../../domain/store/lookups.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import { background } from '../../../../lib/report.ts';
import type { SiteCertificates } from '../../ports.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import type { ClusterReconciler, ReconcilerPorts } from './reconciler.ts';

export interface CertificatesPorts extends ReconcilerPorts {
  readonly siteCertificates?: (() => Promise<SiteCertificates>) | undefined;
  readonly clock: Clock;
  readonly mayServe: () => boolean;
  readonly wake: (name: string) => void;
}

/** Poll interval and timeout for the proxies to load an ACME token, ms. The order then proceeds, as the CA may reach a faster proxy. */
const tokenMs = { poll: 250, limit: 20_000 } as const;

/**
 * Obtains and renews the TLS certificates of the HTTPS proxy's sites (host names), from an ACME CA or from a user's secret. Orders run in
 * the background, so a slow order delays no other order. A recovery drill, which is a trial restore of the swarm, orders no certificates.
 */
export class Certificates implements ClusterReconciler {
  readonly name = 'certificates';
  readonly #ports: CertificatesPorts;
  /** The host names whose orders are in progress. */
  readonly #running = new Set<string>();
  #isRegistering = false;

  constructor(ports: CertificatesPorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    const proxy = this.#ports.view.get('proxy', proxyId);
    return (
      proxy !== undefined &&
      applied.some((change) =>
        change.kind === 'task' ? change.after?.serviceId === proxy.serviceId : affectsSites(change),
      )
    );
  };

  readonly plan = async (): Promise<PlanOutcome> => {
    const { view, propose, report, siteCertificates } = this.#ports;
    if (view.count('proxy') === 0 || siteCertificates === undefined || isDrill(view))
      return { gone: false, idle: true };
    const issuer = await siteCertificates().catch((error: unknown) => {
      report('plan_failed', { part: this.name, error }, 'warn');
      throw error;
    });
    const accountToUse = view.get('proxy', proxyId)?.account ?? issuer.newAccount();
    const { result } = await propose((state, { now }) => {
      const { spec, account } = state.get('proxy', proxyId) as ProxySettings;
      const { changes, ...plan } = planCertificates(state, this.#running, now);
      const storeAccount = patchOf('proxy', proxyId, { account: accountToUse });
      return {
        changes: account ? changes : [storeAccount, ...changes],
        result: { ...plan, acme: { ...spec, ...(account ?? accountToUse) } },
      };
    });
    if (view.get('proxy', proxyId)?.registration?.state === 'pending' && !this.#isRegistering)
      background(this.#register(issuer, result.acme), report, 'account_not_stored');
    for (const order of result.orders)
      background(this.#obtain(issuer, order, result.acme), report, 'certificate_not_stored');
    return { gone: false, idle: result.orders.length === 0, wakeAt: result.wakeAt };
  };

  /** Registers the ACME account with the CA. The result is dropped if the settings have changed meanwhile. */
  async #register(issuer: SiteCertificates, acme: AcmeSettings & AcmeAccount): Promise<void> {
    this.#isRegistering = true;
    try {
      const registration = await issuer.register(acme);
      await this.#ports.propose((state) => {
        const { spec, account } = state.get('proxy', proxyId) as ProxySettings;
        const isCurrent = sameData({ ...spec, ...account }, acme);
        const changes = isCurrent ? [patchOf('proxy', proxyId, { registration })] : [];
        return { changes, result: undefined };
      });
    } finally {
      this.#isRegistering = false;
      this.#ports.wake(this.name);
    }
  }

  /** Stores the token of an ACME challenge, and waits until the proxies have loaded it, or until the timeout. */
  async #publish(order: Order, token: string): Promise<void> {
    const { propose, view, clock } = this.#ports;
    await propose((state) => ({ changes: challengeBegun(state, order, token), result: undefined }));
    const isTokenLoaded = (): boolean => areLoaded(view, [order.host]);
    const neverAborted = new AbortController().signal;
    for (const end = clock.now() + tokenMs.limit; !isTokenLoaded() && clock.now() < end;)
      await pause(clock, tokenMs.poll, neverAborted);
  }

  /** Gets one site's certificate, from the user's secret if the order has one and otherwise from the CA, and commits the result. */
  async #obtain(
    issuer: SiteCertificates,
    order: Order,
    acme: AcmeSettings & AcmeAccount,
  ): Promise<void> {
    const { propose, report, mayServe, now, wake } = this.#ports;
    const { host, secret } = order;
    this.#running.add(host);
    try {
      const result = secret
        ? issuer.read(host, dataText(secret.spec.Data), now())
        : await issuer.order(host, acme, {
            publish: (token) => this.#publish(order, token),
            canStore: mayServe,
          });
      await propose((state, ctx) => ({
        changes: orderEnded(state, order, result, ctx.now),
        result: undefined,
      }));
      if ('error' in result) report('certificate_failed', { host, error: result.error }, 'warn');
      else report('certificate_obtained', { host });
    } finally {
      this.#running.delete(host);
      wake(this.name);
    }
  }
}
