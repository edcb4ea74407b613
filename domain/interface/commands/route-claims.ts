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
  const [own, old] = [claimsOf(view, spec), before ? claimsOf(view, before.spec) : []];
  const lateClaims = (before?.lateClaims ?? []).filter(({ route }) =>
    own.some(({ key }) => key === route),
  );
  if (own.some(({ options }) => options.isSticky) && isCounted(spec))
    throw invalid(
      `label ${httpLabels.sticky} is not supported with scaling on connections or to zero`,
    );
  if (own.length > 0 && !sameData(own, old)) {
    const all = routesOf(view);
    checkRoutePermissions(view, sender, { own, old }, all);
    for (const claim of own) {
      const previous = old.find(({ key }) => key === claim.key);
      const others = (all.get(claim.host) ?? []).filter(({ service }) => service.id !== before?.id);
      checkSecrets(view, spec, claim, previous);
      const isLate = previous === undefined && isTakenInStack(spec, claim, others);
      if (isLate) lateClaims.push({ route: claim.key, at: now });
      checkCertificate(spec, claim, own, others);
    }
    const count = [...all.values()].flat().length - old.length + own.length;
    if (count > limits.routesMax)
      throw new Fault('ResourceExhausted', `a swarm can have at most ${limits.routesMax} routes`);
  }
  // A service that had the field gets it even if it is empty, so that its old claims are cleared.
  return (before?.lateClaims ?? lateClaims.length > 0) ? { lateClaims } : {};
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

/** Reports whether another service of the same stack has the route. Throws if a service outside the stack has it. */
function isTakenInStack(
  spec: ServiceSpec,
  { host, path }: Claim,
  others: readonly Route[],
): boolean {
  const rivals = others.filter((other) => other.path === path);
  const outsider = rivals.find((other) => !isOfStack(spec, other));
  if (outsider === undefined) return rivals.length > 0;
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
