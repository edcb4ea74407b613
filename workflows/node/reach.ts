import { destinationOf, type SshAddress } from '../../client/ssh-address.ts';
import { userMessage } from '../../client/user-message.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { progress } from '../../client/progress.ts';
import type { SendRequest } from '../../client/client.ts';
import { shellWord } from '../../domain/common/shell.ts';
import {
  labelCommand,
  localRemedy,
  type Member,
  nameOfMember,
  quorumObstacle,
  serverAddress,
  type Step,
} from './members.ts';
import { destinationsOf, record } from './record.ts';
import { Server } from './server.ts';

// Connects to nodes' servers over SSH, and runs the checks that precede an upgrade, a reboot or a retirement.

export interface ReachOptions {
  readonly manager: SendRequest;
  readonly trust: readonly string[];
  /** The last sentence of each error. */
  readonly unchanged: string;
  readonly obstacleOn?: (server: Server) => string | undefined;
}

/** A connected server, and the node that it runs. */
export type Reached = readonly [Server, Member];

/** Connects to the servers of all nodes. Throws at the first one that cannot be reached, or has an obstacle. */
export async function reachAll(
  steps: readonly Step[],
  options: ReachOptions,
): Promise<readonly Reached[]> {
  const { unchanged, obstacleOn } = options;
  const checked: Reached[] = [];
  for (const step of steps) {
    const server = await reach(step, options).catch((error: unknown) => {
      throw new Error(`${userMessage(error)}\n${unchanged}`);
    });
    const obstacle = obstacleOn?.(server);
    if (obstacle !== undefined) throw server.failure(obstacle, unchanged);
    checked.push([server, step.node]);
  }
  return checked;
}

/** Connects to a node's server, and checks that the server is that node. A trusted destination is then recorded on this workstation. */
export async function reach(
  { node, address }: Step,
  { manager, trust }: Pick<ReachOptions, 'manager' | 'trust'>,
): Promise<Server> {
  const remedy = localRemedy(node);
  if (remedy !== undefined) progress(`Warning: ${remedy}`);
  const trusted = trust.map((destination) => destinationOf(serverAddress(destination)));
  const { server, isTrusted } = await connect(node, address, trusted);
  if (server.facts.nodeId !== node.ID)
    throw new Error(
      `${server.name}: this server is not node ${nameOfMember(node)}; run: ${labelCommand(node)}`,
    );
  if (isTrusted) await record(server.name, node, manager);
  return server;
}

/**
 * Connects to a node's server, and reports whether its destination is trusted. The address comes from a label, which may lead anywhere,
 * and the server may claim any node ID. So the server is sent a password, and its destination is recorded, only if the user has named or
 * confirmed that destination for this node.
 */
async function connect(
  node: Member,
  address: SshAddress,
  trusted: readonly string[],
): Promise<{ readonly server: Server; readonly isTrusted: boolean }> {
  const destination = destinationOf(address);
  const recorded = destinationsOf(node);
  const isTrusted = [...recorded, ...trusted].includes(destination);
  // without a terminal, there is no prompt for the sudo password
  if (isTrusted || !process.stdin.isTTY)
    return { server: await Server.connect(address), isTrusted };
  try {
    // Batch mode sends no password. If the login needs one, the user must confirm the destination first.
    return { server: await Server.connect(address, true), isTrusted };
  } catch (error) {
    const warning = [
      userMessage(error).replace(/\. [A-Z].*/s, '.'),
      `The label of node ${nameOfMember(node)} names ${destination}, but this workstation has recorded ${recorded.join(', ') || 'no destination'} for it.`,
      `Any password that you enter is sent to ${destination}.`,
    ];
    if (await isConfirmed(warning.join('\n'), 'continue'))
      return { server: await Server.connect(address), isTrusted: true };
    throw new Error(
      `${destination} was not confirmed. If it is node ${nameOfMember(node)}, add --trust ${shellWord(destination)}; otherwise run: ${labelCommand(node)}`,
      { cause: error },
    );
  }
}

/** Throws if a restart of the node would lose the quorum. Resolves with its unlock key, if it is a manager. */
export async function beforeRestart(
  server: Server,
  { ID }: Member,
  manager: SendRequest,
): Promise<object | undefined> {
  const nodes = await manager<readonly Member[]>('GET', '/nodes');
  const obstacle = quorumObstacle(nodes, ID);
  if (obstacle !== undefined) throw new Error(obstacle);
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus !== undefined);
  if (managers.some((node) => node.ID === ID) && managers.length < 3)
    server.report(
      'with fewer than 3 managers, the API pauses during the restart; containers keep running',
    );
  return unlockKeyOf(server);
}

/** Reads the unlock key from the server itself, so that a wrong destination cannot obtain it. Only a serving manager returns one. */
export const unlockKeyOf = (server: Server): Promise<object | undefined> =>
  server.sendRequest<object>('GET', '/swarm/unlockkey').catch(() => undefined);

/** Unlocks the server's manager with a key from `unlockKeyOf`, if autolock has locked it. Throws if it is locked and there is no key. */
export async function unlock(server: Server, key: object | undefined): Promise<void> {
  if ((await server.swarm()).LocalNodeState !== 'locked') return;
  if (key === undefined)
    throw new Error(`the manager is locked; run "${server.docker} swarm unlock"`);
  await server.sendRequest('POST', '/swarm/unlock', key);
}
