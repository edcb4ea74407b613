/** Draws marks on top of the cells: nodes that are down, and the keyboard cursor. */

import { cellAt } from './layout.ts';
import type { Pen } from './pen.ts';
import type { Scene } from './scene.ts';

const LABELS_MAX = 12;

/** Labels nodes that are down, even if other nodes have no names. Neighbours share a label. */
export function paintDownNodes(pen: Pen, scene: Scene): void {
  const { layout, rows, state, muted, width } = scene;
  /** Consecutive down nodes in one column. `last` is the index of the last one's row. */
  interface Run {
    readonly x: number;
    readonly label: string;
    readonly top: number;
    readonly right: number;
    last: number;
    count: number;
    bottom: number;
  }
  const runs: Run[] = [];
  rows.rows.forEach((row, i) => {
    const node = state.nodes[row.key];
    const at = layout.rows[i];
    if (!node || !at || node.state === 'ready') return;
    const isMuted = muted.has(row.key);
    // A bar covers the row's cells. It is at least four cells wide, so that a node with few tasks is visible too.
    const last = cellAt(at, Math.max(3, Math.min(row.count, at.perLine) - 1));
    const right = last.x + last.width;
    const left = at.cellsX - 1;
    const ink = isMuted ? 'quiet' : 'bad';
    pen.fill(ink, left, at.y, right - left + 1, Math.max(3, at.height - 1));
    if (isMuted || layout.names > 0) return;
    const run = runs.at(-1);
    const bottom = at.y + at.height;
    if (run && run.last === i - 1 && run.x === at.x)
      Object.assign(run, { last: i, count: run.count + 1, bottom });
    else {
      const at0 = { x: at.x, top: at.y, right: at.x + at.width, bottom };
      runs.push({ ...at0, label: row.label, last: i, count: 1 });
    }
  });
  for (const { x, right, top, bottom, count, label } of runs.slice(0, LABELS_MAX)) {
    const words = count === 1 ? `${label} down` : `${count} nodes down`;
    const wide = pen.widthOf(words, 12, 600) + 14;
    const mid = Math.max(12, (top + bottom) / 2);
    // The label is right of the column, or left of it at the edge of the map.
    const left = right + wide > width ? Math.max(0, x - wide - 2) : right;
    pen.fill('page', left - 1, mid - 11, wide + 2, 22);
    pen.fill('bad', left, mid - 10, wide, 20);
    pen.text(words, left + 7, mid + 0.5, { ink: 'on-bad', weight: 600 });
  }
}

/** Draws a frame around the cell or row that Enter opens. */
export function paintCursor(pen: Pen, { layout, cursor }: Scene): void {
  const at = cursor && layout.rows[cursor.row];
  if (!cursor || !at) return;
  if (cursor.cell < 0 || layout.level === 'squares')
    return pen.edge(
      'change',
      2,
      at.x - (layout.level === 'squares' ? 2 : 5),
      at.y - 1,
      at.width + (layout.level === 'squares' ? 3 : 10),
      at.height + 1,
    );
  const { x, y, width, height } = cellAt(at, cursor.cell);
  pen.edge('ink', 2, x - 3, y - 3, width + 6, height + 6);
}
