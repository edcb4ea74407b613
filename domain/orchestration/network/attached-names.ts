import { daemonFault } from '../../common/errors.ts';
import type { View } from '../../store/view.ts';
import type { TableRow } from '../../model/network-rows.ts';
import { type AttachRequest, requireAttachableNetwork } from './attachable.ts';
import { tableOf } from './table.ts';

const namesOf = (row: TableRow): readonly string[] =>
  row.kind === 'service' || row.kind === 'task' ? [row.name, ...(row.aliases ?? [])] : [];

/** Returns all DNS names that resolve to a service or task row (see `names.ts`). */
function spellingsOf(row: TableRow, network: string): readonly string[] {
  const names = namesOf(row).map((name) => name.toLowerCase());
  const all = row.kind === 'service' ? names.flatMap((name) => [name, `tasks.${name}`]) : names;
  return all.flatMap((name) => [name, `${name}.${network.toLowerCase()}`]);
}

/**
 * Checks the DNS names requested for a standalone container. Throws if a service or a task already has one of them.
 * @returns the requested names that standalone containers on other nodes already have. They keep resolving to those containers.
 */
export function heldNames(
  view: View,
  nodeId: string,
  { networks, names }: Pick<AttachRequest, 'networks' | 'names'>,
): readonly string[] {
  const takenElsewhere = new Set<string>();
  for (const idOrName of networks) {
    const { id, spec } = requireAttachableNetwork(view, idOrName);
    for (const row of tableOf(view, id)) {
      const taken = new Set(spellingsOf(row, spec.Name));
      const name = names.find((one) => taken.has(one.toLowerCase()));
      if (name === undefined) continue;
      // A standalone container's row has its own ID as the service ID. Any other row is a service or one of its tasks.
      if (row.kind !== 'task' || row.serviceId !== row.id) {
        const holder = row.kind === 'service' ? `service ${row.name}` : 'a task';
        throw daemonFault(
          'AlreadyExists',
          `the name ${name} already resolves to ${holder} on network ${spec.Name}: choose another name for the container (--name, --network-alias)`,
        );
      }
      if (row.nodeId !== nodeId) takenElsewhere.add(name);
    }
  }
  return [...takenElsewhere];
}
