/**
 * Lays out the map: a row for each node, service or network, and in it a cell for each task. The layout depends on the rows and the number
 * of their cells, but not on the tasks' states.
 */

/** The size of a row, and its group (a zone): each group begins a column. */
export interface RowSize {
  readonly count: number;
  readonly group: string;
}

/** The position of a row and the grid of its cells. The cells of one row may wrap over several lines, with `perLine` cells on each. */
export interface PlacedRow {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** Position of the first cell. */
  readonly cellsX: number;
  readonly cellsY: number;
  readonly perLine: number;
  /** The distance from one cell to the next. */
  readonly stepX: number;
  readonly stepY: number;
  readonly cellWidth: number;
  readonly cellHeight: number;
}

/** The level of detail, highest first: a labelled box per task, one line per row, rows in several columns, or one square per row. */
export type Level = 'boxes' | 'lines' | 'columns' | 'squares';

export interface Layout {
  readonly level: Level;
  readonly rows: readonly PlacedRow[];
  /** Width for names at the beginning of each row; 0 for none. */
  readonly names: number;
  /** Width for load and reasons after the names; 0 for none. */
  readonly bars: number;
  /** The titles of the groups (zones), above their first columns. */
  readonly heads: readonly { readonly text: string; readonly x: number }[];
  /** The area above the nodes that is reserved for tasks without a node. */
  readonly pending?: PlacedRow;
}

