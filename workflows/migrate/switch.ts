/**
 * Moves this node from the old swarm to the new one, for `natswarm migrate switch`:
 *
 * 1. Check everything that could keep the node out of the new swarm, and leave the old one. A manager is demoted first.
 * 2. Start the natswarm daemon, and let it take Docker's socket if that is wanted.
 * 3. Create the new swarm (the first node) or join it (the others), and wait until the node is active.
 *
 * The same steps lead back to Docker Swarm. In that direction, `old` is the natswarm daemon and `natswarm` is Docker Engine.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiInfo } from '../../api/view/info.ts';
import { withProgress, progress } from '../../client/progress.ts';
import { waitFor } from '../../client/wait.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import { runProcess } from '../../lib/process.ts';
import { parseJoinToken, rootMatchesToken } from '../../pki/mod.ts';
import type { DaemonHost } from '../../client/host.ts';
import { exchange } from '../../daemon/node/join-cluster.ts';
import { hasSystemd } from '../../daemon/systemd.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import type { ApiContainer, ApiNode } from '../../domain/model/docker-api.ts';
import { type Direction, directionOf } from './direction.ts';
import { optOut, requireWireguard } from './encryption.ts';
import { readJson } from './folder.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import { runsNatswarm, swarmNetworks } from './read.ts';
import { hasSocket, isTakenSocket, prepareEngine, takeOrWarn, warnOfSocket } from './socket.ts';
import type { SwarmExport } from './translate.ts';

/** The new swarm: either one to create from an export (`begin`), or one to join through a manager. */
export type SwitchTarget =
  { readonly begin: SwarmExport } | { readonly manager: string; readonly token: string };

/** The parameters of `natswarm migrate switch` for this node. */
export interface Switch {
  /** The engine with the old swarm. */
  readonly old: DaemonHost;
  readonly natswarm: DaemonHost;
  readonly aim: SwitchTarget;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** Continue even if the nodes of the old swarm lose their last manager. */
  readonly isForced: boolean;
  /** Whether natswarm should take over /run/docker.sock, so that containers that mount the socket reach the new swarm. */
  readonly takesSocket: boolean;
  /** False with `--no-encrypt`. */
  readonly encrypts: boolean;
}

interface Addresses {
  readonly AdvertiseAddr: string;
  readonly DataPathAddr: string;
}

/** Moves this node from the old swarm to the new one. Finished steps are skipped, so the same command resumes after an interruption. */
export async function switchNode(node: Switch): Promise<void> {
  const { old, natswarm, aim } = node;
  const { sendRequest } = new Client(natswarm);
  // `forward` is the usual case. `left` means that an earlier run has already left the old swarm. `back` is a return to Docker Swarm.
  const direction = await directionOf(old, natswarm);
  const given = { AdvertiseAddr: node.advertiseAddr, DataPathAddr: node.dataPathAddr };
  const addresses = direction === 'left' ? given : await leaveOld(node, direction, given);
  if (direction === 'back') {
    await prepareEngine(natswarm);
    // Wait for the natswarm daemon before the engine joins. If the daemon started after the engine had joined a swarm, the daemon would
    // exit, and a rerun of this command could not query it.
    await awaitInfo(old);
  } else {
    // an interrupted move of the socket may have left the daemon without its engine
    if (isTakenSocket(old)) await takeOrWarn(old);
    await startDaemon();
  }
  const { Name, Swarm } = await awaitInfo(natswarm);
  const lacksSocket = node.takesSocket && direction !== 'back' && !hasSocket();
  if (Swarm.LocalNodeState === 'inactive') {
    if (lacksSocket) await takeOrWarn(old);
    await withProgress('joining', enter(sendRequest, aim, addresses));
  } else if (lacksSocket) warnOfSocket('the node has joined already');
  await untilActive(sendRequest, Name);
  progress(`${Name} is in the new swarm`);
  const isFirstNode = 'begin' in aim;
  if (isFirstNode && !node.encrypts && direction !== 'back') await optOut(sendRequest);
}

/** Waits until the node is active in the new swarm, and prints each new error that it reports meanwhile. */
function untilActive(sendRequest: SendRequest, hostname: string): Promise<ApiInfo['Swarm']> {
  let shownError = '';
  return waitFor(`${hostname} to be in the new swarm`, async () => {
    const { Swarm } = await sendRequest<ApiInfo>('GET', '/info');
    if (Swarm.Error !== shownError) {
      shownError = Swarm.Error;
      progress(shownError);
    }
    return Swarm.LocalNodeState === 'active' ? Swarm : undefined;
  });
}

/** Waits until the daemon at `host` responds, and resolves with its `/info`. */
const awaitInfo = (host: DaemonHost): Promise<ApiInfo> =>
  waitFor(`natswarm daemon at ${host.url}${hasSystemd() ? '' : ' (start it now)'}`, () =>
    new Client(host).sendRequest<ApiInfo>('GET', '/info').catch(() => undefined),
  );

