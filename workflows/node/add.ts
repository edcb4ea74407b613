/**
 * Adds servers to a swarm over SSH, or creates a swarm on the first one (the *founder*) with `--init`.
 *
 * 1. Connect to all servers, and look for *obstacles*: reasons to refuse, each with its remedy. Nothing is changed if there is one.
 * 2. For each server in turn: install natswarm, create or join the swarm, record the server's SSH destination, and check its health.
 */
import { progress } from '../../client/progress.ts';
import { version } from '../../daemon/version.ts';
import { errorText } from '../../domain/common/errors.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import { levelOfUnversioned } from '../../domain/store/format/levels.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { counted } from '../../domain/common/words.ts';
import { findHost, withVersionCheck } from '../../client/daemon-request.ts';
import { type SendRequest, callsOver, Client } from '../../client/client.ts';
import { userMessage } from '../../client/user-message.ts';
import { UnsupportedDaemon } from '../../client/version-check.ts';
import { switchEncryption } from './encryption.ts';
import { prepareContext } from './context.ts';
import { installObstacle } from './facts.ts';
import { checkHealth } from './health.ts';
import { addressObstacle, hostnameObstacle, namesakes } from './identity.ts';
import { join, type JoinOptions, ListenAddr, membersAt, register } from './join.ts';
import {
  downgradeObstacle,
  levelObstacle,
  type Member,
  nameOfMember,
  runsVersion,
  serverAddress,
} from './members.ts';
import { beforeRestart, unlock } from './reach.ts';
import { recordAdded, recordHost, warnOfUnrecordedManagers } from './record.ts';
import { Server } from './server.ts';
import { provideSocket, type SocketOptions, takesSocket } from './socket.ts';
import { admit, isSwarmEncrypted, joinUnchecked, optOutObstacle } from './tunnel.ts';

export interface AddOptions extends JoinOptions, SocketOptions {
  readonly host?: string;
  readonly init?: boolean;
  /** `--encrypt` or `--no-encrypt`. Without either, the swarm keeps its setting, which is on in a new swarm. */
  readonly encrypt?: boolean;
  readonly verbose?: boolean;
}

const unchanged = 'No server was changed.';

/** Reports whether an `--advertise-addr` is an IPv4 or IPv6 address, as opposed to an interface name. */
const isIpAddress = (advertiseAddr: string): boolean => /^\d+\.|:.*:/.test(advertiseAddr);

/** Runs `natswarm node add`. It checks all servers before it changes any, and skips the steps that an earlier run has completed. */
export async function addNodes(
  destinations: readonly string[],
  options: AddOptions,
): Promise<string> {
  const { init = false, advertiseAddr = '' } = options;
  const addresses = [...new Set(destinations)].map(serverAddress);
  if (addresses.length > 1 && isIpAddress(advertiseAddr))
    throw new Error(
      'servers cannot share an --advertise-addr; specify an interface name, or add them one at a time',
    );
  const useContext = init && addresses[0] ? await prepareContext(addresses[0]) : undefined;
  const servers: Server[] = [];
  for (const address of addresses) servers.push(await Server.connect(address));
  // With `--init`, the first server creates the swarm.
  const founder = init ? servers[0] : undefined;
  const { manager, members } = await (founder ? swarmOf(founder) : currentSwarm(options.host));
  const refusal = await encryptionObstacle({ manager, members }, options);
  if (refusal !== undefined) throw new Error(`${refusal} ${unchanged}`);
  for (const server of servers) {
    const obstacle =
      joinObstacle(server, members, options) ??
      (await managerObstacle(server, { manager, members }, options)) ??
      hostnameObstacle(server, servers, members) ??
      addressObstacle(server.facts, members, advertiseAddr);
    if (obstacle !== undefined) throw server.failure(obstacle, unchanged);
    warnOfNamesakes(server, members);
  }

  for (const server of servers)
    try {
      await provision(server, { manager, members }, options);
      if (await server.isOutside()) {
        if (server === founder) await createSwarm(server, advertiseAddr);
        else await joinSwarm(server, manager, options);
      }
      const node = await register(server, manager);
      await recordAdded(server, node, manager);
      reportNode(server, node);
      if (server === founder) {
        await server.grantAccess().then(useContext);
        await applyEncryption(server, options);
      }
      // A node joins an encrypted swarm paused. This checks its WireGuard tunnel, and then lets it receive tasks.
      await admit(server, node, manager);
      await checkHealth(server, manager);
    } catch (error) {
      throw server.failure(error, 'Fix the cause and run the command again to continue.');
    }
  return summarize(await membersAt(manager));
}

