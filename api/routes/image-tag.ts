import type { Deps, Routes } from '../call.ts';
import { passThrough } from '../proxy/passthrough.ts';

/** `natswarm deploy` marks the tags of its builds, so that `image prune` can tell them from the user's. */
export const imageTagRoutes = (deps: Deps): Routes => ({
  'POST /images/{name}/tag': async ({ req, res, raw, id, query }) => {
    if (query.get('natswarm-prunable') !== '1') {
      passThrough(deps, req, res, raw);
      return undefined;
    }
    const [repo, tag] = [query.get('repo'), query.get('tag') || 'latest'];
    const record = await deps.trackImage(`${repo}:${tag}`);
    const path = `/images/${encodeURIComponent(id)}/tag`;
    await deps.engine.send({ method: 'POST', path, query: { repo, tag } });
    await record();
    return { status: 201 };
  },
});
