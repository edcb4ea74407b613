import { errorText } from '../../domain/common/errors.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import type { ClusterVolume } from '../../domain/model/volume.ts';
import type { View } from '../../domain/store/view.ts';
import { fieldsOfBody, parseJson, readJson, readRequestBody } from '../http/body.ts';
import { type Deps, isFromCli, ok, type RouteCall, type RouteReply, type Routes } from '../call.ts';
import { releaseVolume } from '../proxy/kept-containers.ts';
import { passThrough } from '../proxy/passthrough.ts';
import { pick, required } from '../resolve.ts';
import { listedForCli, volumeView } from '../view/volume.ts';

/**
 * Returns the volume routes. The engine serves them, except for cluster volumes, which CSI plugins provide. As in Docker, the engine's
 * volumes take precedence.
 */
export function volumeRoutes(deps: Deps): Routes {
  return {
    'GET /volumes': (call) => list(deps, call),
    'POST /volumes/create': (call) => create(deps, call),
    'GET /volumes/{id}': (call) => show(deps, call),
    'PUT /volumes/{id}': (call) => update(deps, call),
    'DELETE /volumes/{id}': (call) => remove(deps, call),
  };
}

/** Reports whether a request can involve cluster volumes: only on a manager, from API version 1.42. Other requests go to the engine. */
function hasClusterVolumes({ swarm }: Deps, { version }: RouteCall): boolean {
  const local = swarm.local();
  return local.state === 'active' && local.manager && minorOf(version) >= 42;
}

const minorOf = (version: string): number => Number(version.split('.')[1] ?? 0);

const find = (view: View, word: string): ClusterVolume =>
  required(
    'volume',
    word,
    view.get('volume', word) ??
      pick('volume', word, view.list('volume'), ({ spec }) => spec.Name === word),
  );

async function list(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  if (!hasClusterVolumes(deps, call)) return passThrough(deps, call);
  // the engine's volumes do not need a leader
  const state = await deps.swarm.read({ failFast: true }).then(
    (view) => ({ view }),
    (error: unknown) => ({ error: errorText(error) }),
  );
  if ('view' in state && state.view.count('volume') === 0) return passThrough(deps, call);
  const found = (await deps.engine.forward(call.raw)) as { readonly Volumes?: readonly unknown[] };
  if ('error' in state)
    return ok({ ...found, Warnings: [`cluster volumes are not listed: ${state.error}`] });
  const { view } = state;
  const show = isFromCli(call) ? listedForCli : volumeView;
  const volumes = [...view.list('volume')].map((volume) => show(volume, view));
  return ok({ ...found, Volumes: [...(found.Volumes ?? []), ...volumes] });
}

async function show(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  if (!hasClusterVolumes(deps, call)) return passThrough(deps, call);
  try {
    return ok(await deps.engine.forward(call.raw));
  } catch (error) {
    if (!hasStatus(error, 404)) throw error;
    const view = await deps.swarm.read({ failFast: true });
    return ok(volumeView(find(view, call.id), view));
  }
}

async function create(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { swarm } = deps;
  const body = await readRequestBody(call.req);
  const cluster = fieldsOfBody(body).get('clustervolumespec');
  if (swarm.local().state !== 'active' || cluster === undefined || cluster === null)
    return passThrough(deps, call, body);
  const given = { spec: parseJson(body), apiVersion: call.version, ...call.caller };
  const made = (await swarm.command('volume.create', given)) as { readonly id: string };
  const view = await swarm.read();
  return { status: 201, body: volumeView(find(view, made.id), view) };
}

async function update(
  { swarm }: Deps,
  { req, id: word, query, version: apiVersion, caller }: RouteCall,
): Promise<RouteReply> {
  const version = query.version('swarm object');
  const spec = await readJson(req);
  const { id } = find(await swarm.read(), word);
  await swarm.command('volume.update', { id, version, spec, apiVersion, ...caller });
  return ok();
}

async function remove(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  // The stopped containers of failed tasks that are kept for debugging would make the engine refuse, so they are removed first.
  await releaseVolume(deps, call.id);
  if (!hasClusterVolumes(deps, call)) return passThrough(deps, call);
  const force = call.query.flag('force');
  try {
    // A GET checks whether the engine has the volume, because a removal with `force` succeeds either way.
    await deps.engine.forward(call.raw);
    return passThrough(deps, call);
  } catch (error) {
    if (!hasStatus(error, 404)) throw error;
  }
  const view = await deps.swarm.read({ failFast: true });
  const isClusterVolume = [...view.list('volume')].some(
    ({ id, spec }) => id.startsWith(call.id) || spec.Name === call.id,
  );
  if (force && !isClusterVolume) return { status: 204 };
  const { id } = find(view, call.id);
  await deps.swarm.command('volume.remove', { id, force, ...call.caller });
  return { status: 204 };
}
