import { limits } from '../../common/limits.ts';
import type { Node } from '../../model/objects.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { withOutage } from './outages.ts';

const mib = (bytes: number): number => bytes / 2 ** 20;

/** Blocks a node that sends too much. Managers are not blocked, because the cluster needs their other messages. */
export function nodeFloods(view: View, nodeId: string, now: number): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined || node.role === 'manager' || isBarred(node, now)) return [];
  const message =
    `sends more than ${limits.nodeMessagesPerS} messages or ${mib(limits.nodeBytesPerS)} MiB per second: ` +
    `blocked for ${limits.nodeBarredMs / 1_000} s`;
  return [
    patchNode(nodeId, {
      status: { ...node.status, state: 'down', message },
      barredUntil: now + limits.nodeBarredMs,
      outages: withOutage(node.outages ?? [], { at: now }),
      heldUntil: undefined,
      absence: undefined,
      restUntil: undefined,
      engineAwaySince: undefined,
    }),
  ];
}

/** Reports whether a node or a bus client is still blocked for sending too much. */
export const isBarred = ({ barredUntil }: Pick<Node, 'barredUntil'>, now: number): boolean =>
  barredUntil !== undefined && now < barredUntil;
