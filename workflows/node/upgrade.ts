import { version } from '../../daemon/version.ts';
import { counted } from '../../domain/words.ts';
import { type Ask, Client } from '../../client/client.ts';
import { installObstacle } from './facts.ts';
import { type Member, planUpgrade, runsVersion } from './members.ts';
import { beforeRestart, reachAll, unlock } from './reach.ts';
import { warnOfUnrecordedManagers } from './record.ts';
import type { Server } from './server.ts';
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
  const manager = (await Client.at(host)).ask;
  const nodes = await manager<readonly Member[]>('GET', '/nodes');
  const steps = planUpgrade(nodes, names, version, reinstall);
  if (steps.length === 0) return `Nothing to upgrade: already running natswarm ${version}.`;
  const unchanged = 'No node was upgraded. To skip a node, list the others as arguments.';
  const obstacleOn = ({ facts }: Server): string | undefined => installObstacle(facts, version);
  const checked = await reachAll(steps, { manager, trust, unchanged, obstacleOn });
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

async function upgrade(
  server: Server,
  node: Member,
  manager: Ask,
  isVerbose: boolean,
): Promise<void> {
  const key = await beforeRestart(server, node, manager);
  await server.install(isVerbose);
  await unlock(server, key);
  await untilReady(server, manager, (one) => one.ID === node.ID && runsVersion(one, version));
  server.say('upgraded and ready');
}
