/**
 * Decides when the certificate of each routed hostname is obtained, and records the attempts in the hostname's `Domain`.
 * An "order" obtains one certificate, either from a CA by ACME or by reading a secret. Its steps are:
 * - `planCertificates` selects the orders that are due, and records their start.
 * - `challengeBegun` stores the token of an ACME challenge, to which the proxies then respond.
 * - `orderEnded` stores the certificate, or the error with the time of the next attempt.
 */
import { backoffMs } from '../../lib/async.ts';
import { limits } from '../common/limits.ts';
import type { Dependency } from '../model/dependency.ts';
import { type Domain, proxyId, type SiteCertificate } from '../model/proxy.ts';
import { printableLine } from '../common/printable.ts';
import { compact } from '../common/compact.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { routeSecretOf, type Route, routesOf } from './routes.ts';

/** An order for a hostname's certificate. Its `source` is the URL of an ACME directory, or the ID of a secret. */
export interface Order {
  readonly host: string;
  readonly source: string;
  /** The secret with the certificate; absent for ACME. */
  readonly secret?: Dependency;
}

/** The leader's part in an order. */
export interface OrderSteps {
  /** Resolves when the proxies respond to the challenge with this token. */
  publish(token: string): Promise<void>;
  /** Reports whether a certificate could be stored. It is checked before the CA issues one, which counts against its rate limits. */
  canStore(): boolean;
}

export type OrderResult =
  | { readonly certificate: SiteCertificate }
  /** `waitMs` is set if the CA has refused because of a rate limit. */
  | { readonly error: string; readonly waitMs?: number };

/** The allowed form of an ACME challenge token, which becomes part of a Traefik rule. */
const tokenForm = /^[\w-]{1,256}$/;
const hour = 3_600_000;
const waitMsMax = 7 * 24 * hour;

/** The back-off of failed orders: 15 s, 1 min, 4 min and so on. Let's Encrypt allows five failed validations of a hostname per hour. */
const retry = { firstMs: 15_000, maxMs: 6 * hour, factor: 4 } as const;

/** Returns when a certificate is renewed: when a third of its lifetime is left. */
const renewalTime = ({ notBefore, notAfter }: SiteCertificate): number =>
  notAfter - (notAfter - notBefore) / 3;

/** Returns the order for a hostname: from the secret that a route names, or else by ACME. Returns undefined if that secret is missing. */
export function orderFor(view: View, host: string, routes: readonly Route[]): Order | undefined {
  const routeWithSecret = routes.find(({ secret }) => secret !== undefined);
  if (routeWithSecret?.secret === undefined)
    return { host, source: view.get('proxy', proxyId)?.spec.Directory ?? '' };
  const secret = routeSecretOf(view, routeWithSecret.service.spec, routeWithSecret.secret);
  return secret && { host, source: secret.id, secret };
}

/** Returns the recorded attempts of an order. Attempts with another source do not count. */
export function attemptsOf(view: View, { host, source }: Order): Domain['attempts'] {
  const { attempts } = view.get('domain', host) ?? {};
  return attempts?.source === source ? attempts : undefined;
}

/** Returns when the order is next due. A certificate from a secret is never renewed, only read again when the secret changes. */
function dueTime(view: View, order: Order): number {
  const { certificate } = view.get('domain', order.host) ?? {};
  const { retryAt = 0 } = attemptsOf(view, order) ?? {};
  if (certificate?.source !== order.source) return retryAt;
  return order.secret ? Infinity : Math.max(retryAt, renewalTime(certificate));
}

/** What the leader does next about certificates. `wakeAt` is when to plan again, ms. */
export interface CertificatePlan {
  /** The orders to begin once the changes are committed. */
  readonly orders: readonly Order[];
  readonly changes: readonly Change[];
  readonly wakeAt: number;
}

/**
 * Plans which certificates to order or renew now, and which unused domains to delete.
 * @param running The hostnames with an order in progress.
 */
