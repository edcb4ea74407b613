/**
 * The first phase of `natswarm recovery restore`, which changes no data. It checks the servers, reads the backups, and returns the *plan*:
 * which server replaces which lost node, and which snapshot each volume gets. A restore stores its plan in the new swarm, so an interrupted
 * one continues with the same plan.
 */
import { Client } from '../../client/client.ts';
import { withProgress } from '../../client/progress.ts';
import { waitFor } from '../../client/wait.ts';
import { version } from '../../daemon/version.ts';
import type { SwarmRestore } from '../../domain/model/swarm-restore.ts';
import type { RecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { mapNodes, restoreServers } from '../../domain/volumes/recovery/node-map.ts';
import { restoreVolumes } from '../../domain/volumes/recovery/restore-plan.ts';
import { installObstacle } from '../node/facts.ts';
import { addressObstacle, hostnameObstacle } from '../node/identity.ts';
import { membersAt } from '../node/join.ts';
import type { Server } from '../node/server.ts';
import { openState, readState, readVolumes, type SavedState } from './read-backups.ts';
import { resticOn } from './remote-restic.ts';
import { untilUnlocked } from './seed.ts';

export interface PlanOptions {
  /** `--drill`: a rehearsal of the restore on spare servers, while the real swarm keeps running. */
  readonly drill?: boolean;
  readonly map?: readonly string[];
  readonly before?: Date;
  readonly advertiseAddr?: string;
}

export interface Prepared {
  readonly plan: SwarmRestore;
  readonly saved: SavedState;
  /** True if the plan is from an earlier, interrupted run. */
  readonly isResumed: boolean;
}

const unchanged = 'No server was changed.';
const leaderLimitS = 60;

/** Returns the latest accepted backup time, ms. Times are shown in seconds, so `--before` includes the whole second that it names. */
const latestBackupTime = ({ before }: PlanOptions): number =>
  before ? before.getTime() + 999 : Number.POSITIVE_INFINITY;

/** Checks the servers and the backups. Computes the restore plan, or reads the plan of an interrupted run from the servers' swarm. */
export async function prepare(
  file: RecoveryFile,
  servers: readonly Server[],
  options: PlanOptions,
): Promise<Prepared> {
  for (const server of servers) requireUsable(server, servers, options);
  const withServerError = <T>(server: Server, work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      throw server.failure(error, unchanged);
    });
  const before = latestBackupTime(options);
  const [first, ...others] = servers as [Server, ...Server[]];
  // If a server is already in a swarm, this run can only resume an earlier one. Its plan exists, so the volumes' backups are not listed.
  const isResumed = servers.some(isInSwarm);
  const readBackups = async () => {
    const restic = await resticOn(first);
    first.report('reading the backups');
    const saved = await readState(file, restic, before);
    const volumeSnapshots = isResumed ? undefined : await readVolumes(file, saved, restic, before);
    return { saved, volumeSnapshots };
  };
  // Each server restores its own volumes, so each must be able to open the repository.
  const checkAccess = (server: Server): Promise<unknown> =>
    resticOn(server).then((restic) => openState(file, restic));
  const [{ saved, volumeSnapshots }] = await withProgress(
    'reading the backups',
    Promise.all([
      withServerError(first, readBackups()),
      ...others.map((server) => withServerError(server, checkAccess(server))),
    ]),
  );
  if (volumeSnapshots === undefined)
    return { plan: await storedPlan(file, servers, saved, options), saved, isResumed: true };
  const newServers = servers.map(({ name, facts }) => ({
    destination: name,
    hostname: facts.hostname ?? '',
    cpu: facts.cpu ?? '',
  }));
  const map = mapNodes(saved.store, newServers, options.map ?? []);
  const plan = {
    asOf: saved.backup.at,
    isDrill: options.drill === true,
    servers: restoreServers(saved.store, map),
    volumes: restoreVolumes(saved.store, map, volumeSnapshots),
  };
  return { plan, saved, isResumed: false };
}

const isInSwarm = ({ facts }: Server): boolean => facts.nodeId !== undefined;

/** Throws if natswarm cannot be installed on the server, if another server has its hostname, or if `--advertise-addr` does not fit it. */
function requireUsable(server: Server, servers: readonly Server[], options: PlanOptions): void {
  const obstacle =
    (isInSwarm(server) ? undefined : installObstacle(server.facts, version)) ??
    hostnameObstacle(server, servers, []) ??
    addressObstacle(server.facts, [], options.advertiseAddr ?? '');
  if (obstacle !== undefined) throw server.failure(obstacle, unchanged);
}

/**
 * Returns the plan that an interrupted restore stored in the servers' swarm. Rejects unless the plan belongs to the same command:
 * - the servers that are nodes can be unlocked, include a manager, and are all in one swarm;
 * - that swarm uses this file's repository, and has a restore plan;
 * - the plan agrees with `--drill`, uses no backup later than `--before`, and names the same servers.
 */
async function storedPlan(
  file: RecoveryFile,
  servers: readonly Server[],
  saved: SavedState,
  options: PlanOptions,
): Promise<SwarmRestore> {
  const { drill = false } = options;
  const members = servers.filter(isInSwarm);
  const refusal = (server: Server, why: string): Error => server.failure(why, unchanged);
  const foreignSwarmError = (server: Server): Error =>
    refusal(
      server,
      `it is in a swarm that this restore has not created. Use another server, or first run "${server.docker} swarm leave --force"`,
    );
  const managers: Server[] = [];
  for (const server of members) {
    await untilUnlocked(server, saved).catch(() => Promise.reject(foreignSwarmError(server)));
    if ((await server.swarm()).ControlAvailable) managers.push(server);
  }
  const [manager] = managers;
  if (manager === undefined) throw foreignSwarmError(members[0] as Server);
  const nodes = await waitFor(
    `the leader of ${manager.name}`,
    () => membersAt(manager.sendRequest).catch(() => undefined),
    leaderLimitS,
  );
  const { RepositoryID, Plan } = await new Client(manager.host)
    .call('recovery.progress', {})
    .catch(() => Promise.reject(foreignSwarmError(manager)));
  const leaveAdvice = `first run "${manager.docker} swarm leave --force"`;
  const realSwarmText = 'it belongs to the real swarm: a drill needs spare servers';
  if (RepositoryID !== file.repositoryId) throw foreignSwarmError(manager);
  // A swarm with this file's repository but without a restore plan is the original one.
  if (Plan === undefined)
    throw refusal(
      manager,
      drill ? realSwarmText : 'it belongs to the swarm of this file, which still runs',
    );
  const stranger = members.find(({ facts }) => !nodes.some(({ ID }) => ID === facts.nodeId));
  if (stranger) throw foreignSwarmError(stranger);
  if (Plan.isDrill !== drill)
    throw refusal(
      manager,
      drill ? realSwarmText : `it belongs to a drill: add --drill, or ${leaveAdvice}`,
    );
  const backupTimes = [Plan.asOf, ...Plan.volumes.map(({ snapshot }) => snapshot?.at ?? 0)];
  if (Math.max(...backupTimes) > latestBackupTime(options))
    throw refusal(manager, `its restore began with later backups. To begin again, ${leaveAdvice}`);
  const names = Plan.servers.map(({ destination }) => destination);
  const givenNames = servers.map(({ name }) => name);
  if (names.toSorted().join() !== givenNames.toSorted().join())
    throw refusal(
      manager,
      `its restore began with the servers ${names.join(' ')}. Name the same ones, or ${leaveAdvice} to begin again`,
    );
  return Plan;
}
