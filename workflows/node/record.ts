import type { swarmView } from '../../api/view/cluster.ts';
import type { ApiInfo } from '../../api/view/info.ts';
import type { DaemonHost } from '../../client/host.ts';
import { knownServers } from '../../client/known-servers.ts';
import { progress } from '../../client/progress.ts';
import { destinationOf, isSsh, sshAddress } from '../../client/ssh-address.ts';
import type { SendRequest } from '../../client/client.ts';
import { type Member, nameOfMember } from './members.ts';
import type { Server } from './server.ts';

// This workstation records which SSH destination (`USER@HOST`) belongs to which node. Commands trust a recorded destination with
// passwords, and fail over to a recorded manager.
/** Returns the SSH destinations that this workstation has recorded for a node. */
export const destinationsOf = ({ ID }: Member): readonly string[] =>
  knownServers()
    .all()
    .filter(({ nodeId }) => nodeId === ID)
    .map(({ destination }) => destination);

export const swarmAt = (manager: SendRequest): Promise<ReturnType<typeof swarmView>> =>
  manager('GET', '/swarm');

/** Records a destination that the user has named or confirmed. */
export async function record(
  destination: string,
  node: Member,
  manager: SendRequest,
): Promise<void> {
  const { ID: swarmId } = await swarmAt(manager);
  const isManager = node.Spec.Role === 'manager';
  knownServers().add({ destination, swarmId, nodeId: node.ID, isManager });
}

/**
 * Records an added server's destination if its node ID is credible, because a server can claim any ID. A manager proves its role by
 * knowing the join token. A worker is recorded only if it has no destination yet.
 */
export async function recordAdded(
  server: Server,
  node: Member,
  manager: SendRequest,
): Promise<void> {
  const tokenAt = async (sendRequest: SendRequest): Promise<string> =>
    (await swarmAt(sendRequest)).JoinTokens.Manager;
  const isCredible =
    node.Spec.Role === 'manager'
      ? (await tokenAt(manager)) === (await tokenAt(server.sendRequest).catch(() => undefined))
      : destinationsOf(node).length === 0;
  if (isCredible) await record(server.name, node, manager);
  else if (!destinationsOf(node).includes(server.name))
    server.report(
      `warning: not recorded, because it cannot prove that it is node ${nameOfMember(node)}`,
    );
}

/** Records the manager that the command reaches over SSH. A Docker context fails over to other managers only if its own is recorded. */
export async function recordHost(
  { url }: DaemonHost,
  members: readonly Member[],
  manager: SendRequest,
): Promise<void> {
  if (!isSsh(url)) return;
  const { Swarm: own } = await manager<ApiInfo>('GET', '/info');
  const node = members.find(({ ID }) => ID === own.NodeID);
  if (node !== undefined) await record(destinationOf(sshAddress(url)), node, manager);
}

export function warnOfUnrecordedManagers(nodes: readonly Member[]): void {
  const managers = nodes.filter(({ Spec }) => Spec.Role === 'manager');
  const missing = managers.filter((node) => destinationsOf(node).length === 0);
  if (managers.length > 1 && missing.length > 0)
    progress(
      `Warning: this workstation cannot fail over to ${missing.map(nameOfMember).join(', ')}. To record a manager's destination, run "natswarm node add USER@HOST".`,
    );
}
