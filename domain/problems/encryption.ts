import { encryptsTraffic } from '../network/encryption.ts';
import { obstacleOf } from '../network/tunnel-checks.ts';
import { hostOfNode, isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import type { Found } from './problem.ts';

/** Finds the ready nodes of an encrypted swarm that cannot encrypt. */
export function encryptionProblems(view: View): readonly Found[] {
  if (!encryptsTraffic(view)) return [];
  return [...view.list('node')].flatMap((node): readonly Found[] => {
    const obstacle = isNodeUp(view, node.id) && obstacleOf(node);
    if (!obstacle) return [];
    return [
      {
        kind: 'encryption-unavailable',
        name: hostOfNode(view, node.id),
        what: `cannot encrypt traffic, because it ${obstacle.what}`,
        why: `It gets no tasks on overlay networks. ${obstacle.remedy}`,
        ids: [node.id],
      },
    ];
  });
}
