import { filtered, Refusal } from '../client/ask-daemon.ts';
import type { DaemonHost } from '../client/host.ts';
import { type Ask, asker, type Info } from './ask.ts';
import type {
  FoundCluster,
  FoundFile,
  FoundNetwork,
  FoundNode,
  FoundService,
  FoundSwarm,
  FoundTask,
  FoundVolume,
} from '../../domain/model/docker-api.ts';
import { helperName } from './secrets.ts';

/** Rejects if the node is not a manager, with the reason. */
export async function managerInfo(host: DaemonHost): Promise<Info> {
  const info = await asker(host)<Info>('GET', '/info');
  const { LocalNodeState: state, ControlAvailable, Error: complaint } = info.Swarm;
  if (ControlAvailable) return info;
  const why =
    state === 'inactive'
      ? 'is in no swarm'
      : state === 'active'
        ? 'is a worker, and only managers know the services'
        : `is in a swarm that does not work (${state}${complaint && `: ${complaint}`})`;
  throw new Error(`${info.Name} (${host.url}) ${why}: run this on a manager, or name its socket`);
}

export async function readSwarm(ask: Ask): Promise<FoundSwarm> {
  const [cluster, nodes, all, tasks, networks, secrets, configs, volumes, isNatswarm] =
    await Promise.all([
      ask<FoundCluster>('GET', '/swarm'),
      ask<FoundNode[]>('GET', '/nodes'),
      ask<FoundService[]>('GET', '/services?status=true'),
      ask<FoundTask[]>('GET', filtered('/tasks', { 'desired-state': ['running'] })),
      swarmNetworks(ask),
      ask<FoundFile[]>('GET', '/secrets'),
      ask<FoundFile[]>('GET', '/configs'),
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

export async function clusterVolumes(ask: Ask): Promise<readonly FoundVolume[]> {
  const { Volumes } = await ask<{ readonly Volumes: readonly Partial<FoundVolume>[] | null }>(
    'GET',
    '/volumes',
  );
  return (Volumes ?? []).filter((one): one is FoundVolume => one.ClusterVolume !== undefined);
}

export const runsNatswarm = (ask: Ask): Promise<boolean> =>
  ask('GET', '/natswarm/tree').then(
    () => true,
    () => false,
  );

async function networkOf(ask: Ask, id: string): Promise<readonly FoundNetwork[]> {
  try {
    return [await ask<FoundNetwork>('GET', `/networks/${encodeURIComponent(id)}`)];
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return [];
    throw error;
  }
}

export const swarmNetworks = (ask: Ask): Promise<FoundNetwork[]> =>
  ask('GET', filtered('/networks', { scope: ['swarm'] }));
