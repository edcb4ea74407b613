import { daemonFault } from '../../domain/common/errors.ts';
import type { Cluster } from '../../domain/model/objects.ts';
import { decodeInitRequest } from '../../domain/spec/cluster.ts';
import { always, decode, listType, struct, textType } from '../../domain/model/decode.ts';
import { readJson } from '../http/body.ts';
import {
  type Deps,
  ok,
  type RouteCall,
  type RouteReply,
  type Routes,
  withoutIdempotencyKey,
} from '../call.ts';
import { swarmView } from '../view/cluster.ts';

const joinType = struct('swarm.JoinRequest', {
  ListenAddr: always(textType()),
  AdvertiseAddr: always(textType()),
  DataPathAddr: always(textType()),
  RemoteAddrs: always(listType(textType())),
  JoinToken: always(textType()),
  Availability: always(textType('swarm.NodeAvailability')),
});
const unlockType = struct('swarm.UnlockRequest', { UnlockKey: always(textType()) });

export function swarmRoutes(deps: Deps): Routes {
  const { swarm } = deps;
  return {
    'GET /swarm': async () => ok(swarmView(await clusterOf(deps), deps.readTlsInfo)),
    'POST /swarm/init': (call) => init(deps, call),
    'POST /swarm/join': (call) => join(deps, call),
    'POST /swarm/leave': async ({ query }) => {
      query.check();
      await swarm.leave(query.flag('force'));
      return ok();
    },
    'POST /swarm/update': (call) => update(deps, call),
    'GET /swarm/unlockkey': async () => ok({ UnlockKey: (await clusterOf(deps)).unlockKey ?? '' }),
    'POST /swarm/unlock': (call) => unlock(deps, call),
  };
}

async function clusterOf({ swarm }: Deps): Promise<Cluster> {
  const cluster = (await swarm.read()).cluster();
  if (cluster === undefined) throw daemonFault('Unavailable', 'This node is not part of a swarm');
  return cluster;
}

async function init({ swarm }: Deps, { req, version }: RouteCall): Promise<RouteReply> {
  const body = decodeInitRequest(await readJson(req), version);
  return ok(
    await swarm.init({
      listenAddr: body.ListenAddr,
      advertiseAddr: body.AdvertiseAddr,
      dataPathAddr: body.DataPathAddr,
      dataPathPort: body.DataPathPort,
      forceNewCluster: body.ForceNewCluster,
      autoLockManagers: body.AutoLockManagers,
      availability: body.Availability,
      defaultAddrPool: body.DefaultAddrPool,
      subnetSize: body.SubnetSize,
      spec: body.Spec,
    }),
  );
}

async function join({ swarm }: Deps, { req }: RouteCall): Promise<RouteReply> {
  const body = decode(joinType, await readJson(req));
  await swarm.join({
    listenAddr: body.ListenAddr,
    advertiseAddr: body.AdvertiseAddr,
    dataPathAddr: body.DataPathAddr,
    remoteAddrs: body.RemoteAddrs,
    joinToken: body.JoinToken,
    availability: body.Availability,
  });
  return ok();
}

async function update({ swarm }: Deps, call: RouteCall): Promise<RouteReply> {
  const { req, query } = call;
  const spec = await readJson(req);
  const version = query.version('swarm');
  await swarm.command('cluster.update', {
    version,
    spec,
    rotateWorkerToken: query.strictFlag('rotateWorkerToken', false),
    rotateManagerToken: query.strictFlag('rotateManagerToken', false),
    rotateManagerUnlockKey: query.strictFlag('rotateManagerUnlockKey', false),
    ...withoutIdempotencyKey(call.caller),
  });
  return ok();
}

async function unlock({ swarm }: Deps, { req }: RouteCall): Promise<RouteReply> {
  await swarm.unlock(decode(unlockType, await readJson(req)).UnlockKey);
  return ok();
}
