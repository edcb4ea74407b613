import { pipeline } from 'node:stream/promises';
import {
  requireHome,
  requireLiveCopy,
  requireStorageNode,
} from '../../domain/interface/commands/home-checks.ts';
import { taskName } from '../../domain/model/objects.ts';
import { tasksUsing } from '../../domain/orchestration/volume-placement/claims.ts';
import { aborted, pause, systemClock } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';
import {
  type Deps,
  ok,
  type RouteCall,
  type RouteReply,
  type Routes,
  withoutIdempotencyKey,
} from '../call.ts';
import { responseOf } from '../operations/handler.ts';
import { nodeOfVolume } from '../operations/volume.ts';
import { sendAll } from '../proxy/tunnel-socket.ts';

/** Returns the routes that export and import a local volume as a tar stream. */
export const volumeArchiveRoutes = (deps: Deps): Routes => ({
  'GET /natswarm/volumes/{id}/archive': (call) => exportArchive(deps, call),
  'PUT /natswarm/volumes/{id}/archive': (call) => importArchive(deps, call),
});

/** Streams a volume as tar. A failure cuts the connection, so that no client mistakes a partial archive for a complete one. */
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

/**
 * Streams an uploaded archive to the target node. The steps:
 * 1. The leader adds a transfer to the volume's record, which the state calls its `home`.
 * 2. This function polls until the target accepts a tunnel for the data, or until the transfer has ended.
 * 3. It sends the archive through the tunnel and responds. The client reads the transfer's result from the volume's record.
 */
async function importArchive(
  { swarm, closing }: Deps,
  { id, query, req, caller }: RouteCall,
): Promise<RouteReply> {
  const view = await swarm.read();
  const node = nodeOfVolume(view, id, query.get('node'));
  const to = nodeOfVolume(view, id, query.get('to'));
  const overwrite = query.get('overwrite') === 'true';
  // `implicit` marks an import that a deploy makes on its own, as opposed to one that a user has requested.
  const implicit = query.get('implicit') === 'true';
  const body = { id, node, to, overwrite, implicit, ...withoutIdempotencyKey(caller) };
  const result = (await swarm.command('home.import', body)) as { readonly id: string };
  for (; !closing.aborted; await pause(systemClock, 100, closing)) {
    const { transfer } = requireHome(await swarm.read(), id);
    if (transfer?.id !== result.id) break;
    if (transfer.step !== 'copy') continue;
    // The target refuses the tunnel until its part of the transfer has begun.
    const tunnel = await swarm
      .tunnel(transfer.to, { volume: id, use: 'import' })
      .catch(() => undefined);
    if (!tunnel) continue;
    req.socket.once('close', () => tunnel.close());
    const sent = new AbortController();
    // A target that has lost power does not close the tunnel, so the upload also stops when the transfer ends.
    await Promise.race([
      Promise.allSettled([sendAll(req, tunnel)]),
      untilTransferEnds(swarm, id, result.id, sent.signal).catch(() => aborted(sent.signal)),
    ]);
    sent.abort();
    tunnel.close();
    break;
  }
  return ok(responseOf(result));
}

/** Polls until the transfer is no longer in the volume's record, or until `scope` aborts. */
async function untilTransferEnds(
  swarm: Deps['swarm'],
  volume: string,
  transferId: string,
  scope: AbortSignal,
): Promise<void> {
  while (!scope.aborted) {
    const view = await swarm.read();
    if (view.get('home', volume)?.transfer?.id !== transferId) return;
    await pause(systemClock, 500, scope);
  }
}
