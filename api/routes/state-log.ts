import { levelOf } from '../../domain/store/format/levels.ts';
import type { LogStatus } from '../../domain/managers/membership/log-status.ts';
import { type Deps, ok, type Routes } from '../call.ts';
import { getNode } from '../resolve.ts';

/** Returns natswarm's own routes for operating the state log: backup, status, feature level and repair (docs/troubleshooting.md). */
export function stateLogRoutes({ swarm, identity }: Deps): Routes {
  return {
    'GET /natswarm/backup': async ({ res }) => {
      const bytes = await swarm.backup();
      const type = { 'Content-Type': 'application/octet-stream', 'Content-Length': bytes.length };
      res.writeHead(200, { ...identity.headers, ...type });
      res.end(bytes);
      return undefined;
    },
    'GET /natswarm/log': async () => ok(statusView(await swarm.logStatus())),
    'GET /natswarm/level': async () => {
      const view = await swarm.read();
      const nodes = [...view.list('node')].filter(({ status }) => status.state === 'ready');
      const levels = nodes.map(({ description }) => levelOf(description));
      // A feature level numbers what a natswarm version supports. `Level` is the cluster's; `CommonLevel` is lower if a ready node's is.
      const Level = levelOf(view.cluster());
      return ok({ Level, CommonLevel: Math.min(Level, ...levels) });
    },
    'POST /natswarm/log/follow': async () => {
      await swarm.follow();
      return ok();
    },
    'POST /natswarm/log/leader/{id}': async ({ id }) => {
      await swarm.leadLogFrom(getNode(await swarm.read(), id).id);
      return ok();
    },
  };
}

const statusView = ({ generation, form, index, featureLevel, survey }: LogStatus): object => ({
  Generation: generation,
  Form: form,
  Index: index,
  FeatureLevel: featureLevel,
  ...(survey !== undefined && {
    Leader: survey.leader,
    Copies: survey.replicas,
    Servers: survey.servers.map(({ peer, nodeId, online }) => ({
      ID: peer,
      NodeID: nodeId,
      Online: online,
    })),
    ...(survey.unsettled !== undefined && { Unsettled: survey.unsettled }),
  }),
});
