/**
 * Rebuilds a lost swarm on new servers, from a recovery file and the backups that it names:
 *
 * 1. Read the backups, show the plan, and ask for confirmation.
 * 2. Form the swarm. The first server, the *founder*, receives the backed-up state, and the others join it. All nodes stay paused.
 * 3. Restore the images and volumes, let the tasks start, and report the result.
 *
 * A *drill* (`--drill`) is a rehearsal on spare servers, while the real swarm keeps running.
 */
import { readFileSync } from 'node:fs';
import { Client } from '../../client/client.ts';
import { knownServers } from '../../client/known-servers.ts';
import { progress } from '../../client/progress.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import { type RecoveryFile, parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { isConfirmed } from '../../client/confirm.ts';
import type { Summary } from '../summary.ts';
import { prepareContext } from '../node/context.ts';
import { checkHealth, isConnection } from '../node/health.ts';
import { join, register } from '../node/join.ts';
import { type Member, nameOfMember, serverAddress } from '../node/members.ts';
import { record } from '../node/record.ts';
import { Server } from '../node/server.ts';
import { provideSocket, type SocketOptions } from '../node/socket.ts';
import { isSwarmEncrypted } from '../node/tunnel.ts';
import { requireServiceHealth } from '../../client/service-health.ts';
import { pollUntilResult } from '../volume/follow.ts';
import { restoreImages } from './images.ts';
import { type PlanOptions, prepare, type Prepared } from './prepare.ts';
import { measurePresentData } from './present-data.ts';
import { planText, resultText } from './report.ts';
import { restoreData } from './restore-data.ts';
import { seed, untilUnlocked } from './seed.ts';
import { untilRunning } from './services.ts';

export interface RestoreOptions extends PlanOptions, SocketOptions {
  readonly dryRun?: boolean;
  readonly overwrite?: boolean;
  readonly force?: boolean;
  readonly verbose?: boolean;
}

/** How long the proxy may need for its first check of the sites, ms. */
const siteLimitMs = 30_000;

function readRecoveryFile(path: string): RecoveryFile {
  const content = readFileSync(path);
  try {
    return parseRecoveryFile(content);
  } catch (error) {
    throw new Error(`cannot use ${path}: ${errorText(error)}`, { cause: error });
  }
}

/** Adds the server's name, and how to continue, to an error of `work`. */
const onServer = <T>(server: Server, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => {
    throw server.failure(error, 'Fix the cause and run the same command again to continue.');
  });

/** Runs `natswarm recovery restore`. Each step checks on the servers whether an earlier run has completed it. */
export async function restoreSwarm(
  path: string,
  destinations: readonly string[],
  options: RestoreOptions,
): Promise<string | Summary> {
  const file = readRecoveryFile(path);
  const addresses = [...new Set(destinations)].map(serverAddress);
  // The pattern matches an IPv4 or IPv6 address, as opposed to an interface name.
  if (addresses.length > 1 && /^\d+\.|:.*:/.test(options.advertiseAddr ?? ''))
    throw new Error('servers cannot share an --advertise-addr; specify an interface name');
  const connected: Server[] = [];
  for (const address of addresses) connected.push(await Server.connect(address));
  const prepared = await prepare(file, connected, options);
  const { plan, isResumed } = prepared;
  // The servers are put in the plan's order. The first one, the founder, receives the swarm's state, and the others join it.
  const servers = plan.servers.flatMap(
    ({ destination }) => connected.find(({ name }) => name === destination) ?? [],
  );
  const [founder] = servers as [Server];
  const shown = planText(prepared, servers, await measurePresentData(plan, servers));
  if (options.dryRun) return `${shown}\nNo server was changed.`;
  const useContext = plan.isDrill ? undefined : await prepareContext(serverAddress(founder.name));
  progress(shown);
  const consequence = plan.isDrill
    ? 'The servers will receive the real data and keys.'
    : 'The old swarm must be gone: two swarms would write to the same backups.';
  if (!isResumed && !options.force && !(await isConfirmed(consequence, 'restore this plan')))
    return 'No server was changed.';
  const nodes = await formSwarm(servers, prepared, options);
  // A drill has no `useContext`, and its servers are not recorded on this workstation. It has the real swarm's ID, so commands for the
  // real swarm would fail over to it.
  if (useContext) {
    knownServers().update((all) => all.filter(({ swarmId }) => swarmId !== file.swarmId));
    for (const [server, node] of nodes) await record(server.name, node, founder.sendRequest);
    await founder.grantAccess().then(useContext);
  }
  return onServer(founder, restoreAndStart(nodes, prepared, options));
}

