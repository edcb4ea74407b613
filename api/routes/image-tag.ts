import { tagImage } from '../../engine/engine-images.ts';
import type { Deps, Routes } from '../call.ts';
import { passThrough } from '../proxy/passthrough.ts';

/**
 * Returns the route that tags an image. `natswarm deploy` marks the tags of its builds, which are recorded here so that `image prune` can
 * distinguish them from the user's, and so that other nodes can fetch them.
 */
export const imageTagRoutes = (deps: Deps): Routes => ({
  'POST /images/{name}/tag': async (call) => {
    const { id, query } = call;
    if (query.get('natswarm-prunable') !== '1') return passThrough(deps, call);
    const [repo, tag] = [query.get('repo'), query.get('tag') || 'latest'];
    // Clients before version 0.5 do not send this parameter.
    const duration = query.get('natswarm-build-ms');
    const buildMs = /^\d{1,8}$/.test(duration) ? Number(duration) : undefined;
    const record = await deps.trackImage(`${repo}:${tag}`, buildMs);
    await tagImage(deps.engine, id, repo, tag);
    await record();
    return { status: 201 };
  },
});