export function planCertificates(
  view: View,
  running: ReadonlySet<string>,
  now: number,
): CertificatePlan {
  const routes = routesOf(view);
  const proxies = [...view.tasksOfService(view.get('proxy', proxyId)?.serviceId ?? '')];
  // An ACME order needs a running proxy to respond to the CA's challenge.
  const canValidate = proxies.some(({ status }) => status.state === 'running');
  const canBegin = ({ host, secret }: Order): boolean =>
    !running.has(host) && (canValidate || secret !== undefined);
  const possibleOrders = [...routes]
    .flatMap(([host, hostRoutes]) => orderFor(view, host, hostRoutes) ?? [])
    .filter(canBegin);
  // The times are capped, so that the plan runs at least once an hour.
  const queue = possibleOrders
    .map((order) => ({ order, at: Math.min(dueTime(view, order), now + hour) }))
    .sort((a, b) => a.at - b.at);
  const due = queue.filter(({ at }) => at <= now).map(({ order }) => order);
  // Reading a secret takes no time, so such orders do not wait for the running ones.
  const fromSecrets = due.filter(({ secret }) => secret).slice(0, limits.certificateOrdersMax);
  const acmeCapacity = Math.max(0, limits.certificateOrdersMax - running.size);
  const fromAcme = due.filter(({ secret }) => !secret).slice(0, acmeCapacity);
  const orders = [...fromSecrets, ...fromAcme];
  const unused = [...view.list('domain')].filter(({ id }) => !routes.has(id) && !running.has(id));
  return {
    orders,
    changes: [
      ...orders.map((order) => attempted(view, order, now)),
      ...expiredDomainDeletions(unused, now),
    ],
    wakeAt: queue.find(({ at }) => at > now)?.at ?? now + hour,
  };
}

/** Records the start of an attempt, with its back-off, so that the back-off also applies if no result is ever recorded. */
function attempted(view: View, order: Order, now: number): Change {
  const { host: id, source } = order;
  const { count = 0, error } = attemptsOf(view, order) ?? {};
  const attempts = compact({
    source,
    count: count + 1,
    retryAt: now + backoffMs(retry, count + 1),
    error,
  });
  return view.get('domain', id)
    ? { op: 'patch', kind: 'domain', id, fields: { attempts } }
    : { op: 'put', kind: 'domain', object: { id, attempts } };
}

/**
 * Returns the deletions of unused domains that have expired or exceed the limit.
 * A certificate and its back-off outlive the route, so that removing and redeploying a stack orders nothing.
 */
function expiredDomainDeletions(unused: readonly Domain[], now: number): readonly Change[] {
  const keptUntil = ({ certificate, attempts }: Domain): number =>
    Math.max(certificate?.notAfter ?? 0, (attempts?.retryAt ?? 0) + hour);
  const latestExpiryFirst = unused
    .map((domain) => ({ id: domain.id, until: keptUntil(domain) }))
    .sort((a, b) => b.until - a.until);
  return latestExpiryFirst
    .filter(({ until }, rank) => until < now || rank >= limits.unusedDomainsMax)
    .map(({ id }) => ({ op: 'delete', kind: 'domain', id }));
}

/** Records an ACME challenge token, so that the proxies respond to it. Unknown tokens belong to applications with their own ACME client. */
export function challengeBegun(view: View, order: Order, token: string): readonly Change[] {
  const attempts = attemptsOf(view, order);
  if (!tokenForm.test(token)) throw new Error('the CA has sent an invalid token');
  return attempts ? [patchOf('domain', order.host, { attempts: { ...attempts, token } })] : [];
}

/** Records the result of an order: the new certificate, or the error and the time of the retry. A failure keeps the present certificate. */
export function orderEnded(
  view: View,
  order: Order,
  result: OrderResult,
  now: number,
): readonly Change[] {
  const running = attemptsOf(view, order);
  if (running === undefined) return [];
  const { token: _, ...attempts } = running;
  const patch = { op: 'patch', kind: 'domain', id: order.host } as const;
  if ('error' in result) {
    const waitMs = Math.max(
      backoffMs(retry, attempts.count),
      Math.min(result.waitMs ?? 0, waitMsMax),
    );
    const error = printableLine(result.error.slice(0, limits.statusTextLengthMax));
    const isRateLimited = result.waitMs !== undefined;
    return [
      {
        ...patch,
        fields: { attempts: { ...attempts, error, isRateLimited, retryAt: now + waitMs } },
      },
    ];
  }
  const certificate = { ...result.certificate, source: order.source };
  // with a wrong clock a new certificate may be due at once, and would be ordered in a loop
  const isDue = !order.secret && renewalTime(certificate) <= now;
  return [{ ...patch, fields: { certificate, attempts: isDue ? attempts : undefined } }];
}
