import { volumeSpecFrom } from '../../domain/spec/volume.ts';
import type { SendRequest } from '../../client/client.ts';
import type { ApiNode, ApiService, ApiVolume } from '../../domain/model/docker-api.ts';
import { attempt } from './attempt.ts';
import type { FoundSwarm } from './found.ts';
import { isPresent } from './hold.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import { clusterVolumes, idsOf } from './read.ts';

/**
 * A volume of a CSI plugin. The volume keeps its ID in the new swarm, because the nodes have mounted it under that ID. The new swarm can
 * therefore unmount the volume on the nodes where the old swarm has left it mounted.
 */
export interface MovedVolume {
  /** The body for `POST /volumes/create`, with the names of secrets and nodes instead of their IDs. */
  readonly Body: {
    readonly Name: string;
    readonly ClusterVolumeSpec: Details['Spec'];
    readonly ClusterVolume?: Pick<Details, 'ID' | 'Info' | 'PublishStatus'>;
  };
  /** Hostnames of the nodes that may write to the volume in the old swarm. The volume is created only after all of them have moved. */
  readonly After: readonly string[];
}
type Details = ApiVolume['ClusterVolume'];

/** Reports whether only one node may write to the volume at a time. */
const isExclusive = ({ ClusterVolume }: ApiVolume): boolean => {
  const { Scope, Sharing } = ClusterVolume.Spec.AccessMode ?? {};
  return Scope !== 'multi' || (Sharing !== 'all' && Sharing !== 'readonly');
};

/** Converts a CSI volume for the export. Throws with the remedy if it cannot be moved safely. */
export function volumeFrom(volume: ApiVolume, found: FoundSwarm): MovedVolume {
  const { Name, Driver, Labels, Options, ClusterVolume } = volume;
  const { ID, Info, Spec } = ClusterVolume;
  const PublishStatus = (ClusterVolume.PublishStatus ?? []).map(({ NodeID, ...one }) => ({
    ...one,
    NodeID: nameOf(found.nodes.find(({ ID: id }) => id === NodeID)),
  }));
  if (found.isNatswarm && PublishStatus.length > 0)
    throw new Error(
      'Docker Swarm cannot take over a volume that is in use: scale its services to 0, wait until "docker volume ls --cluster" ' +
        'shows it as created, and export again',
    );
  const Secrets = Spec.Secrets?.map(({ Key = '', Secret = '' }) => {
    const secret = found.secrets.find((one) => one.ID === Secret);
    if (secret === undefined) throw new Error(`its secret ${Secret} does not exist`);
    return { Key, Secret: secret.Spec.Name };
  });
  const Body = {
    Name,
    Driver,
    DriverOpts: Options ?? {},
    Labels: Labels ?? {},
    ClusterVolumeSpec: { ...Spec, ...(Secrets && { Secrets }) },
    ...(Info?.VolumeID !== undefined && { ClusterVolume: { ID, Info, PublishStatus } }),
  };
  // This call only validates: it throws if natswarm would reject the volume.
  volumeSpecFrom(Body, '');
  const publishedNodes = PublishStatus.map(({ NodeID }) => NodeID);
  if (!isExclusive(volume)) return { Body, After: [] };
  return {
    Body,
    After: publishedNodes.length > 0 ? publishedNodes : possibleUserNodes(volume, found),
  };
}

const nameOf = (node: ApiNode | undefined): string =>
  node === undefined ? 'a removed node' : hostnameOf(node);

/** Returns the hostnames of the nodes on which the old swarm may still start a task with the volume. */
function possibleUserNodes(volume: ApiVolume, { nodes, services }: FoundSwarm): readonly string[] {
  const isWanted = services.some((service) =>
    sourcesOf(service).some((source) => matchesSource(volume, source)),
  );
  return isWanted ? nodes.filter(isPresent).map(hostnameOf) : [];
}

const sourcesOf = ({ Spec }: ApiService): readonly string[] =>
  (Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Type, Source = '' }) =>
    Type === 'cluster' ? [Source] : [],
  );

/** Throws if tasks of the service could use one of its volumes in both swarms at a time. */
export function requireOnePlace(service: ApiService, volumes: readonly ApiVolume[]): void {
  if (service.Spec.Mode.Replicated !== undefined) return;
  for (const source of sourcesOf(service)) {
    const used = volumes.find((volume) => matchesSource(volume, source) && isExclusive(volume));
    if (used !== undefined)
      throw new Error(
        `only services with replicas keep volume ${used.Name} on its node during the move: remove this service, and create it ` +
          'again when all nodes have moved',
      );
  }
}

const matchesSource = ({ Name, ClusterVolume }: ApiVolume, source: string): boolean =>
  source === Name || source === `group:${ClusterVolume.Spec.Group ?? ''}`;

/** Creates the missing volumes that the old swarm no longer uses, and adds errors to `failed`. Returns advice for each waiting volume. */
export async function makeVolumes(
  sendRequest: SendRequest,
  volumes: readonly MovedVolume[],
  failed: string[],
): Promise<readonly string[]> {
  if (volumes.length === 0) return [];
  const existing = new Set((await clusterVolumes(sendRequest)).map(({ Name }) => Name));
  const nodes = new Map(
    (await sendRequest<ApiNode[]>('GET', '/nodes')).map((node) => [hostnameOf(node), node.ID]),
  );
  const secrets = await idsOf(sendRequest, 'secret');
  const waiting: string[] = [];
  for (const { Body, After } of volumes.filter((one) => !existing.has(one.Body.Name))) {
    const unmovedNodes = After.filter((name) => !nodes.has(name)).join(', ');
    if (unmovedNodes === '')
      await attempt(`volume ${Body.Name}`, failed, () =>
        sendRequest('POST', '/volumes/create', withNewIds(Body, nodes, secrets)),
      );
    else
      waiting.push(
        `volume ${Body.Name} does not exist yet, because the old swarm may use it on ${unmovedNodes}. If that is off for good, ` +
          'docker volume create with the same name, driver and options gives the same volume',
      );
  }
  return waiting;
}

type Ids = ReadonlyMap<string, string>;

/** Replaces node and secret names with their new IDs. It omits nodes that have a shared volume but are still in the old swarm. */
function withNewIds(
  { ClusterVolumeSpec: spec, ClusterVolume, ...body }: MovedVolume['Body'],
  nodes: Ids,
  secrets: Ids,
): object {
  const Secrets = spec.Secrets?.map(({ Key, Secret = '' }) => ({
    Key,
    Secret: secrets.get(Secret) ?? Secret,
  }));
  const PublishStatus = ClusterVolume?.PublishStatus?.flatMap(({ NodeID = '', ...one }) => {
    const id = nodes.get(NodeID);
    return id === undefined ? [] : [{ ...one, NodeID: id }];
  });
  return {
    ...body,
    ClusterVolumeSpec: { ...spec, ...(Secrets && { Secrets }) },
    ...(ClusterVolume && { ClusterVolume: { ...ClusterVolume, PublishStatus } }),
  };
}
