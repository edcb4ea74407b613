/** Positions on the map, by pointer or keyboard, and their descriptions. */

import { cellState } from '../../model/protocol.ts';
import type { State } from '../../model/state.ts';
import { cellName } from '../../model/tally.ts';
import { type Sign, signOf } from '../../model/verdict.ts';
import { duration, many, percent, tagOf } from '../../model/words.ts';
import { cellAt, type Layout } from './layout.ts';
import type { MapRows } from './rows.ts';
import { availabilityOf, isDown } from './scene.ts';

export interface Place {
  readonly row: number;
  /** Index in the row; -1 for the row itself. */
  readonly cell: number;
}

/** Returns the row and the cell at a point of the map, or undefined outside all rows. */
export function placeAt(
  layout: Layout,
  { rows }: MapRows,
  x: number,
  y: number,
): Place | undefined {
  const row = layout.rows.findIndex(
    (at) => x >= at.x && x < at.x + at.width + 8 && y >= at.y && y < at.y + at.height,
  );
  const at = layout.rows[row];
  if (!at) return undefined;
  const line = Math.floor((y - at.cellsY + 1) / at.stepY);
  const column = Math.floor((x - at.cellsX + 1) / at.stepX);
  const cell = line * at.perLine + column;
  const isWithinCells =
    line >= 0 && column >= 0 && column < at.perLine && cell < (rows[row]?.count ?? 0);
  // there may be space between the lines of a row
  const isCell =
    layout.level !== 'squares' && isWithinCells && y <= cellAt(at, cell).y + at.cellHeight + 1;
  return { row, cell: isCell ? cell : -1 };
}

/** Returns the position after a key press. Up and down go from row to row, left and right from cell to cell. */
export function step(key: string, from: Place | undefined, { rows }: MapRows): Place | undefined {
  const lastRow = rows.length - 1;
  if (lastRow < 0) return undefined;
  const { row, cell } = from ?? { row: -1, cell: -1 };
  const toRow = (index: number): Place => ({ row: clamp(index, 0, lastRow), cell: -1 });
  const toCell = (index: number): Place => {
    const currentRow = Math.max(0, row);
    const lastCell = (rows[currentRow]?.count ?? 0) - 1;
    return { row: currentRow, cell: clamp(index, -1, lastCell) };
  };
  return {
    ArrowDown: toRow(row + 1),
    ArrowUp: toRow(row - 1),
    ArrowRight: toCell(cell + 1),
    ArrowLeft: toCell(cell - 1),
    Home: toRow(0),
    End: toRow(lastRow),
  }[key];
}

const clamp = (value: number, min: number, max: number): number =>
  Math.max(min, Math.min(max, value));

/** The description of each task state, indexed by its `cellState` value. */
const stateWords = [
  'running',
  'running the new version',
  'running the old version',
  'starting',
  'pending',
  'failed',
  'lost with this node',
];

interface PlaceDescription {
  readonly sign?: Sign;
  readonly name: string;
  readonly words: string;
}

/** Describes a position, for the legend and for screen readers. */
export function describePlace(
  state: State,
  { rows, by }: MapRows,
  at: Place,
  now: number,
): PlaceDescription {
  const row = rows[at.row];
  if (!row) return { name: '', words: '' };
  const cell = row.cells[at.cell];
  if (cell !== undefined && at.cell >= 0) return describeCell(state, cell, now);
  const node = by === 'node' ? state.nodes[row.key] : undefined;
  if (!node) return { name: row.label, words: many(row.count, 'task') };
  const load = state.load.get(row.key);
  // The states from `waits` on are pending, failed and lost.
  const bad = row.cells.filter((each) => (state.cells.state[each] ?? 0) >= cellState.waits).length;
  const words = [
    node.state,
    availabilityOf(node),
    many(row.count, 'task'),
    bad > 0 && node.state === 'ready' && `${bad} failed`,
    load && !isDown(node) && `CPU ${percent(load.cpu)}, memory ${percent(load.memory)}`,
  ];
  return { name: row.label, words: words.filter(Boolean).join(', ') };
}

function describeCell(state: State, cell: number, now: number): PlaceDescription {
  const { cells, services, nodes } = state;
  const taskState = cells.state[cell] ?? cellState.runs;
  const service = services[cells.service[cell] ?? -1];
  const node = nodes[cells.node[cell] ?? -1];
  const image =
    taskState === cellState.last ? (service?.update?.from ?? service?.image) : service?.image;
  // A global service's task has slot 0, and its name already includes the node.
  const nameIncludesNode = (cells.slot[cell] ?? 0) === 0;
  const showsNode = node && !nameIncludesNode && taskState !== cellState.lost;
  const onNode = showsNode ? ` on ${node.name}` : '';
  const words = [
    `${stateWords[taskState]}${onNode}`,
    image !== undefined && `tag ${tagOf(image)}`,
    duration(now - (cells.since[cell] ?? 0) * 1000),
  ];
  return {
    sign: signOf[taskState] ?? 'runs',
    name: cellName(state, cell),
    words: words.filter(Boolean).join(', '),
  };
}
