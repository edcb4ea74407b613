import { tasksOf } from '../../proxy/backends.ts';
import { hasBegunToClose, silenceText } from '../../proxy/responses.ts';
import { type Route, routesOf } from '../../proxy/routes.ts';
import { domainsOf, errorsOf } from '../../proxy/status.ts';
import type { View } from '../../store/view.ts';
import type { Found } from './problem.ts';

/**
 * Describes a route that has responded before, if a task that gets its visitors now closes the probe. A crashing handler looks the
 * same as nginx's `return 444`, so a person must decide. It is not an error of the route, because that would fail the release.
 */
function closedProbeText(view: View, route: Route): string | undefined {
  if (route.takenBy) return undefined;
  const task = tasksOf(view, route).ready.find((one) => hasBegunToClose(route, one));
  const text = task && silenceText(route, task);
  return text && `a route has stopped responding, and its visitors may get 502: ${text}`;
}

/** Returns one problem for each domain that has an error, or a route that has begun to close the probe. */
export function domainProblems(view: View, now: number): readonly Found[] {
  const proxyId = view.get('proxy', 'proxy')?.serviceId;
  const routesByHost = routesOf(view);
  const causesOf = (serviceIds: readonly (string | undefined)[]): readonly string[] =>
    serviceIds.flatMap((id = '') => [
      `service/${id}`,
      ...Array.from(view.tasksOfService(id), ({ nodeId }) => `node/${nodeId}`),
    ]);
  return domainsOf(view, now).flatMap((domain) => {
    const routes = routesByHost.get(domain.ID) ?? [];
    const reasons = [
      ...errorsOf(domain),
      ...routes.flatMap((route) => closedProbeText(view, route) ?? []),
    ];
    if (reasons.length === 0) return [];
    return {
      kind: 'domain-failing',
      name: domain.ID,
      what: 'has a problem',
      why: `Cause: ${reasons.join('. Also: ')}.`,
      causes: causesOf([proxyId, ...routes.map(({ service }) => service.id)]),
    };
  });
}
