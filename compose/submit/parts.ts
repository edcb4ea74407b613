import type { ApiService } from '../../domain/model/docker-api.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { jobBefore } from '../../domain/spec/labels/gate.ts';
import type { Fields } from '../translate/supported-fields.ts';
import type { ComposeServices } from '../translate/service.ts';
import type { StackApi } from '../stack-api.ts';

const servicesOf = (stack: Fields) => Object.entries(stack['services'] as ComposeServices);

/**
 * Splits a stack into parts that are deployed in order, starting with the jobs that run before updates. The docker CLI writes services in
 * any order, and a service that is written long before its job would be updated after a run of the job's old version.
 * @param takers The services that take over a route. They come before the remaining services, so that the route always has a service.
 */
export function partsOf(stack: Fields, takers: readonly string[] = []): readonly Fields[] {
  const services = servicesOf(stack);
  const jobs = new Set(services.map(([, { deploy }]) => jobBefore(deploy?.labels ?? {})));
  const rankOf = (name: string): number => (jobs.has(name) ? 0 : takers.includes(name) ? 1 : 2);
  return [0, 1, 2]
    .map((rank) => services.filter(([name]) => rankOf(name) === rank))
    .filter((part) => part.length > 0)
    .map((part) => ({ ...stack, services: Object.fromEntries(part) }));
}

/** Returns the HTTP routes in a service's labels, each as its host followed by its path. */
const routeKeysIn = (labels: Labels | null | undefined): readonly string[] =>
  (httpRoutesOf(labels) ?? []).flatMap(({ hosts, path }) => hosts.map((host) => host + path));

/** Returns the services that take over a route from another service of the stack. Throws if two services in the file share a route. */
export async function routeTakers(api: StackApi, stack: Fields): Promise<readonly string[]> {
  const wanted = new Map<string, string>();
  for (const [name, { deploy }] of servicesOf(stack))
    for (const route of routeKeysIn(deploy?.labels)) {
      if (wanted.has(route))
        throw new Error(
          `route ${route} of ${name} is already in use by service ${wanted.get(route)}`,
        );
      wanted.set(route, name);
    }
  if (wanted.size === 0) return [];
  return (await api.list<ApiService>('services')).flatMap(({ Spec }) =>
    routeKeysIn(Spec.Labels)
      .flatMap((route) => wanted.get(route) ?? [])
      .filter((name) => `${api.stack}_${name}` !== Spec.Name),
  );
}

/** Returns the deployed services that the stack no longer defines. Docker's `--prune` is not used: it would remove the other parts too. */
export async function prunedServices(api: StackApi, stack: Fields): Promise<readonly ApiService[]> {
  const defined = new Set(servicesOf(stack).map(([name]) => `${api.stack}_${name}`));
  return (await api.list<ApiService>('services')).filter(({ Spec }) => !defined.has(Spec.Name));
}
