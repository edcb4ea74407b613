/** Decides whether a service may have the routes in its labels. */
import { mayRouteTo, stackOf } from '../clients/rights.ts';
import { Fault } from '../errors.ts';
import { copiesLevel } from '../format/levels.ts';
import { limits } from '../limits.ts';
import type { Client } from '../model/client.ts';
import type { Service } from '../model/objects.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { orderFor } from '../proxy/certificates.ts';
import { type Route, routeSecretOf, routesOf } from '../proxy/routes.ts';
import { usersOf } from '../proxy/users.ts';
import { sameData } from '../same-data.ts';
import { invalid } from '../spec/faults.ts';
import {
  hasRouteOptions,
  type HttpRoute,
  httpLabels,
  httpRoutesOf,
  routeLabel,
} from '../spec/http-labels.ts';
import { isCounted } from '../spec/scale-labels.ts';
import type { View } from '../store/view.ts';
import type { CommandContext } from './command.ts';
import { requireFeature } from './feature.ts';

/** A route for one of its hostnames. */
interface Claim extends HttpRoute {
  readonly host: string;
  /** The version of the secret with its certificate. */
  readonly secretId: string | undefined;
}

const claimsOf = (view: View, spec: ServiceSpec): readonly Claim[] =>
  (httpRoutesOf(spec.Labels) ?? []).flatMap((route) => {
    const secretId = route.secret && routeSecretOf(view, spec, route.secret)?.id;
    return route.hosts.map((host) => ({ ...route, host, secretId }));
  });

/**
 * Refuses routes that conflict with those of other services. Unchanged routes always pass. A service may claim a route of its own
 * stack, because a deploy writes services in any order; it gets the route when the other service gives it up.
 */
export function claimRoutes(
  view: View,
  { now, sender }: Pick<CommandContext, 'now' | 'sender'>,
  spec: ServiceSpec,
  before?: Service,
): Pick<Service, 'lateClaims'> {
  if (hasRouteOptions(spec.Labels) && !hasRouteOptions(before?.spec.Labels ?? {}))
    requireFeature(view, copiesLevel, 'options of HTTPS routes');
  const [own, old] = [claimsOf(view, spec), before ? claimsOf(view, before.spec) : []];
  const lateClaims = (before?.lateClaims ?? []).filter(({ route }) =>
    own.some(({ host, path }) => route === host + path),
  );
  if (own.some(({ options }) => options.isSticky) && isCounted(spec))
    throw invalid(
      `label ${httpLabels.sticky} is not supported with scaling on connections or to zero`,
    );
  if (own.length > 0 && !sameData(own, old)) {
    const all = routesOf(view);
    const [client] = view.where(
      'client',
      'name',
      /^client (.+)/.exec(sender?.toLowerCase() ?? '')?.[1] ?? '',
    );
    for (const claim of own) {
      const { host, path } = claim;
      const routes = all.get(host) ?? [];
      const had = old.find((one) => one.host === host && one.path === path);
      const others = routes.filter(({ service }) => service.id !== before?.id);
      checkSecrets(view, spec, claim, had);
      if (client) checkRight(client, claim, had, routes);
      const isLate = had === undefined && isTakenInStack(spec, claim, others);
      if (isLate) lateClaims.push({ route: host + path, at: now });
      checkCertificate(spec, claim, own, others);
    }
    for (const id of new Set(own.map(({ secretId }) => secretId)))
      if (client && id && !old.some(({ secretId }) => secretId === id))
        checkOverlap(view, client, id, all);
    const count = [...all.values()].flat().length - old.length + own.length;
    if (count > limits.routesMax)
      throw new Fault('ResourceExhausted', `a swarm can have at most ${limits.routesMax} routes`);
  }
  return (before?.lateClaims ?? lateClaims.length > 0) ? { lateClaims } : {};
}

function checkSecrets(view: View, spec: ServiceSpec, claim: Claim, had: Claim | undefined): void {
  const { secret, secretId, auth } = claim;
  if (secret !== had?.secret && secret !== undefined && secretId === undefined)
    throw invalid(`label ${routeLabel(claim.name, 'certificate')}: secret ${secret} not found`);
  const users = auth === undefined || auth === had?.auth ? [] : usersOf(view, spec, auth);
  if (typeof users === 'string') throw invalid(`label ${routeLabel(claim.name, 'auth')}: ${users}`);
}

const isOfStack = ({ Labels }: ServiceSpec, { service }: Route): boolean =>
  stackOf(Labels) !== undefined && stackOf(Labels) === stackOf(service.spec.Labels);

/** Throws if a service outside the stack has the route. */
function isTakenInStack(
  spec: ServiceSpec,
  { host, path }: Claim,
  others: readonly Route[],
): boolean {
  const rivals = others.filter((other) => other.path === path);
  const stranger = rivals.find((other) => !isOfStack(spec, other));
  if (stranger === undefined) return rivals.length > 0;
  throw new Fault(
    'AlreadyExists',
    `route ${host}${path} is already in use by service ${stranger.service.spec.Name}; choose another ${httpLabels.host} or ${httpLabels.path}`,
  );
}

function checkCertificate(
  spec: ServiceSpec,
  { host, path, secret }: Claim,
  own: readonly Claim[],
  others: readonly Route[],
): void {
  const differs = (other: HttpRoute): boolean =>
    secret !== undefined && other.secret !== undefined && other.secret !== secret;
  if (own.some((other) => other.host === host && differs(other)))
    throw invalid(`the labels set two certificates for ${host}`);
  const other = others.find((one) => one.path !== path && differs(one));
  if (other !== undefined && !isOfStack(spec, other))
    throw invalid(
      `service ${other.service.spec.Name} sets another certificate for ${host}: secret ${other.secret}`,
    );
}

/** A path belongs to the route that gets its requests now, and a domain to the route with the shortest path. */
function checkRight(
  client: Client,
  { host, path, secretId }: Claim,
  had: Claim | undefined,
  routes: readonly Route[],
): void {
  const byLength = routes
    .filter(({ takenBy }) => takenBy === undefined)
    .toSorted((a, b) => a.path.length - b.path.length);
  const covering = byLength.findLast((one) => `${path}/`.startsWith(`${one.path}/`));
  const concerned = [
    ...(had ? [] : covering ? [covering] : byLength),
    ...(secretId === undefined || secretId === had?.secretId ? [] : byLength.slice(0, 1)),
  ];
  if (concerned.every(({ service }) => mayRouteTo(client, service.spec))) return;
  throw denied(client, had ? `change the certificate of ${host}` : `claim ${host}${path}`);
}

/** Traefik may serve a certificate for every hostname in it. Wildcards yield to a domain's own certificate. */
function checkOverlap(
  view: View,
  client: Client,
  secretId: string,
  all: ReadonlyMap<string, readonly Route[]>,
): void {
  const pem = atob(view.get('secret', secretId)?.spec.Data ?? '');
  const body = /-----BEGIN CERTIFICATE-----([^-]+)/g;
  // in DER, each name follows its length
  const der = Array.from(pem.matchAll(body), ([, text = '']) => decoded(text))
    .join()
    .toLowerCase();
  for (const [host, routes] of all) {
    const isNamed = der.includes(String.fromCharCode(host.length).toLowerCase() + host);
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
