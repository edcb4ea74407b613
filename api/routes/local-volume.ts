import { pipeline } from 'node:stream/promises';
import { requireFeature } from '../../domain/commands/feature.ts';
import { requireHome, requireLiveCopy, requireStorageNode } from '../../domain/commands/home.ts';
import { daemonFault } from '../../domain/errors.ts';
import { homesLevel } from '../../domain/format/levels.ts';
import { taskName } from '../../domain/model/objects.ts';
import { checkServiceSpec, convertServiceSpec } from '../../domain/spec/service.ts';
import type { View } from '../../domain/store/view.ts';
import { tasksUsing } from '../../domain/volumes/claims.ts';
import { forecastPlacement } from '../../domain/volumes/forecast.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';
import {
  type Caller,
  type Deps,
  type Handler,
  listRequest,
  type ObjectActions,
  ok,
  okObjects,
  type RouteCall,
  type RouteReply,
  type Routes,
  senderIn,
} from '../call.ts';
import { type AskedFields, requireFields, type Wanted } from '../clients/fields.ts';
import { readJson } from '../http/body.ts';
import { findNode, required } from '../resolve.ts';
import { listedHomes, localVolumeView } from '../view/local-volume.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** What clients do with a local volume, over HTTP and on the bus (docs/volumes.md). */
export const volumeVerbs = {
  move: {
    summary: 'begin to move a volume; `ID` names the transfer',
    takes: ['node', 'from', 'overwrite'],
  },
  restore: {
    summary: 'begin to restore a backup; `ID` names the transfer',
    takes: ['node', 'source', 'secret', 'snapshot', 'overwrite'],
  },
  cancel: { summary: 'cancel the transfer of a volume', takes: [] },
  adopt: { summary: 'make the copy on a node the home of a volume', takes: ['node'] },
  release: { summary: 'let the users of a volume start on an empty one', takes: ['node'] },
  prune: { summary: 'delete the leftover copies of a volume', takes: ['node'] },
  backup: {
    summary: 'create or change the backup job of a volume; without `schedule`, run it now',
    takes: ['secret', 'schedule', 'method', 'command', 'service', 'keep'],
  },
} as const satisfies Readonly<Record<string, Pick<Wanted, 'takes'> & { summary: string }>>;

export type VolumeVerb = keyof typeof volumeVerbs;

export const localVolumeActions: Pick<ObjectActions, 'list' | 'show'> = {
  async list({ swarm }, asked) {
    const view = await swarm.read();
    requireFeature(view, homesLevel, 'operations on local volumes');
    asked.filters.allow('name');
    const homes = listedHomes(view).filter(({ id }) => asked.filters.prefix('name', id));
    return okObjects(homes, asked, (home) => localVolumeView(view, home));
  },
  async show({ swarm }, name) {
    const view = await swarm.read();
    return ok(localVolumeView(view, requireHome(view, name)));
  },
};

export async function changeVolume(
  { swarm }: Deps,
  verb: VolumeVerb,
  asked: AskedFields,
  caller: Caller,
): Promise<RouteReply> {
  const { takes } = volumeVerbs[verb];
  const { id = '' } = asked;
  const view = await swarm.read();
  const mayBeNew = (verb === 'restore' || verb === 'adopt') && asked.node !== undefined;
  if (!mayBeNew) requireHome(view, id);
  requireFields(
    `volume.${verb}`,
    { needs: verb === 'move' || verb === 'adopt' ? ['node'] : [], takes },
    asked,
  );
  const fields = Object.fromEntries(takes.map((name) => [name, asked[name]]));
  const [node = '', from] = [fields['node'], fields['from']].map((word) =>
    nodeOfVolume(view, id, String(word ?? '')),
  );
  if (verb === 'adopt' && !(await swarm.inventories()).get(node)?.has(id))
    throw daemonFault('FailedPrecondition', `node ${asked.node} does not report a volume ${id}`);
  const result = await swarm.command(`home.${verb}`, { ...fields, id, node, from, ...caller });
  return ok({ ID: (result as { readonly id?: string }).id ?? id });
}

