import { errorText } from '../../domain/common/errors.ts';
import { loginFor } from '../../domain/orchestration/images/credentials.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { registryHostOf } from '../../domain/spec/image.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import { inspectDistribution, verifyCredential } from '../../engine/registry.ts';
import { type Deps, ok, type RouteCall, type RouteReply, type Routes } from '../call.ts';
import { passThrough } from '../proxy/passthrough.ts';

const loginCheckLimitMs = 5_000;

/**
 * Returns a warning if the image's registry refuses the swarm's login. A failed lookup is no proof of that, because registries also deny
 * access to unknown names.
 */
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
 * Handles the request with which the docker CLI pins a tag to a digest. As in a pull, the swarm's login is tried first, then the client's
 * credential. A failure with the swarm's login is not relayed, because a registry's error may quote it.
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
