import { Fault } from '../errors.ts';
import { limits } from '../limits.ts';
import { isJob } from '../model/mode.ts';
import { isEncrypted } from '../model/network.ts';
import { proxyId } from '../model/proxy.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { certificateSecretOf } from '../proxy/routes.ts';
import {
  isProxyNetwork,
  proxyNetworkNamed,
  proxyNetworkNames,
  proxyServiceOf,
} from '../proxy/service.ts';
import { proxyDisabled } from '../proxy/status.ts';
import { sameData } from '../same-data.ts';
import { compact } from '../spec/compact.ts';
import { ownerNameOf } from '../spec/compose-labels.ts';
import { invalid } from '../spec/faults.ts';
import { checkHttpLabels, httpLabels, httpSettingsOf } from '../spec/http-labels.ts';
import type { View } from '../store/view.ts';

/** Attaches a service with routes to a proxy network, and detaches one without. */
export function withProxyNetwork(view: View, id: string, spec: ServiceSpec): ServiceSpec {
  const isRouted = checkHttpLabels(spec.Labels) !== undefined;
  const { Networks: given = [] } = spec.TaskTemplate;
  const own = given.filter(({ Target }) => !isProxyNetwork(view, Target));
  if ((!isRouted && own.length === given.length) || id === view.get('proxy', proxyId)?.serviceId)
    return spec;
  if (isRouted)
    own.push({
      Target: networkFor(
        view,
        spec,
        own.map(({ Target }) => Target),
      ),
    });
  return {
    ...spec,
    TaskTemplate: compact({ ...spec.TaskTemplate, Networks: own.length > 0 ? own : undefined }),
  };
}

function networkFor(view: View, spec: ServiceSpec, networkIds: readonly string[]): string {
  const owner = ownerNameOf(spec.TaskTemplate);
  if (owner !== undefined)
    throw invalid(`a sidecar cannot have routes: set ${httpLabels.host} on ${owner}`);
  if (isJob({ spec }) || networkIds.includes('host'))
    throw invalid(`label ${httpLabels.host} is not supported for jobs or on the host network`);
  const networks = networkIds.flatMap((id) => view.get('network', id)?.spec ?? []);
  const isPrivate =
    networks.some(isEncrypted) ||
    (networks.length > 0 && networks.every(({ Internal }) => Internal));
  const network = proxyNetworkNamed(view, proxyNetworkNames[isPrivate ? 'private' : 'plain']);
  if (network === undefined)
    throw new Fault('FailedPrecondition', `label ${httpLabels.host}: ${proxyDisabled}`);
  return network.id;
}

/** Refuses routes that conflict with those of other services. Unchanged routes always pass. */
export function checkRoutes(view: View, spec: ServiceSpec, before?: ServiceSpec): void {
  const own = httpSettingsOf(spec.Labels);
  if (own === undefined || sameData(own, httpSettingsOf(before?.Labels))) return;
  if (own.secret !== undefined && certificateSecretOf(view, spec, own.secret) === undefined)
    throw invalid(`label ${httpLabels.certificate}: secret ${own.secret} not found`);
  let count = own.hosts.length;
  for (const {
    spec: { Name, Labels },
  } of view.where('service', 'routed', 'routed')) {
    const other = httpSettingsOf(Labels);
    if (other === undefined || Name === spec.Name) continue;
    count += other.hosts.length;
    const host = other.hosts.find((one) => own.hosts.includes(one));
    if (host === undefined) continue;
    if (other.path === own.path)
      throw new Fault(
        'AlreadyExists',
        `route ${host}${own.path} is already in use by service ${Name}; choose another ${httpLabels.host} or ${httpLabels.path}`,
      );
    if (own.secret && other.secret && own.secret !== other.secret)
      throw invalid(`service ${Name} sets another certificate for ${host}: secret ${other.secret}`);
  }
  if (count > limits.routesMax)
    throw new Fault('ResourceExhausted', `a swarm can have at most ${limits.routesMax} routes`);
}

export function routeWarnings(view: View, { Labels }: ServiceSpec): readonly string[] {
  if (httpSettingsOf(Labels)) return proxyServiceOf(view) ? [] : [proxyDisabled];
  return Object.values(httpLabels)
    .filter((name) => Object.hasOwn(Labels, name))
    .map((name) => `label ${name} has no effect without ${httpLabels.host}`);
}