/** Checks the preconditions and leaves the old swarm. Returns the given addresses, or else those that the node had in the old swarm. */
async function leaveOld(
  { old, aim, isForced, encrypts }: Switch,
  direction: Direction,
  given: Addresses,
): Promise<Addresses> {
  const { sendRequest } = new Client(old);
  const { Name, Swarm } = await sendRequest<ApiInfo>('GET', '/info');
  const state = Swarm.LocalNodeState;
  if (state === 'inactive') return given;
  if (state !== 'active')
    throw new Error(`${Name} is in an unhealthy swarm (${state}): ${Swarm.Error}`);
  const AdvertiseAddr = given.AdvertiseAddr || Swarm.NodeAddr;
  const DataPathAddr = given.DataPathAddr || (await dataPathOf(sendRequest));
  progress(
    `If this is interrupted, repeat it with --advertise-addr ${AdvertiseAddr}${DataPathAddr && ` --data-path-addr ${DataPathAddr}`}`,
  );
  requireMatchingExport(Swarm, aim);
  // On the way back, the old swarm runs natswarm and the new swarm is Docker's, whose managers do not support this check.
  if ('manager' in aim && !(await runsNatswarm(sendRequest)))
    await requireManager(aim.manager, aim.token);
  // A swarm of one node has no traffic between nodes, so it needs no WireGuard.
  const staysAlone = 'begin' in aim && aim.begin.Nodes.length < 2;
  if (encrypts && direction === 'forward' && !staysAlone)
    await requireWireguard(Name, 'begin' in aim);
  await leave(old, { Name, Swarm }, isForced);
  return { AdvertiseAddr, DataPathAddr };
}

/** Returns this node's separate data path address in Docker's swarm, or '' if it has none. Only the engine's state file has it. */
async function dataPathOf(sendRequest: SendRequest): Promise<string> {
  const { DockerRootDir } = await sendRequest<{ DockerRootDir: string }>('GET', '/info');
  const file = join(DockerRootDir, 'swarm/docker-state.json');
  if (!existsSync(file)) return '';
  return (readJson(file) as { DataPathAddr?: string }).DataPathAddr ?? '';
}

/** Runs `swarm init` with the exported settings, or `swarm join`. A join that continues in the background is not an error. */
async function enter(
  sendRequest: SendRequest,
  aim: SwitchTarget,
  addresses: Addresses,
): Promise<void> {
  const ownAddresses = { ListenAddr: '0.0.0.0:2377', ...addresses };
  if ('begin' in aim) {
    const { DefaultAddrPool, SubnetSize, DataPathPort, Spec } = aim.begin.Cluster;
    // with autolock from the start, the manager's keys never reach its disk in plain text
    const settings = { DefaultAddrPool, SubnetSize, DataPathPort, ...Spec.EncryptionConfig };
    await sendRequest('POST', '/swarm/init', { ...ownAddresses, ...settings });
    return;
  }
  const body = { ...ownAddresses, RemoteAddrs: [aim.manager], JoinToken: aim.token };
  await sendRequest('POST', '/swarm/join', body).catch((error: unknown) => {
    if (!hasReason(error, 'join-continues')) throw error;
  });
}

/** Checks that the export is from this node's swarm. After the node has left, the export may be the last copy of the swarm's objects. */
function requireMatchingExport({ Cluster }: ApiInfo['Swarm'], aim: SwitchTarget): void {
  if (!('begin' in aim) || Cluster === undefined || Cluster.ID === '') return;
  if (Cluster.ID !== aim.begin.Cluster.ID)
    throw new Error('the export is from a different swarm than this node’s');
}

/** Checks address and token before the node leaves: a node that cannot join would run nothing. */
async function requireManager(manager: string, text: string): Promise<void> {
  const parsed = parseJoinToken(text);
  if (!parsed.ok)
    throw new Error(
      'this is not a join token; on a manager of the new swarm, docker swarm join-token worker (or manager) shows it',
    );
  const response = (await exchange(manager, {
    path: '/v1/ca',
    signal: new AbortController().signal,
    limitMs: 10_000,
  })) as { readonly root?: string };
  if (!rootMatchesToken(response.root ?? '', parsed.token))
    throw new Error(`the join token is not for the swarm managed by ${manager}`);
}