export interface Rect {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export type By = 'node' | 'service' | 'network';

/** Returns the rectangle of the row's cell with this index. */
export const cellAt = (row: PlacedRow, cell: number): Rect => ({
  x: row.cellsX + (cell % row.perLine) * row.stepX,
  y: row.cellsY + Math.floor(cell / row.perLine) * row.stepY,
  width: row.cellWidth,
  height: row.cellHeight,
});

/** Returns the gap between cells of this size. Like all lengths in this file, both are in pixels. */
const gapOf = (size: number): number => (size > 11 ? 3 : size > 7 ? 2 : size > 2.5 ? 1 : size / 4);

/**
 * Returns the number of cells that fit into a row, with a reserve, so that a few more tasks do not move anything. A node with far more
 * tasks than the others gets narrower cells instead of making all cells small.
 */
export function capacityOf(rows: readonly RowSize[]): number {
  const counts = rows.map(({ count }) => count).toSorted((a, b) => a - b);
  const most = counts.at(-1) ?? 0;
  // The 90th percentile, which a few crowded rows do not affect.
  const usual = counts[Math.floor(counts.length * 0.9)] ?? 0;
  const wanted = Math.max(4, Math.min(most, Math.ceil(usual * 1.5)));
  const step = wanted > 64 ? 16 : wanted > 24 ? 8 : wanted > 12 ? 4 : 2;
  return Math.ceil(wanted / step) * step;
}

/** Places a row's cells on `lines` lines of `perLine` cells. If the row has more cells than that, they are made narrower to fit. */
function fill(
  row: RowSize,
  area: Rect,
  { perLine, lines, size }: { perLine: number; lines: number; size: Size },
): PlacedRow {
  const line = Math.max(perLine, Math.ceil(row.count / lines));
  const stepX = line === perLine ? size.stepX : (perLine * size.stepX) / line;
  const squeeze = stepX / size.stepX;
  return {
    ...area,
    cellsX: area.x + size.left,
    cellsY: area.y + size.top,
    perLine: line,
    stepX,
    stepY: size.stepY,
    cellWidth: size.width * squeeze,
    cellHeight: size.height,
  };
}

/** The geometry of a row's cells: the first one's offset within the row, the distance between them, and their size. */
interface Size {
  readonly left: number;
  readonly top: number;
  readonly stepX: number;
  readonly stepY: number;
  readonly width: number;
  readonly height: number;
}

/** Lays out a few nodes, with each task as a labelled box. Returns undefined if they do not fit. */
function boxes(rows: readonly RowSize[], width: number, height: number): Layout | undefined {
  const head = 34;
  const perLine = Math.max(2, Math.floor(width / 122));
  const lines = rows.map(({ count }) => Math.max(1, Math.ceil(count / perLine)));
  const all = lines.reduce((sum, count) => sum + count, 0);
  // Tall boxes are tried first, then flat ones.
  for (const boxHeight of [84, 44]) {
    const used = rows.length * (head + 12) + all * boxHeight;
    if (used > height) continue;
    const spacing = Math.min(28, (height - used) / rows.length);
    const stepX = Math.min(150, width / perLine);
    let y = 0;
    const placed = rows.map((row, i) => {
      const area = { x: 0, y, width, height: head + (lines[i] ?? 1) * boxHeight + 12 + spacing };
      y += area.height;
      const size = {
        left: 0,
        top: head,
        stepX,
        stepY: boxHeight,
        width: stepX - 6,
        height: boxHeight - 6,
      };
      return fill(row, area, { perLine, lines: lines[i] ?? 1, size });
    });
    return { level: 'boxes', rows: placed, names: 0, bars: 0, heads: [] };
  }
  return undefined;
}

/** Lays out one column with names and load bars. Returns undefined unless each row fits on one line. */
function lines(
  rows: readonly RowSize[],
  width: number,
  height: number,
  by: By,
): Layout | undefined {
  // The pitch is the vertical distance from one row to the next.
  const pitch = Math.min(27, height / rows.length);
  const bars = by === 'node' && width > 560 ? 190 : 0;
  const names = bars > 0 ? 124 : by === 'node' ? 84 : 116;
  const perLine = capacityOf(rows);
  const widthPerCell = (width - names - bars) / perLine;
  const cellHeight = Math.min(16, Math.floor(pitch) - 5);
  if (pitch < 15 || Math.min(widthPerCell - gapOf(cellHeight), cellHeight) < 7) return undefined;
  // wider cells are easier to click
  const cellWidth = Math.min(cellHeight * 1.75, widthPerCell - gapOf(cellHeight));
  const size: Size = {
    left: names + bars,
    top: (pitch - cellHeight) / 2,
    stepX: cellWidth + gapOf(cellHeight),
    stepY: pitch,
    width: cellWidth,
    height: cellHeight,
  };
  const placed = rows.map((row, i) =>
    fill(row, { x: 0, y: i * pitch, width, height: pitch }, { perLine, lines: 1, size }),
  );
  return { level: 'lines', rows: placed, names, bars, heads: [] };
}

/** A candidate layout with `count` columns. Each row has `lines` lines of `perLine` cells of `size` pixels, after `names` pixels. */
interface Columns {
  readonly count: number;
  readonly rowsPerColumn: number;
  readonly perLine: number;
  readonly lines: number;
  readonly names: number;
  readonly size: number;
  /** The layout with the highest value is chosen. */
  readonly score: number;
}

/**
 * Returns the split into columns and lines that gives the largest cells. It tries each number of columns, with and without names.
 * @param groups the number of rows in each group
 */
function bestColumns(
  groups: readonly number[],
  perRow: number,
  { width, height }: { width: number; height: number },
): Columns | undefined {
  let best: Columns | undefined;
  const all = groups.reduce((sum, count) => sum + count, 0);
  for (let columns = groups.length; columns <= Math.min(60, all); columns += 1) {
    let rowsPerColumn = Math.ceil(all / columns);
    const needed = (): number =>
      groups.reduce((sum, count) => sum + Math.ceil(count / rowsPerColumn), 0);
    // Each group begins a new column, so the columns may have to be longer than an even split.
    while (needed() > columns) rowsPerColumn += 1;
    const count = needed();
    const pitch = height / rowsPerColumn;
    for (const names of pitch >= 12 ? [84, 0] : [0])
      for (let rowLines = 1; rowLines <= 6; rowLines += 1) {
        const perLine = Math.ceil(perRow / rowLines);
        const stepX = (width / count - names - 12) / perLine;
        const stepY = (pitch - (pitch > 8 ? 2 : 1)) / rowLines;
        const step = Math.min(stepX, stepY);
        const size = step - gapOf(step);
        if (names > 0 && size < 4) continue;
        // Showing names is worth cells that are a third smaller. Keeping each row on one line is worth cells of half the size.
        const score = size * (names > 0 ? 1.5 : 1) * (rowLines > 1 ? 0.5 : 1);
        if (size > 2 && score > (best?.score ?? 0))
          best = { count, rowsPerColumn, perLine, lines: rowLines, names, size, score };
      }
  }
  return best;
}

/** Lays out several columns, with names if they are readable. Each group (zone) begins a column. */
function columns(rows: readonly RowSize[], width: number, height: number): Layout | undefined {
  const byGroup = Map.groupBy(rows.keys(), (i) => rows[i]?.group ?? '');
  const isGrouped = byGroup.size > 1 && byGroup.size <= 24;
  const groups = isGrouped ? byGroup : new Map([['', rows.map((_, i) => i)]]);
  const head = isGrouped ? 20 : 0;
  const counts = [...groups.values()].map((group) => group.length);
  const found = bestColumns(counts, capacityOf(rows), { width, height: height - head });
  if (!found) return undefined;
  const { count, rowsPerColumn, perLine, lines: rowLines, names } = found;
  const columnWidth = width / count;
  const pitch = Math.min((height - head) / rowsPerColumn, names > 0 ? 27 * rowLines : 40);
  const stepY = (pitch - (pitch > 8 ? 2 : 1)) / rowLines;
  const gap = gapOf(found.size);
  const cellHeight = Math.min(stepY - gap, names > 0 ? 16 : 24);
  const stepX = Math.min((columnWidth - names - 12) / perLine, cellHeight * 1.8 + gap);
  const size: Size = {
    left: names,
    top: names > 0 ? (pitch - (rowLines - 1) * stepY - cellHeight) / 2 : 0,
    stepX,
    stepY,
    width: stepX - gap,
    height: cellHeight,
  };
  const placed: PlacedRow[] = [];
  const heads: { text: string; x: number }[] = [];
  let column = 0;
  for (const [text, members] of groups) {
    if (isGrouped) heads.push({ text, x: column * columnWidth });
    members.forEach((row, i) => {
      const x = (column + Math.floor(i / rowsPerColumn)) * columnWidth;
      const area = {
        x,
        y: head + (i % rowsPerColumn) * pitch,
        width: columnWidth - 8,
        height: pitch,
      };
      placed[row] = fill(rows[row] ?? noRow, area, { perLine, lines: rowLines, size });
    });
    column += Math.ceil(members.length / rowsPerColumn);
  }
  return { level: 'columns', rows: placed, names, bars: 0, heads };
}
const noRow: RowSize = { count: 0, group: '' };

/** Lays out rows of very different lengths, such as services. Each gets as many lines as it needs. */
function flow(rows: readonly RowSize[], width: number, height: number): Layout | undefined {
  // The first combination that fits wins. Names matter most, then large cells, then few columns.
  for (const names of [104, 0])
    for (const size of [16, 14, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1.2])
      for (let count = 1; count <= 24; count += 1) {
        const step = size + gapOf(size);
        const perLine = Math.floor((width / count - names - 12) / step);
        if (perLine < 10) break;
        const placed = flowInto(rows, { width, height, count, names, size, step, perLine });
        if (placed) return { level: 'columns', rows: placed, names, bars: 0, heads: [] };
      }
  return undefined;
}

/** Fills `count` columns with the rows, from top to bottom. Returns undefined if they do not fit. */
function flowInto(
  rows: readonly RowSize[],
  at: Record<'width' | 'height' | 'count' | 'names' | 'size' | 'step' | 'perLine', number>,
): readonly PlacedRow[] | undefined {
  const { height, names, size, step, perLine } = at;
  const minRowHeight = names > 0 ? 15 : 0;
  const columnWidth = at.width / at.count;
  let column = 0;
  let y = 0;
  const placed: PlacedRow[] = [];
  for (const row of rows) {
    const rowLines = Math.max(1, Math.ceil(row.count / perLine));
    const rowHeight = Math.max(minRowHeight, rowLines * step + (size > 4 ? 2 : 1));
    if (y + rowHeight > height) {
      column += 1;
      y = 0;
      if (column >= at.count || rowHeight > height) return undefined;
    }
    const top = rowLines === 1 ? (rowHeight - size) / 2 : 1;
    const each: Size = { left: names, top, stepX: step, stepY: step, width: size, height: size };
    const area = { x: column * columnWidth, y, width: columnWidth - 8, height: rowHeight };
    placed.push(fill(row, area, { perLine, lines: rowLines, size: each }));
    y += rowHeight;
  }
  // distribute the free space of a single column
  const spacing = at.count === 1 && names > 0 ? Math.min(14, (height - y) / rows.length) : 0;
  return placed.map((row, i) => ({
    ...row,
    y: row.y + i * spacing,
    cellsY: row.cellsY + i * spacing,
  }));
}

/** Lays out one square for each row, which shows the worst state of its tasks. It is the fallback if the tasks do not fit. */
function squares(rows: readonly RowSize[], width: number, height: number): Layout {
  const fits = (size: number): boolean =>
    Math.ceil(rows.length / Math.floor(width / size)) * size <= height;
  let size = Math.min(width, height, Math.sqrt((width * height) / rows.length));
  while (!fits(size)) size *= 0.98;
  size = size > 4 ? Math.min(24, Math.floor(size)) : size;
  const perLine = Math.floor(width / size);
  const side = size - Math.min(1, size / 4);
  const cell: Size = { left: 0, top: 0, stepX: size, stepY: size, width: side, height: side };
  const placed = rows.map((_, i) => {
    const at = { x: (i % perLine) * size, y: Math.floor(i / perLine) * size };
    return fill(noRow, { ...at, width: size, height: size }, { perLine: 1, lines: 1, size: cell });
  });
  return { level: 'squares', rows: placed, names: 0, bars: 0, heads: [] };
}

/** Moves a layout down, below its titles and the tasks without a node. */
const lower = (layout: Layout, by: number): Layout => ({
  ...layout,
  rows: layout.rows.map((row) => ({ ...row, y: row.y + by, cellsY: row.cellsY + by })),
});

/** Returns the area for tasks without a node. */
function pendingBand(width: number, y: number, height: number, left: number): PlacedRow {
  const size = Math.min(16, height - 8);
  const step = size * 1.5 + 3;
  const perLine = Math.max(1, Math.floor((width - left - 60) / step));
  const top = (height - size) / 2;
  const cell: Size = { left, top, stepX: step, stepY: height, width: step - 3, height: size };
  return fill(noRow, { x: 0, y, width, height }, { perLine, lines: 1, size: cell });
}

/**
 * Returns the most detailed layout that fits the size. It prefers, in this order:
 * - `boxes`, only for a map of at most 8 nodes;
 * - `lines`;
 * - `columns` for nodes, or `flow` for services and networks;
 * - `squares`, which always fits.
 * A map by node also gets a band at the top, for the tasks without a node.
 */
export function layoutOf(
  rows: readonly RowSize[],
  by: By,
  { width, height }: { readonly width: number; readonly height: number },
): Layout {
  if (rows.length === 0 || width < 40 || height < 40)
    return { level: 'lines', rows: [], names: 0, bars: 0, heads: [] };
  // The height that is reserved for tasks without a node.
  const band = by === 'node' ? (height > 260 ? 24 : 14) : 0;
  const title = 24;
  const boxLayout =
    by === 'node' && rows.length <= 8 ? boxes(rows, width, height - band) : undefined;
  if (boxLayout) return { ...lower(boxLayout, band), pending: pendingBand(width, 0, band, 84) };
  const lineLayout = lines(rows, width, height - band - title, by);
  const top = lineLayout ? band + title : band;
  const availableHeight = height - band;
  const columnLayout =
    by === 'node' ? columns(rows, width, availableHeight) : flow(rows, width, availableHeight);
  const found = lower(lineLayout ?? columnLayout ?? squares(rows, width, availableHeight), top);
  if (by !== 'node') return found;
  const left = lineLayout ? lineLayout.names + lineLayout.bars : 84;
  return { ...found, pending: pendingBand(width, lineLayout ? title : 0, band, left) };
}
