/*
 * A release normally fetches new images before it changes anything, so that a wrong tag cannot stop the old tasks. This file finds the
 * images that cannot be fetched first, because the release itself starts their registry. Those images lose that protection, so a service
 * counts as their registry only on good evidence.
 */
import { isJob } from '../model/mode.ts';
import { nodeNameOf, nodeNames } from '../model/node-names.ts';
import type { OwnRegistry, StackContent } from '../model/release.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { runningTasksOf } from '../orchestration/planners/own-registry.ts';
import { claimsOf } from '../proxy/routes.ts';
import { sameData } from '../common/same-data.ts';
import { registryHostOf } from '../spec/image.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { startsAfter } from '../spec/labels/read.ts';
import { resolveServiceName } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { comparable } from './content.ts';

type ReleasedService = StackContent['services'][number];

interface Address {
  readonly host: string;
  readonly port: number | undefined;
}

const registryIn = ({ TaskTemplate }: ServiceSpec): string =>
  registryHostOf(TaskTemplate.ContainerSpec.Image);

function addressOf(registry: string): Address {
  const [suffix = '', port] = /:(\d+)$/.exec(registry) ?? [];
  const host = registry.slice(0, registry.length - suffix.length);
  return { host, port: port === undefined ? undefined : Number(port) };
}

const isNodeHost = (view: View, host: string): boolean =>
  /^(?:localhost|127\.[\d.]+|\[::1\])$/.test(host) ||
  [...view.list('node')].some((node) =>
    nodeNames.some((name) => nodeNameOf(node, name).toLowerCase() === host),
  );

/** Returns the service's HTTPS route for this address, either for the whole host or for the registry API's path `/v2`. */
const routeTo = (view: View, spec: ServiceSpec, { host, port = 443 }: Address) =>
  claimsOf(view, spec).find(({ key }) => port === 443 && [host, `${host}/v2`].includes(key));

const publishes = ({ EndpointSpec }: ServiceSpec, { port }: Address): boolean =>
  (EndpointSpec?.Ports ?? []).some(
    ({ Protocol, PublishedPort = 0 }) =>
      Protocol === 'tcp' && (port ? [port] : [443, 80]).includes(PublishedPort),
  );

const runsRegistryImage = ({ TaskTemplate }: ServiceSpec): boolean =>
  /(?:^|\/)registry(?:[:@][^/]*)?$/.test(TaskTemplate.ContainerSpec.Image);

/**
 * Reports whether the service with this spec probably serves the registry at this address.
 * @param isAwaited Whether a service that moves to this registry depends on this service.
 */
function serves(view: View, spec: ServiceSpec, address: Address, isAwaited: boolean): boolean {
  if (routeTo(view, spec, address)) return true;
  const isLikely = isAwaited || runsRegistryImage(spec);
  // A host that is not a known node name may or may not resolve to a node. Without a port, such a host is usually a public registry.
  const mayBeTarget = (isLikely && address.port !== undefined) || isNodeHost(view, address.host);
  const isOnHost = spec.TaskTemplate.Networks?.some(({ Target }) => Target === 'host') === true;
  return mayBeTarget && (publishes(spec, address) || (isOnHost && isLikely));
}

/**
 * Returns the services whose image is in a registry that the same release starts, each with that registry's service.
 * @param planned The state after a dry run of the release.
 */
export function ownRegistriesOf(
  view: View,
  planned: View,
  { services }: StackContent,
): readonly OwnRegistry[] {
  const started = services.filter((service) => isStartedByRelease(view, service));
  return services.flatMap((service) => ownRegistryOf(view, planned, service, started) ?? []);
}

/** Reports whether the release starts long-running tasks of this service, because the service is new or has changed. */
function isStartedByRelease(view: View, { id, spec }: ReleasedService): boolean {
  const present = view.service(id)?.spec;
  const isChanged = !present || !sameData(comparable(present), comparable(spec));
  return isChanged && !isJob({ spec }) && spec.Mode.Replicated?.Replicas !== 0;
}

/** Finds the registry of this service's image among the `started` services. Returns undefined if that registry is running already. */
function ownRegistryOf(
  view: View,
  planned: View,
  { id: serviceId, spec }: ReleasedService,
  started: readonly ReleasedService[],
): OwnRegistry | undefined {
  // A new service has no old tasks to protect.
  if (view.service(serviceId) === undefined && !isJobTemplate(spec)) return undefined;
  const registry = registryIn(spec);
  const address = addressOf(registry);

  // A dependency is evidence of a registry only if the service is switching to that registry.
  const usesItAlready = runningTasksOf(view, serviceId).some(
    (task) => registryHostOf(task.spec.ContainerSpec.Image) === registry,
  );
  const awaitedNames = usesItAlready ? [] : startsAfter(spec.Labels);
  const awaitedIds = awaitedNames.map((name) => resolveServiceName(planned, spec.Labels, name)?.id);
  const isRegistry = (candidate: ReleasedService): boolean => {
    // A registry cannot serve its own image.
    if (registryIn(candidate.spec) === registry) return false;
    return serves(view, candidate.spec, address, awaitedIds.includes(candidate.id));
  };

  const registryService = started.find(isRegistry);
  if (registryService === undefined) return undefined;
  const isServedNow = [...view.list('service')].some(
    (one) => isRegistry(one) && runningTasksOf(view, one.id).length > 0,
  );
  if (isServedNow) return undefined;

  // A route that does not bring its certificate in a secret needs the proxy to obtain one for its domain.
  const route = routeTo(view, registryService.spec, address);
  const found = { serviceId, registryId: registryService.id };
  return route && !route.secret ? { ...found, domain: route.host } : found;
}
