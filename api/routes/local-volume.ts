import { pipeline } from 'node:stream/promises';
import { requireFeature } from '../../domain/commands/feature.ts';
import {
  oneNode,
  requireHome,
  requireLiveCopy,
  requireStorageNode,
} from '../../domain/commands/home-checks.ts';
import { copyToAdopt } from '../../domain/commands/home.ts';
import { daemonFault } from '../../domain/errors.ts';
import { homesLevel } from '../../domain/format/levels.ts';
import { limits } from '../../domain/limits.ts';
import { taskName } from '../../domain/model/objects.ts';
import { nearest } from '../../domain/nearest.ts';
import { quote } from '../../domain/spec/go-text.ts';
import { checkServiceSpec, convertServiceSpec } from '../../domain/spec/service.ts';
import type { View } from '../../domain/store/view.ts';
import { tasksUsing } from '../../domain/volumes/claims.ts';
import { forecastPlacement } from '../../domain/volumes/forecast.ts';
import { aborted, pause, systemClock } from '../../lib/clock.ts';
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
import { listSnapshots } from './volume-snapshots.ts';

/** What clients do with a local volume, over HTTP and on the bus (docs/volumes.md). */
export const volumeVerbs = {
  move: {
    summary: 'begin to move a volume; `ID` names the transfer',
    takes: ['node', 'to', 'from', 'overwrite'],
  },
  restore: {
    summary: 'begin to restore a backup; `ID` names the transfer',
    takes: ['node', 'to', 'source', 'secret', 'snapshot', 'overwrite'],
  },
  cancel: {
    summary: 'cancel the transfer of a volume, or the present run of its backup',
    takes: [],
  },
  adopt: {
    summary:
      'make the copy on a node the home of a volume; `ID` names the transfer, if that needs one',
    takes: ['node', 'to', 'copy'],
  },
  release: { summary: 'let the users of a volume start on an empty one', takes: ['node', 'to'] },
  prune: {
    summary: 'delete the leftover copies of a volume',
    takes: ['node', 'to', 'copy', 'expect'],
  },
  backup: {
    summary: 'create or change the backup job of a volume; without `schedule`, run it now',
    takes: [
      'secret',
      'schedule',
      'method',
      'command',
      'service',
      'keep',
      'maxDowntime',
      'newHistory',
    ],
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
  const takes: readonly (keyof AskedFields)[] = volumeVerbs[verb].takes;
  const { id = '' } = asked;
  const view = await swarm.read();
  const word = asked.node ?? asked.to;
  requireKnownVolume(view, verb, id, word);
  const needs =
    (verb === 'move' || verb === 'adopt') && word === undefined ? (['node'] as const) : [];
  requireFields(`volume.${verb}`, { needs, takes }, asked);
  const ignored = unknownFields(verb, takes, asked);
  const fields = Object.fromEntries(takes.map((name) => [name, asked[name]]));
  const [named = '', to = '', from] = (['node', 'to', 'from'] as const).map((name) =>
    nodeOfVolume(view, id, (takes.includes(name) && asked[name]) || ''),
  );
  const node = oneNode(named, to);
  if (verb === 'adopt') {
    const home = view.get('home', id) ?? { id, copies: [] };
    const { volume = id } = copyToAdopt(view, home, node, asked.copy ?? '') ?? {};
    requireStorageNode(view, node);
    if (!(await swarm.inventories()).get(node)?.has(volume))
      throw daemonFault('FailedPrecondition', `node ${word} does not report a volume ${volume}`);
  }
  const body = { ...fields, id, node, to: undefined, from, ...caller };
  return replyOf(id, await swarm.command(`home.${verb}`, body), ignored);
}

function requireKnownVolume(view: View, verb: VolumeVerb, id: string, node: unknown): void {
  if ((verb === 'restore' || verb === 'adopt') && node !== undefined) return;
  if (verb === 'restore' && view.get('home', id) === undefined)
    throw daemonFault(
      'NotFound',
      `volume ${id.slice(0, 300)} not found: to create it, name a node with --to NODE`,
    );
  requireHome(view, id);
}

/** Returns warnings. A misspelt field is refused, because without it the operation could hit other data than the client means. */
function unknownFields(
  verb: VolumeVerb,
  takes: readonly string[],
  asked: object,
): readonly string[] {
  const unknown = Object.keys(asked).filter(
    (name) => ![...takes, 'id', 'idempotencyKey'].includes(name),
  );
  return unknown.slice(0, 8).map((given) => {
    const name = given.slice(0, 64);
    const meant =
      nearest(name, takes, 1) ??
      takes.find((one) => one.length > 3 && name.toLowerCase().startsWith(one.toLowerCase()));
    if (meant === undefined || verb === 'backup')
      return `the unknown field ${quote(name)} was ignored`;
    throw daemonFault(
      'InvalidArgument',
      `volume.${verb} has no field ${quote(name)}; did you mean "${meant}"?`,
    );
  });
}

function replyOf(volume: string, result: unknown, more: readonly string[] = []): RouteReply {
  const { id = volume, warnings = [] } = result as {
    readonly id?: string;
    readonly warnings?: readonly string[];
  };
  const Warnings = [...warnings, ...more];
  return ok({ ID: id, ...(Warnings.length > 0 && { Warnings }) });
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
  'GET /natswarm/volumes/{id}/snapshots': ({ id, query }) =>
    listSnapshots(
      deps,
      { id, secret: query.get('secret'), node: query.get('node') },
      limits.snapshotsTimeoutMs,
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
  const view = await swarm.read();
  const [node, to] = ['node', 'to'].map((name) => nodeOfVolume(view, id, query.get(name)));
  const body = { id, node, to, overwrite: query.get('overwrite') === 'true', ...senderIn(caller) };
  const result = (await swarm.command('home.import', body)) as { readonly id: string };
  for (; !closing.aborted; await pause(systemClock, 100, closing)) {
    const { transfer } = requireHome(await swarm.read(), id);
    if (transfer?.id !== result.id) break;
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
    const sent = new AbortController();
    // a target that has lost power does not close the tunnel
    const watch = async (): Promise<void> => {
      while (
        !sent.signal.aborted &&
        (await swarm.read()).get('home', id)?.transfer?.id === result.id
      )
        await pause(systemClock, 500, sent.signal);
    };
    await Promise.race([Promise.allSettled([send()]), watch().catch(() => aborted(sent.signal))]);
    sent.abort();
    tunnel.close();
    break;
  }
  return replyOf(id, result);
}
