import { listIn } from '../../domain/store/kinds/kind.ts';
import { isPinned } from '../../engine/docker-config.ts';
import { mayReferToOtherImage } from '../../domain/interface/commands/local-images.ts';
import { loginFor } from '../../domain/orchestration/images/credentials.ts';
import { withPreservedDigest } from '../../domain/orchestration/images/preserved-digest.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { LocalImage, ServiceSpec } from '../../domain/model/spec.ts';
import { serviceReasons } from '../../domain/orchestration/planners/reasons.ts';
import { checkServiceBody, convertServiceSpec } from '../../domain/spec/service.ts';
import type { View } from '../../domain/store/view.ts';
import { readJson } from '../http/body.ts';
import type { Deps, ObjectActions, RouteCall, Routes } from '../call.ts';
import { isFromCli, listRequest, ok, okObjects } from '../call.ts';
import { findService, getService, unknownObject } from '../resolve.ts';
import { withResolvedNetworks } from '../networks/service-networks.ts';
import { isBefore } from '../http/version.ts';
import { reasonsOr } from '../view/meta.ts';
import { fieldsOrNone, readServiceSpec } from '../view/readable.ts';
import {
  explainedService,
  localImagesView,
  modeOf,
  serviceStatus,
  serviceView,
} from '../view/service.ts';
import { okOrWarnings } from './notice.ts';
import { loginWarnings } from './registry.ts';

export function serviceRoutes(deps: Deps): Routes {
  return {
    'GET /services': async ({ query, version }) => {
      const request = listRequest(query);
      const withStatus = !isBefore(version, '1.41') && query.strictFlag('status', true);
      return serviceActions.list(deps, { ...request, withStatus });
    },
    'POST /services/create': async (call) => {
      const spec = await readJson(call.req);
      return serviceActions.create(deps, call.caller, {
        spec,
        ...authOf(call),
        apiVersion: call.version,
      });
    },
    'GET /services/{id}': async ({ id, query }) => {
      const withDefaults = query.strictFlag('insertDefaults', true);
      // Docker supports `status` only in lists.
      return serviceActions.show(deps, id, {
        withDefaults,
        withStatus: query.get('status') === 'true',
      });
    },
    'POST /services/{id}/update': async (call) => {
      const { req, query, id, version: apiVersion } = call;
      const spec = await readJson(req);
      const given = {
        id,
        spec,
        version: query.version('service'),
        rollback: query.get('rollback'),
        registryAuthFrom: query.get('registryAuthFrom'),
        ...authOf(call),
        ...(isScaleCommand(call, spec) && { byScaleCommand: true }),
        ...(isFromCli(call) && !wasInspected(spec) && { byStackDeploy: true }),
        apiVersion,
      };
      return serviceActions.update(deps, call.caller, given, deps.closing);
    },
    'DELETE /services/{id}': (call) =>
      serviceActions.remove(deps, call.caller, call.id, deps.closing),
  };
}

/** The actions on services, which the routes above share with the operations of bus clients. */
export const serviceActions: ObjectActions = {
  async list({ swarm }, request) {
    const { filters, withStatus = false } = request;
    const view = await swarm.read();
    filters.allow('id', 'label', 'mode', 'name', 'runtime');
    const found = [...view.list('service')].filter(
      (service) =>
        filters.prefix('id', service.id) &&
        filters.prefix('name', readServiceSpec(service.spec).Name) &&
        filters.labels('label', readServiceSpec(service.spec).Labels) &&
        filters.exact('mode', modeOf(service)) &&
        filters.runtime(readServiceSpec(service.spec).TaskTemplate),
    );
    return okObjects(found, request, (service) => listItem(view, service, withStatus));
  },

  async show({ swarm }, word, { withDefaults = false, withStatus = true } = {}) {
    const view = await swarm.read();
    const service = getService(view, word);
    const reasons = reasonsOr(() => serviceReasons(view, service.id, Date.now()));
    const shown = explainedService(serviceView(service, withDefaults, view), reasons);
    const images = localImagesView(service);
    return ok({ ...shown, ...images, ...(withStatus && statusOf(view, service)) });
  },

  async create(deps, caller, given) {
    checkServiceBody(given.spec);
    const spec = await withResolvedNetworks(deps, given.spec);
    const { warnings, ...images } = await resolveSpecImages(deps, spec);
    const body = { ...given, ...images, spec, ...caller };
    const result = await deps.swarm.command('service.create', body);
    const { id } = result as { readonly id: string };
    return { status: 201, body: { ID: id, Warnings: warningsOf(result, warnings) } };
  },

  async update(deps, caller, given) {
    checkServiceBody(given.spec);
    const spec = await withResolvedNetworks(deps, given.spec);
    const view = await deps.swarm.read();
    const service = findService(view, given.id);
    if (service === undefined) {
      // Docker checks the spec before it looks for the service.
      convertServiceSpec(spec, { apiVersion: given.apiVersion, newName: () => 'unnamed' });
      throw unknownObject('service', given.id);
    }
    // `docker service update` sets `registryAuthFrom`, and `docker stack deploy` does not.
    const isDeploy = !given.registryAuthFrom;
    const { warnings, ...found } = await withImages(deps, spec, service, { isDeploy });
    const body = { ...given, ...found, id: service.id, ...caller };
    const result = await deps.swarm.command('service.update', body);
    return ok({ Warnings: warningsOf(result, warnings) });
  },

  async remove({ swarm }, caller, word) {
    const { id } = getService(await swarm.read(), word);
    return okOrWarnings(await swarm.command('service.remove', { id, ...caller }));
  },
};

