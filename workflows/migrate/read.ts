import type { ApiInfo } from '../../api/view/info.ts';
import { HttpError, isNotFound } from '../../lib/http-error.ts';
import type { DaemonHost } from '../../client/host.ts';
import { type SendRequest, Client } from '../../client/client.ts';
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
  const info = await new Client(host).sendRequest<ApiInfo>('GET', '/info');
  if (info.Swarm.ControlAvailable) return info;
  const why = whyNotManager(info.Swarm);
  throw new Error(
    `${info.Name} (${host.url}) ${why}: run this on a manager, or specify its socket`,
  );
}

function whyNotManager({ LocalNodeState: state, Error: swarmError }: ApiInfo['Swarm']): string {
  if (state === 'inactive') return 'is not in a swarm';
  if (state === 'active') return 'is a worker, and only managers know the services';
  return `is in an unhealthy swarm (${state}${swarmError && `: ${swarmError}`})`;
}

/** Reads all objects that a migration moves from a manager's Docker API. */
export async function readSwarm(sendRequest: SendRequest): Promise<FoundSwarm> {
  const [cluster, nodes, allServices, tasks, networks, secrets, configs, volumes, isNatswarm] =
    await Promise.all([
      sendRequest<ApiCluster>('GET', '/swarm'),
      sendRequest<ApiNode[]>('GET', '/nodes'),
      sendRequest<ApiService[]>('GET', '/services?status=true'),
      sendRequest<ApiTask[]>(
        'GET',
        filtered('/tasks', { 'desired-state': ['running', 'complete'] }),
      ),
      swarmNetworks(sendRequest),
      sendRequest<ApiFile[]>('GET', '/secrets'),
      sendRequest<ApiFile[]>('GET', '/configs'),
      clusterVolumes(sendRequest),
      runsNatswarm(sendRequest),
    ]);
  // The temporary service that reads the secrets for an export is not migrated.
  const services = allServices
    .filter(({ Spec }) => Spec.Name !== helperName)
    .sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  // The list of networks omits those that every engine has, such as "host". Those that a service uses are requested by ID.
  const listed = new Set(networks.flatMap(({ Id, Name }) => [Id, Name]));
  const attachments = services.flatMap(
    ({ Spec }) => Spec.TaskTemplate.Networks ?? Spec.Networks ?? [],
  );
  const unlisted = new Set(
    attachments.map(({ Target = '' }) => Target).filter((id) => !listed.has(id)),
  );
  for (const id of unlisted) networks.push(...(await networkOf(sendRequest, id)));
  return { cluster, nodes, services, tasks, networks, secrets, configs, volumes, isNatswarm };
}

export async function clusterVolumes(sendRequest: SendRequest): Promise<readonly ApiVolume[]> {
  const { Volumes } = await sendRequest<{ readonly Volumes: readonly Partial<ApiVolume>[] | null }>(
    'GET',
    '/volumes',
  );
  return (Volumes ?? []).filter((one): one is ApiVolume => one.ClusterVolume !== undefined);
}

/** Reports whether the API is natswarm's, by requesting an endpoint that Docker Engine does not have. */
export const runsNatswarm = (sendRequest: SendRequest): Promise<boolean> =>
  sendRequest('GET', '/natswarm/tree').then(
    () => true,
    (error: unknown) => {
      if (error instanceof HttpError) return false;
      throw error;
    },
  );

async function networkOf(sendRequest: SendRequest, id: string): Promise<readonly ApiNetwork[]> {
  try {
    return [await sendRequest<ApiNetwork>('GET', `/networks/${encodeURIComponent(id)}`)];
  } catch (error) {
    if (isNotFound(error)) return [];
    throw error;
  }
}

export const swarmNetworks = (sendRequest: SendRequest): Promise<ApiNetwork[]> =>
  sendRequest('GET', filtered('/networks', { scope: ['swarm'] }));

/** Returns the IDs of the secrets or configs, by name. */
export async function idsOf(
  sendRequest: SendRequest,
  kind: 'secret' | 'config',
): Promise<ReadonlyMap<string, string>> {
  const files = await sendRequest<ApiFile[]>('GET', `/${kind}s`);
  return new Map(files.map(({ ID, Spec }) => [Spec.Name, ID]));
}
