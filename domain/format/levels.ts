import type { Cluster } from '../model/objects.ts';
import { Incompatible } from './format.ts';

/** The levels from which on decisions may use a feature. */
export const networksLevel = 2;
export const dependenciesLevel = 3;
export const jobsLevel = 4;
export const versionsLevel = 5;
export const clientsLevel = 6;
export const movesLevel = 7;
export const actorsLevel = 8;
export const asksLevel = 9;
export const imagesLevel = 10;
export const scaleLevel = 11;
export const subnetsLevel = 12;
export const pluginsLevel = 13;
export const gatesLevel = 14;
export const localImagesLevel = 15;
export const volumesLevel = 16;
export const connectionsLevel = 17;
export const otherNetworksLevel = 18;
export const imageNamesLevel = 19;
export const sentLoadLevel = 20;
export const homesLevel = 21;
export const proxyLevel = 22;
export const copiesLevel = 23;
export const controllersLevel = 24;
export const directoriesLevel = controllersLevel;
export const jobResultsLevel = 25;
export const pullFirstLevel = 26;
export const jobTemplatesLevel = pullFirstLevel;
export const encryptionLevel = 27;
/** Releases store their baseline, their own registries and their warnings. */
export const baselineLevel = encryptionLevel;
export const imageErrorsLevel = encryptionLevel;
/** Job templates store why their jobs cannot start, and releases fetch their images first. */
export const jobQueuesLevel = encryptionLevel;
export const quorumLevel = 28;
export const safeDefaultsLevel = 29;

/**
 * The feature levels of a cluster, and what each adds. A cluster reaches a level when all of its managers support it; decisions
 * must not use features of higher levels. A version with something that older ones do not understand adds a level.
 */
export const featureLevels: readonly { readonly level: number; readonly adds: string }[] = [
  { level: 1, adds: 'managers and nodes report the levels that they support' },
  { level: networksLevel, adds: 'swarm networks' },
  { level: dependenciesLevel, adds: 'secrets and configs' },
  { level: jobsLevel, adds: 'jobs' },
  { level: versionsLevel, adds: 'versioned secrets and configs' },
  { level: clientsLevel, adds: 'bus clients and idempotency keys' },
  { level: movesLevel, adds: 'task rebalancing' },
  { level: actorsLevel, adds: 'stored actor state' },
  {
    level: asksLevel,
    adds: 'relayed actor requests and client rate limits',
  },
  { level: imagesLevel, adds: 'node-to-node image distribution' },
  { level: scaleLevel, adds: 'autoscaling' },
  { level: subnetsLevel, adds: 'networks with several subnets or with IPv6' },
  { level: pluginsLevel, adds: 'secrets from drivers, and Docker plugins as services' },
  { level: gatesLevel, adds: 'pre-update jobs and update checks' },
  { level: localImagesLevel, adds: 'pinned local images' },
  { level: volumesLevel, adds: 'CSI volumes' },
  { level: connectionsLevel, adds: 'autoscaling on connections, and scale to zero' },
  {
    level: otherNetworksLevel,
    adds: 'networks of Docker plugins, containers outside of services on networks of all drivers, and more networks with several subnets',
  },
  { level: imageNamesLevel, adds: 'image change notifications' },
  { level: sentLoadLevel, adds: 'autoscaling on a pushed metric' },
  {
    level: homesLevel,
    adds: 'homes, moves and backups of local volumes, sidecars, and an address for each published port',
  },
  {
    level: proxyLevel,
    adds: 'the HTTPS proxy, registry logins, image cleanup, and secrets as environment variables',
  },
  {
    level: copiesLevel,
    adds: 'missing and staged copies of local volumes, backup histories, labels for engine options, options and checks of HTTPS routes, and recovery with paused and verified backups',
  },
  {
    level: controllersLevel,
    adds: 'durable consumers, standby actors, bus credentials for services, tracked directories, backups with the method live, options of tmpfs mounts, and checks of releases',
  },
  { level: jobResultsLevel, adds: 'outcomes, deadlines and retention of jobs' },
  {
    level: pullFirstLevel,
    adds: 'releases that fetch their images first, job templates, and cancellations of jobs',
  },
  { level: encryptionLevel, adds: 'encryption of all overlay traffic' },
  { level: quorumLevel, adds: 'replicated databases that keep their quorum' },
  {
    level: safeDefaultsLevel,
    adds: 'replicas that stay with their bind mounts, and members that outlast a failing health check',
  },
];
export const newestLevel = Math.max(...featureLevels.map(({ level }) => level));

/** The level of versions that did not have levels. */
export const levelBefore = 0;

export const levelOf = (
  holder: { readonly featureLevel?: number | undefined } | undefined,
): number => holder?.featureLevel ?? levelBefore;

/** Throws `Incompatible` if the cluster's level is above `own`, the highest one that this manager supports. */
export function requireLevel(
  cluster: Pick<Cluster, 'featureLevel'> | undefined,
  own: number,
): void {
  if (levelOf(cluster) > own) throw tooLow(levelOf(cluster), own);
}

export const tooLow = (cluster: number, own: number): Incompatible =>
  new Incompatible(levelText(cluster, own));

export const levelText = (cluster: number, own: number): string =>
  `the cluster is at feature level ${cluster}, and this natswarm supports at most level ${own}`;
