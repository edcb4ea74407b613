import { requireFeature } from '../../domain/commands/feature.ts';
import { daemonFault, errorText } from '../../domain/errors.ts';
import { proxyLevel } from '../../domain/format/levels.ts';
import { loginFor } from '../../domain/images/credentials.ts';
import { registryHostFrom, registryHostIn, registryHostOf } from '../../domain/spec/image.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import {
  type Caller,
  type Deps,
  listRequest,
  type ObjectActions,
  ok,
  okObjects,
  type RouteCall,
  type RouteReply,
  type Routes,
} from '../call.ts';
import { type AskedFields, requireFields } from '../clients/fields.ts';
import { readJson } from '../http/body.ts';
import { passThrough } from '../proxy/passthrough.ts';
import { required } from '../resolve.ts';
import { fieldsOrNone } from '../view/readable.ts';

export interface ApiRegistry {
  /** The registry's host. */
  readonly ID: string;
  readonly Username: string;
  readonly UpdatedAt: string;
}

export const loginFields = ['id', 'username', 'password'] as const;
const registryLimitMs = 60_000;
const loginCheckLimitMs = 5_000;

export const listRegistries: ObjectActions['list'] = async ({ swarm }, asked) => {
  asked.filters.allow();
  return okObjects(
    (await swarm.read()).list('registry'),
    asked,
    ({ id, username, meta }): ApiRegistry => ({
      ID: id,
      Username: username,
      UpdatedAt: new Date(meta.updatedAt).toISOString(),
    }),
  );
};

/** The engine verifies the credential first, so that a wrong one never replaces one that works. */
export async function logIn(
  { swarm, engine }: Deps,
  asked: AskedFields,
  caller: Caller,
): Promise<RouteReply> {
  requireFields('registry.login', { needs: loginFields }, asked);
  const { username, password } = asked;
  const id = registryHostFrom(asked.id ?? '');
  requireFeature(await swarm.read(), proxyLevel, 'registry logins');
  const body = {
    username,
    password,
    serveraddress: id === 'docker.io' ? 'https://index.docker.io/v1/' : id,
  };
  await engine
    .send({ method: 'POST', path: '/auth', body, signal: timeoutSignal(registryLimitMs) })
    .catch((error: unknown) => {
      throw daemonFault(
        'InvalidArgument',
        `login to ${id} failed, and nothing was changed: ${errorText(error)}`,
      );
    });
  // the engine needs the padding that Node.js omits from base64url
  const auth = Buffer.from(JSON.stringify(body))
    .toString('base64')
    .replaceAll('+', '-')
    .replaceAll('/', '_');
  await swarm.command('registry.login', { id, username, auth, ...caller });
  return ok({ ID: id });
}

export async function logOut(
  { swarm }: Deps,
  asked: AskedFields,
  caller: Caller,
): Promise<RouteReply> {
  const server = String(asked.id);
  const { id } = required(
    'registry',
    server,
    (await swarm.read()).get('registry', registryHostIn(server) ?? ''),
  );
  await swarm.command('registry.logout', { id, ...caller });
  return ok({ ID: id });
}

/** A warning if the image's registry refuses the swarm's login. A failed lookup does not show that: registries also deny unknown names. */
export async function loginWarnings({ swarm, engine }: Deps, image: string): Promise<string[]> {
  const auth = loginFor(await swarm.read(), image);
  if (auth === undefined) return [];
  try {
    const body = JSON.parse(Buffer.from(auth, 'base64url').toString()) as object;
    const signal = timeoutSignal(loginCheckLimitMs);
    await engine.send({ method: 'POST', path: '/auth', body, signal });
    return [];
  } catch (error) {
    const isRefused = hasStatus(error, 401) || /unauthorized|forbidden/i.test(errorText(error));
    if (!isRefused) return [];
    const host = registryHostOf(image);
    return [
      `image ${image} may fail to pull: ${host} refused the swarm's login. Run "natswarm registry login ${host}"`,
    ];
  }
}

/**
 * The docker CLI pins tags to digests with this request. As in a pull, the swarm's login comes first, then the client's credential. A failure
 * with the login is not relayed, because a registry's error may quote it.
 */
async function resolveDigest(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { swarm, engine } = deps;
  const { id: image, req, res, raw } = call;
  // only managers have the state
  const view = await swarm
    .read()
    .catch(() => swarm.lastState())
    .catch(() => undefined);
  const registryAuth = view && loginFor(view, image);
  if (registryAuth !== undefined) {
    const path = `/distribution/${encodeURIComponent(image)}/json`;
    const signal = timeoutSignal(registryLimitMs);
    const found = await engine.send({ path, registryAuth, signal }).catch(() => undefined);
    if (found !== undefined) return ok(found);
  }
  if (!res.destroyed) passThrough(deps, req, res, raw);
  return undefined;
}

export const registryRoutes = (deps: Deps): Routes => ({
  'GET /distribution/{name}/json': (call) => resolveDigest(deps, call),
  'GET /natswarm/registries': ({ query }) => listRegistries(deps, listRequest(query)),
  'POST /natswarm/registries/login': async ({ req, caller }) =>
    logIn(deps, fieldsOrNone(await readJson(req)), caller),
  'POST /natswarm/registries/logout': async ({ req, caller }) =>
    logOut(deps, fieldsOrNone(await readJson(req)), caller),
});