/** Installs the servers, gives the first one the state, and joins the others. They stay paused, so that no task starts yet. */
async function formSwarm(
  servers: readonly Server[],
  { plan, saved }: Prepared,
  options: RestoreOptions,
): Promise<ReadonlyMap<Server, Member>> {
  const { advertiseAddr = '', verbose } = options;
  const [founder] = servers as [Server];
  const provision = async (server: Server): Promise<void> => {
    const isNew = server.facts.nodeId === undefined;
    await server.ensureInstalled(verbose);
    // Only a new server takes the Docker socket. On an existing node, that restart could interrupt an earlier run's volume restore.
    await provideSocket(server, isNew ? options : { takeSocket: false });
    if (server !== founder) return;
    if (isNew) await seed(founder, saved, plan, advertiseAddr);
    await untilUnlocked(founder, saved);
    // An earlier run may have installed an older version.
    if (!isNew) await requireServiceHealth(new Client(founder.host).call);
  };
  await Promise.all(servers.map((server) => onServer(server, provision(server))));
  const nodes = new Map<Server, Member>();
  for (const [i, server] of servers.entries()) {
    const enter = async (): Promise<Member> => {
      const manager = plan.servers[i]?.isManager === true;
      if (await server.isOutside())
        await join(server, founder.sendRequest, { manager, advertiseAddr, availability: 'pause' });
      return register(server, founder.sendRequest);
    };
    const node = await onServer(server, enter());
    server.report(`node ${nameOfMember(node)} is a ${node.Spec.Role} at ${node.Status.Addr}`);
    nodes.set(server, node);
  }
  return nodes;
}

/** Restores the images and volumes, lets the tasks start, and waits for them. */
async function restoreAndStart(
  nodes: ReadonlyMap<Server, Member>,
  { plan, saved }: Prepared,
  { overwrite, before }: RestoreOptions,
): Promise<Summary> {
  const servers = [...nodes.keys()];
  const [founder] = servers as [Server];
  const client = new Client(founder.host);
  const ids = new Map([...nodes].map(([{ name }, { ID }]) => [name, ID]));
  const [volumeErrors, imageError] = await Promise.all([
    restoreData(client, plan.volumes, ids, overwrite),
    restoreImages(client).then(() => undefined, errorText),
    // Only connection problems are checked, because other problems are expected until the data is restored. They cause only a warning,
    // because a closed port must not prevent the restore.
    ...servers.map((server) =>
      checkHealth(server, founder.sendRequest, isConnection).catch((error: unknown) =>
        server.report(`warning: ${errorText(error)}`),
      ),
    ),
  ]);
  await client.call('recovery.finish', { nodes: [...ids.values()] });
  const services = await untilRunning(client);
  const domains = await checkedDomains(client);
  // a single node works without WireGuard
  const usesTunnel = nodes.size > 1 && (await isSwarmEncrypted(founder.sendRequest));
  const tunnelProblems = usesTunnel ? (await client.call('encryption.check', {})).Problems : [];
  const addresses = new Map(
    [...nodes].map(([{ name, facts }, { Status }]) => [
      name,
      facts.sshAddress || Status.Addr || '',
    ]),
  );
  const volumes = await client.call('volume.list', {});
  const isEarlier = before !== undefined;
  return resultText(
    {
      plan,
      addresses,
      volumes,
      volumeErrors,
      imageError,
      services,
      domains,
      tunnelProblems,
      founder,
      isEarlier,
    },
    saved,
  );
}

/** Resolves with the proxy's sites once none is pending, or when the time is up. */
function checkedDomains(client: Client): Promise<readonly ApiDomain[]> {
  const end = Date.now() + siteLimitMs;
  return pollUntilResult(
    () => client.call('proxy.list', {}),
    (domains) =>
      domains.some(({ Status }) => Status === 'pending') && Date.now() < end ? undefined : domains,
  );
}
