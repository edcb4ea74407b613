import type { Node } from '../../model/objects.ts';
import { encryptsTraffic } from '../../orchestration/network/encryption.ts';
import { obstacleOf, uncheckedLabel } from '../../orchestration/network/tunnel-checks.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import type { Found } from './problem.ts';

/** How long after a join `node add` may still be checking the node's tunnel, ms. */
const checkMs = 60_000;

function causeOf(node: Node, now: number): Pick<Found, 'what' | 'why'> | undefined {
  const obstacle = obstacleOf(node);
  if (obstacle !== undefined)
    return {
      what: `cannot encrypt traffic, because it ${obstacle.what}`,
      why: `It gets no tasks on overlay networks. ${obstacle.remedy}`,
    };
  const isUnchecked = node.spec.Availability === 'pause' && uncheckedLabel in node.spec.Labels;
  if (!isUnchecked || now - node.meta.createdAt < checkMs) return undefined;
  return {
    what: 'is paused, because its tunnel has not passed the check',
    why: 'It gets no tasks. Run "natswarm node add" for that server again.',
  };
}

const unchosen: Found = {
  kind: 'encryption-unchosen',
  name: 'traffic between nodes',
  what: 'is not encrypted',
  why: 'Anyone on the path can read it. Run "natswarm swarm encrypt", or "natswarm swarm encrypt --off" to keep it so on a trusted network.',
};

/**
 * Finds the ready nodes of an encrypted swarm that cannot encrypt. It also reports an unencrypted swarm whose operator has never chosen
 * whether to encrypt: `encryptsTraffic` is then absent, whereas `false` is a deliberate choice.
 */
export function encryptionProblems(view: View, now: number): readonly Found[] {
  if (view.count('node') < 2 || view.cluster()?.encryptsTraffic === false) return [];
  if (!encryptsTraffic(view)) return [unchosen];
  return [...view.list('node')].flatMap((node): readonly Found[] => {
    const cause = isNodeUp(view, node.id) && causeOf(node, now);
    const name = hostOfNode(view, node.id);
    return cause ? [{ kind: 'encryption-unavailable', name, ids: [node.id], ...cause }] : [];
  });
}
