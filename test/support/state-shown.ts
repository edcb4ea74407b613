// What a swarm's state shows to its clients that another version must show, too: all but what changes by itself.

import type { Daemon } from './daemon.ts';

interface Shown {
  readonly ID: string;
  readonly CreatedAt: string;
  readonly Spec: { readonly Name?: string };
  readonly PreviousSpec?: unknown;
  readonly UpdateStatus?: { readonly State: string };
  readonly Description?: { readonly Hostname: string };
}

const byId = (one: { readonly ID: string }, other: { readonly ID: string }): number =>
  one.ID < other.ID ? -1 : 1;

/** Of the kinds that came later: what there is of them, by the API's path. */
const later = {
  networks: '/networks?filters={"scope":["swarm"]}',
  secrets: '/secrets',
  configs: '/configs',
  clients: '/natswarm/clients',
  releases: '/natswarm/releases',
  volumes: '/natswarm/volumes',
} as const;

/** Nothing where there is none: neither in a version that did not know the kind. */
async function laterShown(manager: Daemon): Promise<object> {
  const shown = Object.entries(later).map(async ([kind, path]) => {
    const { status, body } = await manager.api('GET', path);
    const all = status === 200 ? (body as readonly Later[]) : [];
    const own = all.filter(({ Ingress }) => Ingress !== true);
    const fields = own.map(({ ID, Id, Name, Labels, IPAM, Spec, Releases, Path, Copies }) => ({
      ID: ID ?? Id,
      Name,
      Labels,
      IPAM,
      Spec,
      Releases,
      Path,
      Nodes: Copies?.map(({ NodeID }) => NodeID),
    }));
    return own.length === 0 ? {} : { [kind]: fields };
  });
  return Object.assign({}, ...(await Promise.all(shown))) as object;
}
interface Later {
  readonly ID?: string;
  /** Of networks. */
  readonly Id?: string;
  readonly Name?: string;
  readonly Labels?: object;
  readonly IPAM?: object;
  readonly Ingress?: boolean;
  readonly Spec?: object;
  /** Of stacks. */
  readonly Releases?: readonly object[];
  /** Of tracked directories. */
  readonly Path?: string;
  readonly Copies?: readonly { readonly NodeID: string }[];
}

/** @param leftOut node that only one of two states has: the manager of a restored one is another node */
export async function stateShown(manager: Daemon, leftOut = ''): Promise<object> {
  const get = async <T>(path: string): Promise<T> => {
    const { status, body, text } = await manager.api('GET', path);
    if (status !== 200) throw new Error(`${path}: ${status} ${text}`);
    return body as T;
  };
  const swarm = await get<{ ID: string; Spec: object; JoinTokens: object }>('/swarm');
  const nodes = await get<readonly Shown[]>('/nodes');
  const services = await get<readonly Shown[]>('/services');
  return {
    ...(await laterShown(manager)),
    cluster: { ID: swarm.ID, Spec: swarm.Spec, JoinTokens: swarm.JoinTokens },
    nodes: nodes
      .filter(({ ID }) => ID !== leftOut)
      .map(({ ID, CreatedAt, Spec, Description }) => ({
        ID,
        CreatedAt,
        Spec,
        hostname: Description?.Hostname,
      }))
      .toSorted(byId),
    services: services
      .map(({ ID, CreatedAt, Spec, PreviousSpec, UpdateStatus }) => ({
        ID,
        CreatedAt,
        Spec,
        PreviousSpec,
        update: UpdateStatus?.State,
      }))
      .toSorted(byId),
  };
}
