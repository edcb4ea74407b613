import { version } from '../../daemon/version.ts';
import { counted } from '../../domain/troubles/trouble.ts';
import { findHost } from '../client/ask-daemon.ts';
import { type Ask, asker } from '../migrate/ask.ts';
import { userMessage } from '../reporting.ts';
import { installObstacle } from './facts.ts';
import {
  labelCommand,
  type Member,
  nameOfMember,
  planUpgrade,
  quorumObstacle,
  runsVersion,
} from './members.ts';
import { Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface UpgradeOptions {
  readonly host?: string;
  readonly reinstall?: boolean;
}

/** `natswarm node upgrade`. */
export async function upgradeNodes(
  names: readonly string[],
  { host, reinstall }: UpgradeOptions,
): Promise<string> {
  const manager = asker(await findHost(host));
  const steps = planUpgrade(await manager('GET', '/nodes'), names, version, reinstall);
  if (steps.length === 0) return `Nothing to upgrade: already running natswarm ${version}.`;
  const unchanged = 'No node was upgraded. To skip a node, list the others as arguments.';
  const checked: (readonly [Server, Member])[] = [];
  for (const { node, address } of steps) {
    const server = await Server.connect(address).catch((error: unknown) => {
      throw new Error(`${userMessage(error)}\n${unchanged}`);
    });
    const obstacle =
      server.facts.nodeId === node.ID
        ? installObstacle(server.facts, version)
        : `this server is not node ${nameOfMember(node)}; run: ${labelCommand(node)}`;
    if (obstacle !== undefined) throw server.failure(obstacle, unchanged);
    checked.push([server, node]);
  }
  const total = counted(steps.length, 'node');
  for (const [done, [server, node]] of checked.entries())
    await upgrade(server, node, manager).catch((error: unknown) => {
      throw server.failure(
        error,
        `Stopped after upgrading ${done} of ${total}. Run the command again to continue.`,
      );
    });
  return `Upgraded ${total} to natswarm ${version}.`;
}

async function upgrade(server: Server, { ID }: Member, manager: Ask): Promise<void> {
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
  await server.install();
  if ((await server.swarm()).LocalNodeState === 'locked') {
    if (key === undefined)
      throw new Error(`the manager is locked; run "${server.docker} swarm unlock"`);
    await server.ask('POST', '/swarm/unlock', key);
  }
  await untilReady(server, manager, (node) => node.ID === ID && runsVersion(node, version));
  server.say('upgraded and ready');
}
