import { knownServers } from '../client/known-servers.ts';
import { type Ask, progress } from '../migrate/ask.ts';
import { type Member, nameOfMember } from './members.ts';
import type { Server } from './server.ts';

/** The destinations that this workstation has recorded for a node. */
export const destinationsOf = ({ ID }: Member): readonly string[] =>
  knownServers()
    .all()
    .filter(({ nodeId }) => nodeId === ID)
    .map(({ destination }) => destination);

/** Records a destination that the user has named or confirmed. */
export async function record({ name }: Server, node: Member, manager: Ask): Promise<void> {
  const { ID: swarmId } = await manager<{ readonly ID: string }>('GET', '/swarm');
  const isManager = node.Spec.Role === 'manager';
  knownServers().add({ destination: name, swarmId, nodeId: node.ID, isManager });
}

export function warnOfUnrecordedManagers(nodes: readonly Member[]): void {
  const managers = nodes.filter(({ Spec }) => Spec.Role === 'manager');
  const missing = managers.filter((node) => destinationsOf(node).length === 0);
  if (managers.length > 1 && missing.length > 0)
    progress(
      `Warning: this workstation cannot fail over to ${missing.map(nameOfMember).join(', ')}. To record a manager's destination, run "natswarm node add USER@HOST".`,
    );
}
