/** Decides whether a service may have the proxy routes (hostname and path) that its labels claim. */
import { checkRoutePermissions } from '../clients/route-permissions.ts';
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Service } from '../../model/objects.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { type Claim, claimsOf, type Route, routesOf } from '../../proxy/routes.ts';
import { usersOf } from '../../proxy/users.ts';
import { sameData } from '../../common/same-data.ts';
import { invalid } from '../../spec/faults.ts';
import { type HttpRoute, httpLabels, routeLabel } from '../../spec/labels/http.ts';
import { isCounted } from '../../spec/labels/scale.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import type { View } from '../../store/view.ts';
import type { CommandContext } from './command.ts';

/**
 * Refuses routes that conflict with the routes of other services. Unchanged routes always pass. A service may claim a route that
 * another service of its stack still has, because a deploy writes services in any order. It gets the route when that service gives it up.
 * Returns the service's `lateClaims`, which record when it began to wait for such routes, because the earlier claim wins.
 */
export function claimRoutes(
  view: View,
  { now, sender }: Pick<CommandContext, 'now' | 'sender'>,
  spec: ServiceSpec,
  before?: Service,
): Pick<Service, 'lateClaims'> {
  const newClaims = claimsOf(view, spec);
  const oldClaims = before ? claimsOf(view, before.spec) : [];
  const lateClaims = (before?.lateClaims ?? []).filter(({ route }) =>
    newClaims.some(({ key }) => key === route),
  );
  if (newClaims.some(({ options }) => options.isSticky) && isCounted(spec))
    throw invalid(
      `label ${httpLabels.sticky} is not supported with scaling on connections or to zero`,
    );
  if (newClaims.length > 0 && !sameData(newClaims, oldClaims)) {
    const routesByHost = routesOf(view);
    checkRoutePermissions(view, sender, { own: newClaims, old: oldClaims }, routesByHost);
    for (const claim of newClaims) {
      const previous = oldClaims.find(({ key }) => key === claim.key);
      const routesOfHost = routesByHost.get(claim.host) ?? [];
      const foreignRoutes = routesOfHost.filter(({ service }) => service.id !== before?.id);
      checkSecrets(view, spec, claim, previous);
      if (previous === undefined) {
        const rivals = foreignRoutes.filter(({ path }) => path === claim.path);
        requireRivalsInStack(spec, claim, rivals);
        if (rivals.length > 0) lateClaims.push({ route: claim.key, at: now });
      }
      checkCertificate(spec, claim, newClaims, foreignRoutes);
    }
    const countBefore = [...routesByHost.values()].flat().length;
    if (countBefore - oldClaims.length + newClaims.length > limits.routesMax)
      throw new Fault('ResourceExhausted', `a swarm can have at most ${limits.routesMax} routes`);
  }
  // A service that had the field gets it even if it is empty, so that its old claims are cleared.
  return before?.lateClaims || lateClaims.length > 0 ? { lateClaims } : {};
}

function checkSecrets(
  view: View,
  spec: ServiceSpec,
  claim: Claim,
  previous: Claim | undefined,
): void {
  const { secret, secretId, auth } = claim;
  if (secret !== previous?.secret && secret !== undefined && secretId === undefined)
    throw invalid(`label ${routeLabel(claim.name, 'certificate')}: secret ${secret} not found`);
  if (auth === undefined || auth === previous?.auth) return;
  const login = usersOf(view, spec, auth);
  if ('error' in login) throw invalid(`label ${routeLabel(claim.name, 'auth')}: ${login.error}`);
}

const isOfStack = ({ Labels }: ServiceSpec, { service }: Route): boolean =>
  stackOf(Labels) !== undefined && stackOf(Labels) === stackOf(service.spec.Labels);

/** Throws if a service outside the stack has the claimed route. `rivals` are other services' routes with the same hostname and path. */
function requireRivalsInStack(
  spec: ServiceSpec,
  { host, path }: Claim,
  rivals: readonly Route[],
): void {
  const outsider = rivals.find((rival) => !isOfStack(spec, rival));
  if (outsider === undefined) return;
  throw new Fault(
    'AlreadyExists',
    `route ${host}${path} is already in use by service ${outsider.service.spec.Name}; choose another ${httpLabels.host} or ${httpLabels.path}`,
  );
}

/** Refuses a second certificate for one hostname, from the service's own labels or from a service outside its stack. */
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
