import type { ApiDomain } from '../model/proxy.ts';
import { compact } from '../spec/compact.ts';
import type { View } from '../store/view.ts';
import { attemptsOf, orderFor } from './certificates.ts';
import { type Route, routesOf } from './routes.ts';
import { proxyServiceOf } from './service.ts';

export const proxyDisabled =
  'the proxy is not enabled; run "natswarm proxy enable --email ADDRESS"';

/** A certificate counts as expiring in the last sixth of its lifetime, and at most this long before its end, ms. */
const noticeMs = 14 * 86_400_000;

export const domainsOf = (view: View, now: number): readonly ApiDomain[] =>
  Array.from(routesOf(view), ([host, routes]) => {
    const { certificate } = view.get('domain', host) ?? {};
    return compact({
      ID: host,
      Routes: routes.map(({ path, service, port }) => ({
        Path: path || '/',
        Service: service.spec.Name,
        Port: port,
      })),
      Secret: secretNameIn(routes),
      ExpiresAt: certificate && new Date(certificate.notAfter).toISOString(),
      ...problemOf(view, host, routes, now),
    });
  });

const secretNameIn = (routes: readonly Route[]): string | undefined =>
  routes.find(({ secret }) => secret)?.secret;

function problemOf(
  view: View,
  host: string,
  routes: readonly Route[],
  now: number,
): Pick<ApiDomain, 'Error' | 'RetryAt' | 'Pending'> {
  if (proxyServiceOf(view) === undefined) return { Error: proxyDisabled };
  for (const { service, takenBy, path } of routes)
    if (takenBy)
      return {
        Error: `${service.spec.Name} gets no requests, because ${takenBy.spec.Name} has the route ${host}${path}; change the labels of one of them`,
      };
  const order = orderFor(view, host, routes);
  if (order === undefined)
    return { Error: `secret ${secretNameIn(routes)} not found; create it again` };
  const { error, retryAt = 0 } = attemptsOf(view, order) ?? {};
  const replace =
    order.secret && `replace it with "natswarm secret update ${order.secret.spec.Name} FILE"`;
  if (error !== undefined)
    return replace
      ? { Error: `${error}; ${replace}` }
      : { Error: error, RetryAt: new Date(retryAt).toISOString() };
  const {
    notBefore = 0,
    notAfter = Infinity,
    source,
  } = view.get('domain', host)?.certificate ?? {};
  if (notAfter - now > Math.min(noticeMs, (notAfter - notBefore) / 6))
    return retryAt > 0 || source !== order.source ? { Pending: true } : {};
  return {
    Error: `the certificate ${notAfter < now ? 'has expired' : 'expires soon'}; ${replace ?? 'check that the proxy is running'}`,
  };
}