/** Leaves the old swarm. A manager is demoted first, except for the last manager, which leaves by force. */
async function leave(
  old: DaemonHost,
  { Name, Swarm }: Pick<ApiInfo, 'Name' | 'Swarm'>,
  isForced: boolean,
): Promise<void> {
  const { sendRequest } = new Client(old);
  for (const line of await lostNetworkWarnings(sendRequest)) progress(line);
  let isLastManager = false;
  if (Swarm.ControlAvailable) {
    const outcome = await stepDown(old, Swarm.NodeID, isForced);
    isLastManager = outcome === 'last-manager';
  }
  progress(`${Name} leaves the old swarm: its containers stop`);
  await withProgress(
    'stopping containers',
    sendRequest('POST', `/swarm/leave?force=${isLastManager ? 1 : 0}`),
  );
  const leftoverNetworks = await networksLeft(sendRequest);
  if (leftoverNetworks.length > 0)
    progress(
      `the engine still has the old networks ${leftoverNetworks.join(', ')}: restart it if tasks are rejected with "Pool overlaps"`,
    );
}

/**
 * Waits until the engine has removed the old swarm's networks. Until then, the engine refuses new networks with the same subnets.
 * Returns the names of the old networks that remain after `limitS` seconds.
 */
export function networksLeft(sendRequest: SendRequest, limitS = 30): Promise<readonly string[]> {
  const end = performance.now() + limitS * 1_000;
  return waitFor('the engine to remove the old networks', async () => {
    const names = (await swarmNetworks(sendRequest)).map(({ Name }) => Name);
    return names.length === 0 || performance.now() >= end ? names : undefined;
  });
}

/** Returns a warning for each standalone container on a swarm network, because it keeps running but loses that network. */
async function lostNetworkWarnings(sendRequest: SendRequest): Promise<readonly string[]> {
  const networks = await swarmNetworks(sendRequest);
  const containers = await sendRequest<ApiContainer[]>('GET', '/containers/json');
  const isSwarmNetwork = (name: string): boolean => networks.some(({ Name }) => Name === name);
  const standalone = containers.filter(
    ({ Labels }) => Labels?.['com.docker.swarm.task.id'] === undefined,
  );
  return standalone.flatMap(({ Names: [name = ''], NetworkSettings }) => {
    const lostNetworks = Object.keys(NetworkSettings.Networks ?? {}).filter(isSwarmNetwork);
    return lostNetworks.map(
      (network) =>
        `container ${name.slice(1)} does not belong to a service and loses the network ${network}: recreate it afterwards`,
    );
  });
}

const otherReadyNodes = (nodes: readonly ApiNode[], id: string): readonly ApiNode[] =>
  nodes.filter((node) => node.ID !== id && node.Status.State === 'ready');

/** How long to wait for departed nodes to be shown as down, s. Docker shows them as ready for about 15 s. */
const downDetectionS = 30;

/** Throws unless this manager is the old swarm's last ready node, because the others would be left without a manager. */
async function requireLastNode(sendRequest: SendRequest, id: string): Promise<void> {
  let others: readonly ApiNode[] = [];
  const checkAlone = async (): Promise<true | undefined> => {
    others = otherReadyNodes(await sendRequest<ApiNode[]>('GET', '/nodes'), id);
    return others.length === 0 ? true : undefined;
  };
  await waitFor('the old swarm to notice which nodes have left', checkAlone, downDetectionS).catch(
    (error: unknown) => {
      if (others.length === 0) throw error;
      throw new Error(
        `this is the last manager of the old swarm, and ${others.map(hostnameOf).join(', ')} would be left without one: ` +
          'switch them first, or use --force',
        { cause: error },
      );
    },
  );
}

/** Demotes this manager, so that the others keep their quorum when it leaves. The last manager is not demoted. */
async function stepDown(
  old: DaemonHost,
  id: string,
  isForced: boolean,
): Promise<'demoted' | 'last-manager'> {
  const { sendRequest } = new Client(old);
  const nodes = await sendRequest<ApiNode[]>('GET', '/nodes');
  const self = nodes.find((node) => node.ID === id);
  const hasOtherManager = otherReadyNodes(nodes, id).some(({ Spec }) => Spec.Role === 'manager');
  if (!hasOtherManager) {
    if (!isForced) await requireLastNode(sendRequest, id);
    return 'last-manager';
  }
  if (self !== undefined && self.Spec.Role !== 'worker')
    await sendRequest('POST', `/nodes/${id}/update?version=${self.Version.Index}`, {
      ...self.Spec,
      Role: 'worker',
    });
  await waitFor(
    'the remaining managers to take over',
    async () => {
      const { Swarm } = await sendRequest<ApiInfo>('GET', '/info');
      return Swarm.ControlAvailable ? undefined : true;
    },
    120,
  );
  return 'demoted';
}

/** Enables and starts the daemon's units. They may be disabled or failed, as the daemon cannot run while the engine is in a swarm. */
async function startDaemon(): Promise<void> {
  if (!hasSystemd()) return;
  for (const verb of ['enable', 'reset-failed', 'start'])
    await runProcess(['systemctl', verb, 'natswarm.socket', 'natswarm.service']).catch(
      () => undefined,
    );
}
