import { tagImage } from '../../engine/engine-images.ts';
import type { Deps, Routes } from '../call.ts';
import { passThrough } from '../proxy/passthrough.ts';

/** `natswarm deploy` marks the tags of its builds, so that `image prune` can tell them from the user's, and other nodes can get them. */
export const imageTagRoutes = (deps: Deps): Routes => ({
  'POST /images/{name}/tag': async (call) => {
    const { id, query } = call;
    if (query.get('natswarm-prunable') !== '1') return passThrough(deps, call);
    const [repo, tag] = [query.get('repo'), query.get('tag') || 'latest'];
    // absent before 0.5
    const duration = query.get('natswarm-build-ms');
    const buildMs = /^\d{1,8}$/.test(duration) ? Number(duration) : undefined;
    const record = await deps.trackImage(`${repo}:${tag}`, buildMs);
    await tagImage(deps.engine, id, repo, tag);
    await record();
    return { status: 201 };
  },
});
