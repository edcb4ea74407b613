import { nodeNameOf } from '../../model/node-names.ts';
import { isDown } from '../../model/node-state.ts';
import type { Node } from '../../model/objects.ts';
import { portRemedy, portText } from '../../orchestration/network/host-listeners.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import type { Found } from './problem.ts';

/** Finds services whose port is not published on a node, because another program listens on it there, as on a node that joined later. */
export function portProblems(view: View): readonly Found[] {
  const nodesByPort = new Map<string, Node[]>();
  for (const node of view.list('node'))
    for (const key of (!isDown(node) && node.description?.sparedPorts) || [])
      nodesByPort.getOrInsertComputed(key, () => []).push(node);
  return [...nodesByPort].flatMap(([key, nodes]) =>
    Array.from(view.where('service', 'port', key), ({ id, spec }) => ({
      kind: 'port-in-use' as const,
      name: spec.Name,
      what: `is not published on port ${portText(key)} of ${listed(nodes.map((node) => nodeNameOf(node, 'hostname') || node.id).sort())}`,
      why: `Another program listens on that port. ${portRemedy}.`,
      ids: [id],
    })),
  );
}
