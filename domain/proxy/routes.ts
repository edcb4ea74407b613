import { takesClients } from '../assign/node-state.ts';
import { stackOf } from '../clients/rights.ts';
import { compareText } from '../ids.ts';
import { entryIn } from '../maps.ts';
import type { Dependency } from '../model/dependency.ts';
import type { NetworkAddress } from '../model/network.ts';
import type { Service, Task } from '../model/objects.ts';
import type { Site } from '../model/proxy.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { isHere, mayServe } from '../network/table.ts';
import { specDifference } from '../orchestrate/dirty.ts';
import { isRollback } from '../orchestrate/update-state.ts';
import { type HttpSettings, httpLabels, httpSettingsOf } from '../spec/http-labels.ts';
import { idleMsOf, isCounted } from '../spec/scale-labels.ts';
import type { Applied } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { isProxyNetwork } from './service.ts';

export interface Route extends Omit<HttpSettings, 'hosts'> {
  readonly service: Service;
  /** Another service has this route. Commands refuse that, but an automatic rollback can restore a claim. */
  readonly takenBy: Service | undefined;
}

const byPrecedence = (a: Service, b: Service): number =>
  Number(isRollback(a)) - Number(isRollback(b)) ||
  a.meta.createdAt - b.meta.createdAt ||
  compareText(a.id, b.id);

/** The routes that services claim, by hostname. */
export function routesOf(view: View): ReadonlyMap<string, readonly Route[]> {
  const all = new Map<string, Route[]>();
  for (const service of [...view.where('service', 'routed', 'routed')].sort(byPrecedence)) {
    const { hosts, ...settings } = httpSettingsOf(service.spec.Labels) as HttpSettings;
    for (const host of hosts) {
      const routes = entryIn(all, host, () => []);
      const takenBy = routes.find(({ path }) => path === settings.path)?.service;
      routes.push({ ...settings, service, takenBy });
    }
  }
  return all;
}

/** The newest version of the secret with a service's certificate. In a stack, its name may lack the stack's prefix. */
export const certificateSecretOf = (
  view: View,
  { Labels }: ServiceSpec,
  name: string,
): Dependency | undefined =>
  [`${stackOf(Labels) ?? ''}_${name}`, name].flatMap((one) => [
    ...view.where('secret', 'name', one.toLowerCase()),
  ])[0];

export const sitesOf = (view: View): readonly Site[] =>
  Array.from(routesOf(view), ([host, routes]) => {
    const { certificate } = view.get('domain', host) ?? {};
    return {
      host,
      ...(certificate && { tls: { chainPem: certificate.chainPem, keyPem: certificate.keyPem } }),
      routes: routes
        .filter(({ takenBy }) => takenBy === undefined)
        .map((route) => ({
          path: route.path,
          backends: backendsOf(view, route),
          maySleep: idleMsOf(route.service.spec) !== undefined,
        })),
    };
  });

/**
 * The proxy connects to tasks, because its idle connections to a virtual IP would stay with tasks that stop. Only services that
 * scale on connections need the virtual IP, where those are counted.
 */
function backendsOf(view: View, route: Route): readonly string[] {
  const { id, spec, endpoint } = route.service;
  const at = (port: number, addresses: readonly NetworkAddress[] = []): readonly string[] =>
    addresses
      .filter(({ networkId }) => isProxyNetwork(view, networkId))
      .map(({ address }) => `${address}:${port}`);
  if (isCounted(spec)) return at(route.port, endpoint?.virtualIps);
  const healthy = [...view.tasksOfService(id)].filter(
    (task) => isHere(task) && task.isServing && takesClients(view.node(task.nodeId)),
  );
  // a task that is about to stop is better than none
  const tasks = healthy.some(mayServe) ? healthy.filter(mayServe) : healthy;
  return tasks.flatMap((task) => at(portOf(task, route), task.addresses)).sort();
}

/** While an update changes the port with the image, old tasks keep the old port. */
function portOf(task: Task, { service, port }: Route): number {
  if (task.specVersion === service.specVersion || !specDifference(service, task).rest) return port;
  const { previousSpec: spec } = service;
  const isPrevious = spec !== undefined && !specDifference({ spec }, task).rest;
  return httpSettingsOf(isPrevious ? spec.Labels : task.serviceLabels)?.port ?? port;
}

/** Whether a change can affect `sitesOf`. */
export function affectsSites({ kind, before, after }: Applied): boolean {
  if (kind === 'task') return (after ?? before)?.serviceLabels?.[httpLabels.host] !== undefined;
  if (kind === 'service') return [before, after].some((one) => httpSettingsOf(one?.spec.Labels));
  if (kind === 'node') return takesClients(before) !== takesClients(after);
  return kind === 'domain' || kind === 'proxy';
}
