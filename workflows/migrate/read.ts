import type { ApiInfo } from '../../api/view/info.ts';
import { HttpError, isNotFound } from '../../lib/http-error.ts';
import type { DaemonHost } from '../../client/host.ts';
import { type Ask, Client } from '../../client/client.ts';
import {
  filtered,
  type ApiCluster,
  type ApiFile,
  type ApiNetwork,
  type ApiNode,
  type ApiService,
  type ApiTask,
  type ApiVolume,
} from '../../domain/model/docker-api.ts';
import type { FoundSwarm } from './found.ts';
import { helperName } from './secrets.ts';

/** Returns a manager's `/info`. Rejects with the reason if the node is not a manager. */
export async function managerInfo(host: DaemonHost): Promise<ApiInfo> {
  const info = await new Client(host).ask<ApiInfo>('GET', '/info');
  const { LocalNodeState: state, ControlAvailable, Error: complaint } = info.Swarm;
  if (ControlAvailable) return info;
  const why =
    state === 'inactive'
      ? 'is not in a swarm'
      : state === 'active'
        ? 'is a worker, and only managers know the services'
        : `is in an unhealthy swarm (${state}${complaint && `: ${complaint}`})`;
  throw new Error(
    `${info.Name} (${host.url}) ${why}: run this on a manager, or specify its socket`,
  );
}

export async function readSwarm(ask: Ask): Promise<FoundSwarm> {
  const [cluster, nodes, all, tasks, networks, secrets, configs, volumes, isNatswarm] =
    await Promise.all([
      ask<ApiCluster>('GET', '/swarm'),
      ask<ApiNode[]>('GET', '/nodes'),
      ask<ApiService[]>('GET', '/services?status=true'),
      ask<ApiTask[]>('GET', filtered('/tasks', { 'desired-state': ['running', 'complete'] })),
      swarmNetworks(ask),
      ask<ApiFile[]>('GET', '/secrets'),
      ask<ApiFile[]>('GET', '/configs'),
      clusterVolumes(ask),
      runsNatswarm(ask),
    ]);
  const services = all
    .filter(({ Spec }) => Spec.Name !== helperName)
    .sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  const known = new Set(networks.flatMap(({ Id, Name }) => [Id, Name]));
  const used = services.flatMap(({ Spec }) => Spec.TaskTemplate.Networks ?? Spec.Networks ?? []);
  const others = new Set(used.map(({ Target = '' }) => Target).filter((id) => !known.has(id)));
  // lists omit the networks that every engine has, such as "host"
  for (const id of others) networks.push(...(await networkOf(ask, id)));
  return { cluster, nodes, services, tasks, networks, secrets, configs, volumes, isNatswarm };
}

export async function clusterVolumes(ask: Ask): Promise<readonly ApiVolume[]> {
  const { Volumes } = await ask<{ readonly Volumes: readonly Partial<ApiVolume>[] | null }>(
    'GET',
    '/volumes',
  );
  return (Volumes ?? []).filter((one): one is ApiVolume => one.ClusterVolume !== undefined);
}

export const runsNatswarm = (ask: Ask): Promise<boolean> =>
  ask('GET', '/natswarm/tree').then(
    () => true,
    (error: unknown) => {
      if (error instanceof HttpError) return false;
      throw error;
    },
  );

async function networkOf(ask: Ask, id: string): Promise<readonly ApiNetwork[]> {
  try {
    return [await ask<ApiNetwork>('GET', `/networks/${encodeURIComponent(id)}`)];
  } catch (error) {
    if (isNotFound(error)) return [];
    throw error;
  }
}

export const swarmNetworks = (ask: Ask): Promise<ApiNetwork[]> =>
  ask('GET', filtered('/networks', { scope: ['swarm'] }));

/** Returns the IDs of the secrets or configs, by name. */
export async function idsOf(
  ask: Ask,
  kind: 'secret' | 'config',
): Promise<ReadonlyMap<string, string>> {
  const files = await ask<ApiFile[]>('GET', `/${kind}s`);
  return new Map(files.map(({ ID, Spec }) => [Spec.Name, ID]));
}
