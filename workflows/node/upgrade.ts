import { version } from '../../daemon/version.ts';
import {
  dormantRulesWarning,
  type ServerRules,
  type ServicePorts,
} from '../../domain/network/dormant-rules.ts';
import { counted } from '../../domain/words.ts';
import { findHostOfAnyVersion } from '../../client/ask-daemon.ts';
import { type Ask, Client } from '../../client/client.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { progress } from '../../client/progress.ts';
import { printable } from '../../client/ssh-address.ts';
import { installObstacle } from './facts.ts';
import { type Member, planUpgrade, runsVersion } from './members.ts';
import { beforeRestart, reachAll, unlock } from './reach.ts';
import { warnOfUnrecordedManagers } from './record.ts';
import type { Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface UpgradeOptions {
  readonly force?: boolean;
  readonly host?: string;
  readonly reinstall?: boolean;
  readonly trust?: readonly string[];
  readonly verbose?: boolean;
}

/** `natswarm node upgrade`. */
export async function upgradeNodes(
  names: readonly string[],
  { force = false, host, reinstall, trust = [], verbose = false }: UpgradeOptions,
): Promise<string> {
  const manager = new Client(await findHostOfAnyVersion(host)).ask;
  const nodes = await manager<readonly Member[]>('GET', '/nodes');
  const steps = planUpgrade(nodes, names, version, reinstall);
  if (steps.length === 0) return `Nothing to upgrade: already running natswarm ${version}.`;
  const unchanged = 'No node was upgraded. To skip a node, list the others as arguments.';
  const obstacleOn = ({ facts }: Server): string | undefined => installObstacle(facts, version);
  const checked = await reachAll(steps, { manager, trust, unchanged, obstacleOn });
  const servers = checked.map(([server]) => server);
  await confirmDormantRules(servers, manager, force);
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

/** Lists the firewall rules that the upgrade would put in force, and throws unless the user accepts that. */
async function confirmDormantRules(
  servers: readonly Server[],
  manager: Ask,
  isForced: boolean,
): Promise<void> {
  const affected: ServerRules[] = [];
  for (const server of servers) {
    const rules = await server.dormantRules();
    if (rules.length > 0) affected.push({ name: server.name, rules });
  }
  if (affected.length === 0) return;
  const services = await manager<readonly ServicePorts[]>('GET', '/services');
  for (const line of dormantRulesWarning(affected, services)) progress(printable(line));
  if (isForced) return;
  const action = 'put these rules in force, or delete them first. No node was upgraded.';
  if (!(await isConfirmed('A working site may become unreachable.', action)))
    throw new Error('the firewall change was not confirmed. No node was upgraded.');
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
