/** Prevents a bus client that is limited to some services from taking over the proxy domains of other services. */
import { dataText } from '../../model/dependency.ts';
import { Fault } from '../../common/errors.ts';
import type { Client } from '../../model/client.ts';
import { orderFor } from '../../proxy/certificates.ts';
import type { Claim, Route } from '../../proxy/routes.ts';
import type { View } from '../../store/view.ts';
import { sendersOf } from '../../orchestration/sessions/client-identity.ts';
import { mayRouteTo } from './permissions.ts';

/**
 * Throws `PermissionDenied` if the sender may not add one of a service's new routes or certificates.
 * A claim is a route (a hostname and a path) that a service's labels request. `own` are the claims of the service's new spec, and `old`
 * are the claims of its previous spec. The service may keep the routes and certificates that it already had.
 * @param sender The sender of the command. Only bus clients (`client NAME`) are limited.
 * @param all The swarm's present routes, by hostname.
 */
export function checkRoutePermissions(
  view: View,
  sender: string | undefined,
  { own, old }: Readonly<Record<'own' | 'old', readonly Claim[]>>,
  all: ReadonlyMap<string, readonly Route[]>,
): void {
  // If the sender is a service, any of its tasks may have sent the command, so each distinct set of their permissions is checked.
  const senders = new Map(sendersOf(view, sender)?.map((one) => [one.spec.Allow.join(), one]));
  for (const client of senders.values()) {
    for (const claim of own) {
      const previous = old.find(({ key }) => key === claim.key);
      checkClaim(client, claim, previous, all.get(claim.host) ?? []);
    }
    for (const id of new Set(own.map(({ secretId }) => secretId)))
      if (id && !old.some(({ secretId }) => secretId === id)) checkOverlap(view, client, id, all);
  }
}

/**
 * Throws if the claim takes a path or a domain's certificate from a service that the client may not change.
 * A path belongs to the route that currently gets its requests, and a domain to the route with the shortest path.
 */
function checkClaim(
  client: Client,
  { host, path, secretId }: Claim,
  previous: Claim | undefined,
  routes: readonly Route[],
): void {
  // A route with `takenBy` gets no requests, because another service has it.
  const byLength = routes
    .filter(({ takenBy }) => takenBy === undefined)
    .toSorted((a, b) => a.path.length - b.path.length);
  const covering = byLength.findLast((one) => `${path}/`.startsWith(`${one.path}/`));
  const affectedRoutes: Route[] = [];
  // A new path affects the route that serves it now, or all of the domain's routes if none does.
  if (!previous) affectedRoutes.push(...(covering ? [covering] : byLength));
  // A new certificate affects the domain's owner.
  const hasNewCertificate = secretId !== undefined && secretId !== previous?.secretId;
  if (hasNewCertificate) affectedRoutes.push(...byLength.slice(0, 1));
  if (affectedRoutes.every(({ service }) => mayRouteTo(client, service.spec))) return;
  throw denied(client, previous ? `change the certificate of ${host}` : `claim ${host}${path}`);
}

/**
 * Throws if the certificate also names the domain of a service that the client may not change, because Traefik may serve a certificate
 * for every hostname in it. Wildcards are harmless, because they yield to a domain's own certificate.
 */
function checkOverlap(
  view: View,
  client: Client,
  secretId: string,
  all: ReadonlyMap<string, readonly Route[]>,
): void {
  const pem = dataText(view.get('secret', secretId)?.spec.Data ?? '');
  const body = /-----BEGIN CERTIFICATE-----([^-]+)/g;
  // The certificate is searched, not parsed: in its DER encoding, each name follows a byte with its length.
  const der = Array.from(pem.matchAll(body), ([, text = '']) => decoded(text))
    .join()
    .toLowerCase();
  for (const [host, routes] of all) {
    const isNamed = der.includes(String.fromCharCode(host.length).toLowerCase() + host);
    // Nothing changes for a domain that gets its certificate from this secret already.
    if (!isNamed || orderFor(view, host, routes)?.source === secretId) continue;
    if (!routes.every(({ service }) => mayRouteTo(client, service.spec)))
      throw denied(client, `use a certificate that also names ${host}`);
  }
}

function decoded(base64: string): string {
  try {
    return atob(base64);
  } catch {
    return '';
  }
}

const denied = ({ spec }: Client, action: string): Fault =>
  new Fault(
    'PermissionDenied',
    `client ${spec.Name} may not ${action}: another service has that domain`,
  );
