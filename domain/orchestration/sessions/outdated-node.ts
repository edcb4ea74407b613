// An outdated node, whose feature level is below the oldest supported one (`floorLevel`), gets no session. Its containers keep
// running, so it keeps its tasks like a node whose daemon was stopped.
import { absenceOf, isGivenUp } from '../../model/node-state.ts';
import type { Node, NodeDescription } from '../../model/objects.ts';
import { stopGraceMs } from '../../spec/labels/cluster.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { absentFields, downFields, descriptionFields } from './node-status.ts';

/** A refused node repeats its hello within seconds. At most one hello is recorded in this interval, ms. */
const recordEveryMs = 60_000;
/** How long a recorded hello shows that the node is alive, ms. */
const validMs = 2 * recordEveryMs;

export const outdatedText =
  'natswarm on this node is too old for the managers; its containers keep running. Upgrade this node';

/** Records a refused hello, and renews the node's stop grace. Tasks that were given up before are not held again. */
export function nodeOutdated(
  view: View,
  nodeId: string,
  description: NodeDescription,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined || now < (node.refusedAt ?? -Infinity) + recordEveryMs) return [];
  const until = now + validMs + stopGraceMs(view.cluster()?.spec.Labels ?? {});
  const absence = { since: now, ...absenceOf(node), reason: 'daemon-stopped', until } as const;
  return [
    patchNode(nodeId, {
      ...descriptionFields(node, description),
      ...downFields(node, outdatedText),
      ...(!isGivenUp(node) && absentFields(absence, until)),
      stoppedAt: node.stoppedAt ?? now,
      refusedAt: now,
    }),
  ];
}

/** Returns when a refused node that sends no more hellos starts to count as down like any other, ms. */
export const refusalEnd = ({ refusedAt = Infinity }: Node): number => refusedAt + validMs;
