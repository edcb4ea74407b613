import { Fault } from '../errors.ts';
import { levelOf, urlPathsLevel } from '../format/levels.ts';
import { isJob } from '../model/mode.ts';
import { isEncrypted } from '../model/network.ts';
import { proxyId } from '../model/proxy.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { proxyNetworkNamed, proxyNetworkNames } from '../proxy/service.ts';
import { proxyDisabled } from '../proxy/status.ts';
import { traefikLabelWarnings } from '../proxy/traefik-labels.ts';
import { sameData } from '../same-data.ts';
import { compact } from '../spec/compact.ts';
import { ownerNameOf } from '../spec/compose-labels.ts';
import { checkDrainLabel } from '../spec/drain-label.ts';
import { invalid } from '../spec/faults.ts';
import { quote } from '../spec/go-text.ts';
import {
  checkHttpLabels,
  type HttpRoute,
  httpLabels,
  httpLabelsIn,
  httpRoutesOf,
} from '../spec/http-labels.ts';
import { isPlainPath } from '../spec/url-path.ts';
import { hostOfNode, isProxyNetwork, proxyServiceOf } from '../store/lookups.ts';
import type { View } from '../store/view.ts';

/** Attaches a service with routes to a proxy network, and detaches one without. */
export function withProxyNetwork(view: View, id: string, spec: ServiceSpec): ServiceSpec {
  const routes = checkHttpLabels(spec.Labels);
  const isRouted = routes !== undefined;
  if (isRouted) requireKnownPaths(view, id, routes);
  checkDrainLabel(spec.Labels);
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

/**
 * An older leader would drop such a route, and an older proxy would not enforce its restrictions. Unchanged routes pass, so that an older
 * node that joins later does not block the service's updates.
 */
function requireKnownPaths(view: View, id: string, routes: readonly HttpRoute[]): void {
  const path = routes
    .flatMap(({ path, probe }) => [path, probe === 'none' ? '' : (probe ?? '')])
    .find((one) => !isPlainPath(one));
  if (path === undefined) return;
  if (sameData(routes, httpRoutesOf(view.service(id)?.spec.Labels ?? {}))) return;
  const old = [...view.list('node')].find(
    ({ description }) => description && levelOf(description) < urlPathsLevel,
  );
  if (old !== undefined)
    throw new Fault(
      'FailedPrecondition',
      `the path ${quote(path)} needs natswarm 0.7 on node ${hostOfNode(view, old.id)}; run "natswarm node upgrade"`,
    );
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

export function routeWarnings(view: View, { Name, Labels, TaskTemplate }: ServiceSpec): string[] {
  if (httpRoutesOf(Labels) === undefined)
    return httpLabelsIn(Labels).map(
      (name) => `label ${name} has no effect without ${httpLabels.host}`,
    );
  return [
    ...(proxyServiceOf(view) ? [] : [proxyDisabled]),
    ...traefikLabelWarnings(Name, Labels, TaskTemplate.ContainerSpec.Labels),
  ];
}