function warnOfNamesakes(server: Server, members: readonly Member[]): void {
  for (const { ID } of namesakes(server.facts, members))
    server.report(
      `warning: node ${ID}, which is down, has the same hostname. If this server replaces it, run "docker node rm ${shellWord(ID)}"`,
    );
}

/** Prints the node's role and address, and a note if it runs another version than this client. */
function reportNode(server: Server, node: Member): void {
  server.report(`node ${nameOfMember(node)} is a ${node.Spec.Role} at ${node.Status.Addr}`);
  if (!runsVersion(node, version))
    server.report(
      downgradeObstacle(node, version) ??
        `it runs another version; "natswarm node upgrade" installs ${version}`,
    );
}

/** Prints the warnings about the swarm's managers, and returns the command's final message. */
function summarize(nodes: readonly Member[]): string {
  const managers = nodes.filter(({ Spec }) => Spec.Role === 'manager').length;
  warnOfUnrecordedManagers(nodes);
  if (managers === 2) progress('Warning: two managers tolerate no failure. Add a third one.');
  return `The swarm has ${counted(managers, 'manager')} and ${counted(nodes.length - managers, 'worker')}.`;
}

/** The swarm to join: a function that sends requests to a manager, and the swarm's nodes (none before `--init` has created it). */
interface Target {
  readonly manager: SendRequest;
  readonly members: readonly Member[];
}

/** Joins the server to the swarm. In an encrypted swarm the node joins paused, until `admit` has checked its tunnel. */
async function joinSwarm(
  server: Server,
  manager: SendRequest,
  options: JoinOptions,
): Promise<void> {
  if (await isSwarmEncrypted(manager)) await joinUnchecked(server, manager, options);
  else await join(server, manager, options);
}

/** Returns why `--encrypt` or `--no-encrypt` cannot apply to an existing swarm, with the remedy, or undefined if it can. */
async function encryptionObstacle(
  { manager, members }: Target,
  { encrypt, init }: AddOptions,
): Promise<string | undefined> {
  if (encrypt === undefined || members.length === 0) return undefined;
  if (encrypt === (await isSwarmEncrypted(manager))) return undefined;
  // A repeated `--init` may turn encryption on, but may turn it off only while the swarm has no traffic between nodes.
  if (init) return encrypt ? undefined : optOutObstacle(members);
  return encrypt
    ? '--encrypt needs --init. To encrypt this swarm, run "natswarm swarm encrypt" first.'
    : '--no-encrypt needs --init. To turn encryption off, run "natswarm swarm encrypt --off" first.';
}

/** Applies `--encrypt` or `--no-encrypt`. It also runs for an existing swarm, because an earlier run may have stopped after creating it. */
async function applyEncryption(founder: Server, { encrypt }: AddOptions): Promise<void> {
  if (encrypt === undefined) return;
  const call = callsOver(founder.sendRequest);
  if (encrypt !== (await isSwarmEncrypted(founder.sendRequest))) {
    const { text, isComplete } = await switchEncryption(call, !encrypt);
    if (!isComplete) throw new Error(text);
  } else if (!encrypt) {
    // a swarm from an earlier release may have no stored choice
    await call('encryption.set', { off: true });
  }
  founder.report(`the swarm ${encrypt ? 'encrypts all' : 'does not encrypt'} overlay traffic`);
}

/**
 * Installs natswarm, and takes the Docker socket if needed. Taking the socket restarts the daemon. So if the server is already a node,
 * the quorum is checked before the restart and the node is unlocked afterwards, as in an upgrade.
 */
