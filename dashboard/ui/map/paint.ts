/** Draws the map. The tasks of the open service are highlighted. */

import { cellState } from '../../model/protocol.ts';
import { cellAt, type Layout, type PlacedRow } from './layout.ts';
import { paintBox, paintCell, paintFailed } from './paint-cells.ts';
import { paintCursor, paintDownNodes } from './paint-marks.ts';
import { paintBoxHead, paintNodeStatus, paintName } from './paint-names.ts';
import type { Pen } from './pen.ts';
import { isDown, type Scene, worstOf } from './scene.ts';

/** Draws the whole scene. `layout.level` is the level of detail: from `boxes` over `lines` and `columns` down to `squares`. */
export function paintMap(pen: Pen, scene: Scene): void {
  const { layout, rows, state } = scene;
  if (layout.level === 'lines') paintHeads(pen, scene);
  for (const { text, x } of layout.heads) pen.text(text, x, headY(layout), { weight: 600 });
  paintPending(pen, scene);
  rows.rows.forEach((row, i) => {
    const at = layout.rows[i];
    if (!at) return;
    const node = rows.by === 'node' ? state.nodes[row.key] : undefined;
    const isOpenNode = node && scene.node === row.key;
    const hasCursor = scene.cursor?.row === i;
    if (isOpenNode || hasCursor) pen.fill('pick', at.x - 6, at.y, at.width + 12, at.height);
    if (layout.level === 'boxes') paintBoxHead(pen, scene, row, at, node);
    else if (layout.names > 0) paintName(pen, layout, row, at, node, scene);
    if (layout.level === 'lines' && layout.bars > 0 && node)
      paintNodeStatus(pen, scene, row, at, node);
  });
  if (layout.level === 'squares') paintSquares(pen, scene);
  else paintAllCells(pen, scene);
  if (layout.level === 'columns' && rows.by === 'node') paintDownNodes(pen, scene);
  paintCursor(pen, scene);
}

const headY = ({ rows }: Layout): number => (rows[0]?.y ?? 20) - 11;

function paintHeads(pen: Pen, { layout, rows, notes, state }: Scene): void {
  const names = { node: 'Node', service: 'Service', network: 'Network' };
  const quiet = { ink: 'quiet' } as const;
  pen.text(names[rows.by], 0, 10, quiet);
  pen.text('Tasks', layout.names + layout.bars, 10, quiet);
  if (layout.bars > 0 && notes) pen.text('Placement', layout.names, 10, quiet);
  else if (layout.bars > 0 && state.load.size > 0) {
    pen.text('CPU', layout.names, 10, quiet);
    pen.text('Memory', layout.names + 95, 10, quiet);
  }
  pen.fill('line', 0, 21, layout.rows[0]?.width ?? 0, 1);
}

/** Draws the tasks without a node, in their reserved area above the nodes. */
function paintPending(pen: Pen, scene: Scene): void {
  const { layout, rows, focus, state } = scene;
  const band = layout.pending;
  if (!band || rows.by !== 'node') return;
  const mid = band.y + band.height / 2 + 0.5;
  const size = band.height < 18 ? 10 : 12;
  const count = rows.pending.length;
  if (count === 0) {
    if (layout.level === 'lines') pen.text('No task is pending', 0, mid, { ink: 'quiet', size });
    return;
  }
  pen.text('Pending', 0, mid, { ink: 'wait', weight: 600, size });
  const shown = rows.pending.slice(0, band.perLine);
  shown.forEach((cell, i) => {
    const isFocused = focus?.has(state.cells.service[cell] ?? -1);
    pen.context.globalAlpha = focus && !isFocused ? 0.25 : 1;
    paintCell(pen, cellAt(band, i), cellState.waits, false);
  });
  pen.context.globalAlpha = 1;
  if (shown.length === count) return;
  const end = cellAt(band, shown.length).x + 4;
  pen.text(`+ ${count - shown.length}`, end, mid, { ink: 'wait', size });
}

/** Draws the tasks of all rows. `focus` has the highlighted services; if it is set, the tasks of other services are dimmed. */
function paintAllCells(pen: Pen, { layout, rows, state, focus, now }: Scene): void {
  const failed: (() => void)[] = [];
  rows.rows.forEach((row, i) => {
    const at = layout.rows[i];
    if (!at) return;
    row.cells.forEach((cell, place) => {
      const isFocused = focus?.has(state.cells.service[cell] ?? -1) === true;
      const alpha = focus && !isFocused ? 0.25 : 1;
      const rect = cellAt(at, place);
      const taskState = state.cells.state[cell] ?? cellState.runs;
      const paint = (): void => {
        pen.context.globalAlpha = alpha;
        if (layout.level === 'boxes') paintBox(pen, rect, state, cell, now);
        // A failed task is enlarged to at least 8 pixels only in the map by node.
        else if (taskState === cellState.failed) paintFailed(pen, rect, rows.by === 'node' ? 8 : 0);
        else paintCell(pen, rect, taskState, isFocused);
      };
      // drawn last, because they may cover their neighbours
      if (taskState === cellState.failed) failed.push(paint);
      else paint();
    });
  });
  for (const paint of failed) paint();
  pen.context.globalAlpha = 1;
}

/** Draws one square per row, in the worst state of its tasks. Failed ones are drawn last, because they may cover their neighbours. */
function paintSquares(pen: Pen, { layout, rows, state, focus, muted }: Scene): void {
  const failedRows: PlacedRow[] = [];
  rows.rows.forEach((row, i) => {
    const at = layout.rows[i];
    if (!at) return;
    const node = rows.by === 'node' ? state.nodes[row.key] : undefined;
    const isFocused = row.cells.some((cell) => focus?.has(state.cells.service[cell] ?? -1));
    pen.context.globalAlpha = focus && !isFocused ? 0.25 : 1;
    const worst = worstOf(state, row, node);
    if (isDown(node) && muted.has(row.key)) {
      const { x, y, width, height } = cellAt(at, 0);
      pen.fill('quiet', x, y, width, height);
    } else if (worst === cellState.failed) failedRows.push(at);
    else paintCell(pen, cellAt(at, 0), worst, isFocused);
  });
  pen.context.globalAlpha = 1;
  for (const at of failedRows) paintFailed(pen, cellAt(at, 0));
}