/** The ID of a node, which may be a removed one with a copy of the volume; '' for ''. */
export function nodeOfVolume(view: View, volume: string, word: string): string {
  const removed = view
    .get('home', volume)
    ?.copies.find(({ hostname, nodeId }) => [hostname, nodeId].includes(word));
  return word && required('node', word, findNode(view, word)?.id ?? removed?.nodeId);
}

export const localVolumeRoutes = (deps: Deps): Routes => ({
  'GET /natswarm/volumes': ({ query }) => localVolumeActions.list(deps, listRequest(query)),
  'GET /natswarm/volumes/{id}': ({ id }) => localVolumeActions.show(deps, id),
  ...Object.fromEntries(
    (Object.keys(volumeVerbs) as VolumeVerb[]).map((verb): [string, Handler] => [
      `POST /natswarm/volumes/{id}/${verb}`,
      async ({ id, req, caller }) =>
        changeVolume(deps, verb, { ...fieldsOrNone(await readJson(req)), id }, caller),
    ]),
  ),
  'GET /natswarm/volumes/{id}/archive': (call) => exportArchive(deps, call),
  'PUT /natswarm/volumes/{id}/archive': (call) => importArchive(deps, call),
  'POST /natswarm/placement': async ({ req }) => {
    const { Services } = fieldsOrNone(await readJson(req));
    if (!Array.isArray(Services) || Services.length > forecastServicesMax)
      throw new HttpError(400, `"Services" must be a list of at most ${forecastServicesMax} specs`);
    const specs = Services.map((spec) =>
      convertServiceSpec(spec, { apiVersion: '', newName: () => '' }),
    );
    for (const spec of specs) checkServiceSpec(spec);
    const inventories = await deps.swarm.inventories();
    return ok(forecastPlacement(await deps.swarm.read(), specs, inventories, deps.wallNow()));
  },
});

const forecastServicesMax = 256;

/** A failure cuts the connection, so that no client takes a part for the whole. */
async function exportArchive({ swarm }: Deps, { id, query, res }: RouteCall): Promise<undefined> {
  const view = await swarm.read();
  const { nodeId } = requireLiveCopy(view, id, nodeOfVolume(view, id, query.get('node')));
  requireStorageNode(view, nodeId);
  const isLive = query.get('live') === 'true';
  const [user] = tasksUsing(view, id, nodeId);
  if (user && !isLive)
    throw new HttpError(
      409,
      `${taskName(user)} uses volume ${id}: stop it, or accept files that change meanwhile with --live`,
    );
  const tunnel = await swarm.tunnel(nodeId, { volume: id, use: isLive ? 'snapshot' : 'export' });
  res.writeHead(200, { 'content-type': 'application/x-tar' });
  await pipeline(tunnel.incoming, res).finally(() => tunnel.close());
}

/** Responds when the archive is sent. The transfer has the result. */
async function importArchive(
  { swarm, closing }: Deps,
  { id, query, req, caller }: RouteCall,
): Promise<RouteReply> {
  const node = nodeOfVolume(await swarm.read(), id, query.get('node'));
  const body = { id, node, overwrite: query.get('overwrite') === 'true', ...senderIn(caller) };
  const { id: ID } = (await swarm.command('home.import', body)) as { readonly id: string };
  for (; !closing.aborted; await pause(systemClock, 100, closing)) {
    const { transfer } = requireHome(await swarm.read(), id);
    if (transfer?.id !== ID) break;
    // the target refuses until its job has begun
    const tunnel =
      transfer.step === 'copy' &&
      (await swarm.tunnel(transfer.to, { volume: id, use: 'import' }).catch(() => undefined));
    if (!tunnel) continue;
    req.socket.once('close', () => tunnel.close());
    const send = async (): Promise<void> => {
      for await (const data of req.iterator({ destroyOnReturn: false }))
        await tunnel.write(data as Buffer);
      await tunnel.end();
    };
    await Promise.allSettled([send()]);
    tunnel.close();
    break;
  }
  return ok({ ID });
}
