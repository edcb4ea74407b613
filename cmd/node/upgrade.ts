import { version } from '../../daemon/version.ts';
import { counted } from '../../domain/troubles/trouble.ts';
import { findHost } from '../../client/ask-daemon.ts';
import { destinationOf, type SshAddress } from '../../client/ssh-address.ts';
import { isConfirmed } from '../confirm.ts';
import { type Ask, asker } from '../migrate/ask.ts';
import { userMessage } from '../../client/user-message.ts';
import { installObstacle } from './facts.ts';
import {
  labelCommand,
  type Member,
  nameOfMember,
  planUpgrade,
  quorumObstacle,
  runsVersion,
  serverAddress,
} from './members.ts';
import { destinationsOf, record, warnOfUnrecordedManagers } from './record.ts';
import { Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface UpgradeOptions {
  readonly host?: string;
  readonly reinstall?: boolean;
  readonly trust?: readonly string[];
  readonly verbose?: boolean;
}

/** `natswarm node upgrade`. */
export async function upgradeNodes(
  names: readonly string[],
  { host, reinstall, trust = [], verbose = false }: UpgradeOptions,
): Promise<string> {
  const trusted = trust.map((destination) => destinationOf(serverAddress(destination)));
  const manager = asker(await findHost(host));
  const nodes = await manager<readonly Member[]>('GET', '/nodes');
  const steps = planUpgrade(nodes, names, version, reinstall);
  if (steps.length === 0) return `Nothing to upgrade: already running natswarm ${version}.`;
  const unchanged = 'No node was upgraded. To skip a node, list the others as arguments.';
  const checked: (readonly [Server, Member])[] = [];
  for (const { node, address } of steps) {
    const { server, isTrusted } = await connect(node, address, trusted).catch((error: unknown) => {
      throw new Error(`${userMessage(error)}\n${unchanged}`);
    });
    const obstacle =
      server.facts.nodeId === node.ID
        ? installObstacle(server.facts, version)
        : `this server is not node ${nameOfMember(node)}; run: ${labelCommand(node)}`;
    if (obstacle !== undefined) throw server.failure(obstacle, unchanged);
    if (isTrusted) await record(server.name, node, manager);
    checked.push([server, node]);
  }
  const total = counted(steps.length, 'node');
  for (const [done, [server, node]] of checked.entries())
    await upgrade(server, node, manager, verbose).catch((error: unknown) => {
      throw server.failure(
        error,
        `Stopped after upgrading ${done} of ${total}. Run the command again to continue.`,
      );
    });
  warnOfUnrecordedManagers(nodes);
  return `Upgraded ${total} to natswarm ${version}.`;
}

/**
 * The address comes from a label, which may lead anywhere, and the server there may claim any node ID. So it gets a password, and
 * is recorded, only if the user has named it for this node.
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
      `${destination} was not confirmed. If it is node ${nameOfMember(node)}, add --trust ${destination}; otherwise run: ${labelCommand(node)}`,
      { cause: error },
    );
  }
}

async function upgrade(
  server: Server,
  { ID }: Member,
  manager: Ask,
  isVerbose: boolean,
): Promise<void> {
  const nodes = await manager<readonly Member[]>('GET', '/nodes');
  const obstacle = quorumObstacle(nodes, ID);
  if (obstacle !== undefined) throw new Error(obstacle);
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus !== undefined);
  const isManager = managers.some((node) => node.ID === ID);
  if (isManager && managers.length < 3)
    server.say(
      'with fewer than 3 managers, the API pauses during the restart; containers keep running',
    );
  // read from the server itself, so that a wrong destination cannot obtain it
  const key = await server.ask<object>('GET', '/swarm/unlockkey').catch(() => undefined);
  await server.install(isVerbose);
  if ((await server.swarm()).LocalNodeState === 'locked') {
    if (key === undefined)
      throw new Error(`the manager is locked; run "${server.docker} swarm unlock"`);
    await server.ask('POST', '/swarm/unlock', key);
  }
  await untilReady(server, manager, (node) => node.ID === ID && runsVersion(node, version));
  server.say('upgraded and ready');
}