async function provision(
  server: Server,
  { manager, members }: Target,
  options: AddOptions,
): Promise<void> {
  await server.ensureInstalled(options.verbose);
  const member = members.find(({ ID }) => ID === server.facts.nodeId);
  if (member === undefined || !takesSocket(server.facts, options))
    return provideSocket(server, options);
  if (!runsVersion(member, version))
    throw new Error(`--take-socket needs natswarm ${version} there; run "natswarm node upgrade"`);
  const key = await beforeRestart(server, member, manager);
  await provideSocket(server, options);
  await unlock(server, key);
}

/** Connects to the swarm that `--host` or the Docker context selects, and records that host on this workstation. */
async function currentSwarm(flag: string | undefined): Promise<Target> {
  try {
    const host = await findHost(flag);
    const manager = new Client(host).sendRequest;
    const members = await membersAt(manager);
    await recordHost(host, members, manager);
    return { manager, members };
  } catch (error) {
    const advice =
      error instanceof UnsupportedDaemon
        ? unchanged
        : 'Select a manager with --host or --context, or create a swarm with --init.';
    throw new Error(`${userMessage(error)}\n${advice}`, { cause: error });
  }
}

/** Returns the swarm of the `--init` server. The swarm has members only if that server is already in a swarm, as in a repeated run. */
async function swarmOf(founder: Server): Promise<Target> {
  const { sendRequest: manager, facts } = founder;
  try {
    if (facts.nodeId === undefined) return { manager, members: [] };
    return {
      manager,
      members: await membersAt(new Client(withVersionCheck(founder.host)).sendRequest),
    };
  } catch (error) {
    const obstacle = facts.stateObstacle ? installObstacle(facts, version) : undefined;
    throw founder.failure(obstacle ?? `it is already in a swarm: ${errorText(error)}`, unchanged);
  }
}

/** Returns why the server can neither join this swarm nor stay in it as requested, with the remedy. Returns undefined if it can. */
function joinObstacle(
  { docker, facts }: Server,
  members: readonly Member[],
  { manager }: AddOptions,
): string | undefined {
  if (facts.nodeId === undefined) return installObstacle(facts, version);
  const member = members.find(({ ID }) => ID === facts.nodeId);
  if (member === undefined && facts.swarmState === undefined)
    return 'it has the state of another swarm, and natswarm does not run there. To drop that state, remove its containers and empty /var/lib/natswarm';
  if (member === undefined)
    return `it belongs to another swarm, or was removed from this one. To move it, first run "${docker} swarm leave"`;
  if (manager === true && member.Spec.Role === 'worker')
    return `it is already a worker of this swarm. Run "docker node promote ${shellWord(member.ID)}"`;
  return undefined;
}

/**
 * Returns why the server cannot join as a manager. The server gets this client's version, and a manager's version must be able to read
 * the swarm's state. Workers do not read the state, so they are not checked.
 */
async function managerObstacle(
  { facts }: Server,
  { manager, members }: Target,
  options: AddOptions,
): Promise<string | undefined> {
  const joinsAsManager = options.manager === true && facts.nodeId === undefined;
  if (!joinsAsManager || members.length === 0) return undefined;
  const log = await manager<{ readonly FeatureLevel?: number }>('GET', '/natswarm/log');
  return levelObstacle(members, log.FeatureLevel ?? levelOfUnversioned, version);
}

/** Creates a swarm on the server. If the server has several addresses, the one that SSH connected to is advertised. */
async function createSwarm(server: Server, AdvertiseAddr: string): Promise<void> {
  server.report(`creating the swarm${AdvertiseAddr && ` on ${AdvertiseAddr}`}`);
  try {
    await server.sendRequest('POST', '/swarm/init', { ListenAddr, AdvertiseAddr });
  } catch (error) {
    const { sshAddress = '' } = server.facts;
    const isAmbiguous = AdvertiseAddr === '' && hasReason(error, 'several-addresses');
    if (!isAmbiguous) throw error;
    // A missing, loopback or link-local address is of no use to other nodes.
    if (/^(?:$|127\.|::1$|fe80:)/.test(sshAddress))
      throw new Error(`${errorText(error)}; select one with --advertise-addr`, { cause: error });
    await createSwarm(server, sshAddress);
  }
}
