import { fromCallback } from 'xstate';
import { type TreeResponse, type TreeRow, treeRequestFrom } from '../../bus/tree-bodies.ts';
import { wireFault } from '../../bus/wire-fault.ts';
import { Fault } from '../../domain/common/errors.ts';
import { printableLine } from '../../domain/common/printable.ts';
import type { Runtime } from '../../lib/runtime.ts';
import type { Registry, TreeLine } from '../../supervisors/registry.ts';
import type { Message } from '../mailboxes.ts';

/** Lists this node's actors. If there are more than `rowsMax`, those with the most restarts are kept. */
export function treeOf(registry: Registry, now: number, rowsMax = Infinity): TreeResponse {
  const lines = registry.tree();
  if (lines.length <= rowsMax) return { rows: lines.map((line) => rowOf(line, now)), left: 0 };
  const selected = lines.toSorted((a, b) => b.restarts - a.restarts).slice(0, rowsMax);
  const rows = selected
    .toSorted((a, b) => (a.address < b.address ? -1 : 1))
    .map((line) => rowOf(line, now));
  return { rows, left: lines.length - rows.length };
}

const rowOf = ({ since, lastError, ...line }: TreeLine, now: number): TreeRow => ({
  ...line,
  forMs: Math.max(0, Math.round(now - since)),
  lastError: printableLine(lastError),
});

/** Responds to managers' requests for this node's actor tree, which `natswarm tree` prints. */
export const treeHandlerLogic = fromCallback<Message, TreeHandlerInput>(
  ({ input: { registry, clock, wallNow }, receive }) => {
    receive(({ body, reply }) => {
      const rowsMax = treeRequestFrom(body);
      reply?.(
        rowsMax === undefined
          ? malformed
          : { ...treeOf(registry, clock.now(), rowsMax), at: Math.round(wallNow()) },
      );
    });
  },
);
type TreeHandlerInput = Pick<Runtime, 'clock' | 'wallNow'> & { readonly registry: Registry };
const malformed = {
  ok: false,
  error: wireFault(new Fault('InvalidArgument', 'not a request for actors')),
};
