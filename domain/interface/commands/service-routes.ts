import { Fault } from '../../common/errors.ts';
import { isJob } from '../../model/mode.ts';
import { isEncrypted } from '../../model/network.ts';
import { proxyId } from '../../model/proxy.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { proxyNetworkNamed, proxyNetworkNames } from '../../proxy/service.ts';
import { proxyDisabled } from '../../proxy/status.ts';
import { traefikLabelWarnings } from '../../proxy/traefik-labels.ts';
import { compact } from '../../common/compact.ts';
import { ownerNameOf } from '../../spec/labels/compose.ts';
import { checkDrainLabel } from '../../spec/labels/drain.ts';
import { invalid } from '../../spec/faults.ts';
import { checkHttpLabels, httpLabels, httpLabelsIn, httpRoutesOf } from '../../spec/labels/http.ts';
import { isProxyNetwork, proxyServiceOf } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** Attaches a service with routes to a proxy network, and detaches one without. */
export function withProxyNetwork(view: View, id: string, spec: ServiceSpec): ServiceSpec {
  const isRouted = checkHttpLabels(spec.Labels) !== undefined;
  checkDrainLabel(spec.Labels);
  const { Networks: given = [] } = spec.TaskTemplate;
  const attachments = given.filter(({ Target }) => !isProxyNetwork(view, Target));
  // There is nothing to do for a service without routes that is on no proxy network, or for the proxy's own service.
  if (
    (!isRouted && attachments.length === given.length) ||
    id === view.get('proxy', proxyId)?.serviceId
  )
    return spec;
  if (isRouted)
    attachments.push({
      Target: networkFor(
        view,
        spec,
        attachments.map(({ Target }) => Target),
      ),
    });
  return {
    ...spec,
    TaskTemplate: compact({
      ...spec.TaskTemplate,
      Networks: attachments.length > 0 ? attachments : undefined,
    }),
  };
}

/** Returns the ID of the proxy network for a service: the private one if one of its networks is encrypted, or all are internal. */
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
