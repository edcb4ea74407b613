import { errorText } from '../../domain/errors.ts';
import { loginFor } from '../../domain/images/credentials.ts';
import { shellWord } from '../../domain/shell.ts';
import { registryHostOf } from '../../domain/spec/image.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import { inspectDistribution, verifyCredential } from '../../engine/registry.ts';
import { type Deps, ok, type RouteCall, type RouteReply, type Routes } from '../call.ts';
import { passThrough } from '../proxy/passthrough.ts';

const loginCheckLimitMs = 5_000;

/** A warning if the image's registry refuses the swarm's login. A failed lookup does not show that: registries also deny unknown names. */
export async function loginWarnings({ swarm, engine }: Deps, image: string): Promise<string[]> {
  const auth = loginFor(await swarm.read(), image);
  if (auth === undefined) return [];
  try {
    await verifyCredential(engine, image, auth, loginCheckLimitMs);
    return [];
  } catch (error) {
    const isRefused = hasStatus(error, 401) || /unauthorized|forbidden/i.test(errorText(error));
    if (!isRefused) return [];
    const host = registryHostOf(image);
    return [
      `image ${image} may fail to pull: ${host} refused the swarm's login. Run "natswarm registry login ${shellWord(host)}"`,
    ];
  }
}

/**
 * The docker CLI pins tags to digests with this request. As in a pull, the swarm's login comes first, then the client's credential. A failure
 * with the login is not relayed, because a registry's error may quote it.
 */
async function resolveDigest(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { swarm, engine } = deps;
  const { id: image, res } = call;
  // only managers have the state
  const view = await swarm
    .read()
    .catch(() => swarm.lastState())
    .catch(() => undefined);
  const registryAuth = view && loginFor(view, image);
  if (registryAuth !== undefined) {
    const found = await inspectDistribution(engine, image, registryAuth).catch(() => undefined);
    if (found !== undefined) return ok(found);
  }
  return res.destroyed ? undefined : passThrough(deps, call);
}

export const registryRoutes = (deps: Deps): Routes => ({
  'GET /distribution/{name}/json': (call) => resolveDigest(deps, call),
});
