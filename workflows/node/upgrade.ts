import { version } from '../../daemon/version.ts';
import {
  dormantRulesWarning,
  type ServerRules,
  type ServicePorts,
} from '../../domain/orchestration/network/dormant-rules.ts';
import { counted } from '../../domain/common/words.ts';
import { findHostOfAnyVersion } from '../../client/daemon-request.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { progress } from '../../client/progress.ts';
import { printable } from '../../client/ssh-address.ts';
import type { Summary } from '../summary.ts';
import { type OfferOptions, settleEncryption } from './encryption-offer.ts';
import { isManager, skippedWarning } from './floor.ts';
import { membersAt } from './join.ts';
import { type Member, nameOfMember, rank, runsVersion } from './members.ts';
import { beforeRestart, type Reached, unlock, unlockKeyOf } from './reach.ts';
import { warnOfUnrecordedManagers } from './record.ts';
import type { Server } from './server.ts';
import { upgradeScope } from './upgrade-scope.ts';
import { untilReady } from './wait.ts';

export interface UpgradeOptions extends OfferOptions {
  readonly host?: string;
  readonly reinstall?: boolean;
  readonly trust?: readonly string[];
  readonly verbose?: boolean;
}

/** Runs `natswarm node upgrade`: upgrades the nodes one at a time, and then offers to encrypt the swarm. */
export async function upgradeNodes(
  names: readonly string[],
  options: UpgradeOptions,
): Promise<string | Summary> {
  const manager = new Client(await findHostOfAnyVersion(options.host)).sendRequest;
  const upgraded = await upgradeSelected(names, manager, options);
  const encryption = await settleEncryption(manager, options);
  return encryption ? { ...encryption, text: `${upgraded}\n${encryption.text}` } : upgraded;
}

async function upgradeSelected(
  names: readonly string[],
  manager: SendRequest,
  { force = false, reinstall = false, trust = [], verbose = false }: UpgradeOptions,
): Promise<string> {
  const nodes = await membersAt(manager);
  const { reached, skipped } = await upgradeScope(nodes, { names, reinstall, trust }, manager);
  if (reached.length === 0) return `Nothing to upgrade: already running natswarm ${version}.`;
  for (const line of skippedWarning(skipped)) progress(line);
  const servers = reached.map(([server]) => server);
  await confirmDormantRules(servers, manager, force);
  await upgradeInTurn(reached, manager, verbose);
  warnOfUnrecordedManagers(nodes);
  const done = `Upgraded ${counted(reached.length, 'node')} to natswarm ${version}.`;
  const left = skipped.map(({ node }) => nameOfMember(node)).join(', ');
  return left === '' ? done : `${done} Still to be upgraded: ${left}.`;
}

/** Lists the firewall rules that the upgrade would put in force, and throws unless the user accepts that. */
async function confirmDormantRules(
  servers: readonly Server[],
  manager: SendRequest,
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

/**
 * Upgrades the servers one at a time. Outdated managers stop serving when an upgraded manager takes the lead. Therefore:
 * - all managers' unlock keys are read before the first upgrade;
 * - any manager may respond in place of the selected manager;
 * - the order is recomputed before each node.
 */
async function upgradeInTurn(
  reached: readonly Reached[],
  selected: SendRequest,
  isVerbose: boolean,
): Promise<void> {
  const managers = reached.flatMap(([server, node]) => (isManager(node) ? [server] : []));
  const swarm = withFallbacks(selected, managers);
  const keys = new Map<Server, object | undefined>();
  for (const server of managers) keys.set(server, await unlockKeyOf(server));
  const pending = new Set(reached);
  while (pending.size > 0) {
    // A failure to list the nodes is ignored here, because the quorum check in `beforeRestart` reports that no manager responds.
    const next = firstDue([...pending], await membersAt(swarm).catch(() => []));
    const [server, node] = next;
    try {
      const key = (await beforeRestart(server, node, swarm)) ?? keys.get(server);
      await server.install(isVerbose);
      await unlock(server, key);
      await untilReady(server, swarm, (one) => one.ID === node.ID && runsVersion(one, version));
    } catch (error) {
      const count = `${reached.length - pending.size} of ${counted(reached.length, 'node')}`;
      throw server.failure(
        error,
        `Stopped after upgrading ${count}. Run the command again to continue.`,
      );
    }
    server.report('upgraded and ready');
    pending.delete(next);
  }
}

/** Returns the pending node that comes first by the nodes' current states. */
function firstDue(pending: readonly Reached[], nodes: readonly Member[]): Reached {
  const current = new Map(nodes.map((node) => [node.ID, node]));
  const rankOf = ([, node]: Reached): number => rank(current.get(node.ID) ?? node);
  return pending.reduce((first, one) => (rankOf(one) < rankOf(first) ? one : first));
}

/** Returns a request function that retries a failure on each server, so use it only for reads. It rejects with the first error. */
const withFallbacks =
  (selected: SendRequest, servers: readonly Server[]): SendRequest =>
  async <T>(method: string, path: string): Promise<T> => {
    try {
      return await selected<T>(method, path);
    } catch (error) {
      for (const { sendRequest } of servers) {
        const response = await sendRequest<T>(method, path).catch(() => undefined);
        if (response !== undefined) return response;
      }
      throw error;
    }
  };