/** Returns the registry credential that the request carries, if any. */
const authOf = ({ req }: RouteCall): { readonly registryAuth?: string } => {
  const auth = req.headers['x-registry-auth'];
  return typeof auth === 'string' && auth !== '' ? { registryAuth: auth } : {};
};

/**
 * Reports whether the dashboard's scale action or `docker service scale` sent this update. Scaling to the current count sends the same
 * spec as a request to resume an update, so only the sender tells them apart. The dashboard sets `natswarm-scale`. The CLI's command is
 * found by exclusion: `service update` sends a registry credential or `registryAuthFrom`, and `stack deploy` builds its own spec.
 */
function isScaleCommand(call: RouteCall, spec: unknown): boolean {
  if (call.query.flag('natswarm-scale')) return true;
  const hasAuth = call.query.get('registryAuthFrom') !== '' || 'registryAuth' in authOf(call);
  return isFromCli(call) && !hasAuth && wasInspected(spec);
}

/** Reports whether the docker CLI has read the spec from the daemon. `stack deploy` builds its own, which lacks the field `Runtime`. */
const wasInspected = (spec: unknown): boolean =>
  'Runtime' in fieldsOrNone(fieldsOrNone(spec)['TaskTemplate']);

/**
 * Finds the builds that the nodes have for the spec's image name. Returns `{}` if the image is pinned to a digest, or if the update must
 * keep the image of `before`, the service's current spec.
 */
export async function resolveSpecImages(
  deps: Deps,
  spec: unknown,
  before?: ServiceSpec,
): Promise<{ readonly images?: readonly LocalImage[]; readonly warnings?: readonly string[] }> {
  const template = fieldsOrNone(fieldsOrNone(spec)['TaskTemplate']);
  const { Image: image } = fieldsOrNone(template['ContainerSpec']);
  // An image that is pinned to a digest comes from a registry.
  if (typeof image !== 'string' || image === '' || isPinned(image)) return {};
  if (!mayReferToOtherImage(before, image, template['ForceUpdate'])) return {};
  const [{ images, silent }, warnings] = await Promise.all([
    deps.swarm.resolveLocalImages(image),
    loginWarnings(deps, image),
  ]);
  if (silent.length === 0) return { images, warnings };
  const warning = `node ${silent[0]} did not report its images. If it has a newer build of ${image}, run "docker service update --force" when it responds again`;
  return { images, warnings: [...warnings, warning] };
}

/** Returns the spec and the local images for a service update. On a deploy with a registry login, it may keep the previous digest. */
export async function withImages(
  deps: Deps,
  spec: unknown,
  service: Service | undefined,
  { isDeploy }: { readonly isDeploy: boolean },
): Promise<{ spec: unknown; images?: readonly LocalImage[]; warnings: readonly string[] }> {
  const { warnings = [], ...images } = await resolveSpecImages(deps, spec, service?.spec);
  const image = service?.spec.TaskTemplate.ContainerSpec.Image;
  // Only with a registry login is the tag known to mean the registry's image. Without one, it may mean a local build.
  const mayKeepDigest = isDeploy && image && loginFor(await deps.swarm.read(), image);
  const preserved = mayKeepDigest ? withPreservedDigest(spec, service?.spec) : undefined;
  if (!preserved) return { ...images, spec, warnings };
  return { spec: preserved.spec, warnings: [...warnings, preserved.warning] };
}

/** Returns the API's warnings followed by those in a command's result. Docker sends null if there are none. */
function warningsOf(
  result: unknown,
  apiWarnings: readonly string[] = [],
): readonly string[] | null {
  const all = [...apiWarnings, ...listIn<string>(fieldsOrNone(result)['warnings'])];
  return all.length > 0 ? all : null;
}

const statusOf = (view: View, service: Service) => ({
  ServiceStatus: serviceStatus(service, view.tasksOfService(service.id)),
});

const listItemCache = new WeakMap<Service, { readonly counts: string; readonly item: object }>();

/** Returns a service's list item, cached until the service or its task counts change. The subnets of its addresses never change. */
function listItem(view: View, service: Service, withStatus: boolean): object {
  const status = withStatus ? statusOf(view, service) : undefined;
  const counts = Object.values(status?.ServiceStatus ?? {}).join();
  const cached = listItemCache.get(service);
  if (cached?.counts === counts) return cached.item;
  const item = Object.freeze({ ...serviceView(service, false, view), ...status });
  listItemCache.set(service, { counts, item });
  return item;
}
