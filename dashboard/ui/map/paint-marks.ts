/** Draws marks on top of the cells: nodes that are down, and the keyboard cursor. */

import { cellAt, type PlacedRow } from './layout.ts';
import type { Ink, Pen } from './pen.ts';
import type { Scene } from './scene.ts';

const LABELS_MAX = 12;

/** Down nodes in consecutive rows of one column. They share a label, which is drawn beside this rectangle. */
interface DownGroup {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  bottom: number;
  readonly firstName: string;
  /** The index of the last node's row. */
  lastRow: number;
  count: number;
}

/** Covers each down node's cells with a bar. If the layout shows no names, it also labels the down nodes that are not muted. */
export function paintDownNodes(pen: Pen, scene: Scene): void {
  const { layout, rows, state, muted, width } = scene;
  const groups: DownGroup[] = [];
  rows.rows.forEach((row, i) => {
    const node = state.nodes[row.key];
    const at = layout.rows[i];
    if (!node || !at || node.state === 'ready') return;
    const isMuted = muted.has(row.key);
    paintDownBar(pen, at, row.count, isMuted ? 'quiet' : 'bad');
    if (!isMuted && layout.names === 0) addToGroups(groups, i, at, row.label);
  });
  for (const group of groups.slice(0, LABELS_MAX)) paintDownLabel(pen, group, width);
}

/** Draws a bar over a row's cells. It is at least four cells wide, so that a node with few tasks is visible too. */
function paintDownBar(pen: Pen, at: PlacedRow, cellCount: number, ink: Ink): void {
  const lastCell = cellAt(at, Math.max(3, Math.min(cellCount, at.perLine) - 1));
  const right = lastCell.x + lastCell.width;
  const left = at.cellsX - 1;
  pen.fill(ink, left, at.y, right - left + 1, Math.max(3, at.height - 1));
}

/** Adds a down node to the last group if its row is directly below that group. Otherwise it begins a new group. */
function addToGroups(groups: DownGroup[], row: number, at: PlacedRow, name: string): void {
  const group = groups.at(-1);
  const bottom = at.y + at.height;
  if (group && group.lastRow === row - 1 && group.left === at.x) {
    group.lastRow = row;
    group.count += 1;
    group.bottom = bottom;
    return;
  }
  const area = { left: at.x, right: at.x + at.width, top: at.y, bottom };
  groups.push({ ...area, firstName: name, lastRow: row, count: 1 });
}

function paintDownLabel(pen: Pen, group: DownGroup, mapWidth: number): void {
  const words = group.count === 1 ? `${group.firstName} down` : `${group.count} nodes down`;
  const width = pen.widthOf(words, 12, 600) + 14;
  const mid = Math.max(12, (group.top + group.bottom) / 2);
  // The label is right of the column, or left of it at the edge of the map.
  const left = group.right + width > mapWidth ? Math.max(0, group.left - width - 2) : group.right;
  pen.fill('page', left - 1, mid - 11, width + 2, 22);
  pen.fill('bad', left, mid - 10, width, 20);
  pen.text(words, left + 7, mid + 0.5, { ink: 'on-bad', weight: 600 });
}

/** Draws a frame around the cell or row that Enter opens. */
export function paintCursor(pen: Pen, { layout, cursor }: Scene): void {
  const at = cursor && layout.rows[cursor.row];
  if (!cursor || !at) return;
  if (layout.level === 'squares')
    return pen.edge('change', 2, at.x - 2, at.y - 1, at.width + 3, at.height + 1);
  const isOnWholeRow = cursor.cell < 0;
  if (isOnWholeRow) return pen.edge('change', 2, at.x - 5, at.y - 1, at.width + 10, at.height + 1);
  const { x, y, width, height } = cellAt(at, cursor.cell);
  pen.edge('ink', 2, x - 3, y - 3, width + 6, height + 6);
}
