/**
 * Lays out the map: a row for each node, service or network, and in it a cell for each task. The layout depends on the rows and the number
 * of their cells, but not on the tasks' states.
 *
 * `layoutOf` chooses the most detailed of several layouts that fits. Each `…Layout` function below computes one of them: it works out a
 * cell size from the available space, and places each row with `placeRow`. All lengths are in pixels. The *pitch* is the vertical distance
 * from one row to the next, and a *step* is the distance from one cell to the next.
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

/** The height of the column titles above the `lines` layout. */
const TITLE_HEIGHT = 24;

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
  if (by === 'node') return layoutByNode(rows, width, height);
  const lines = linesLayout(rows, width, height - TITLE_HEIGHT, by);
  if (lines) return movedDown(lines, TITLE_HEIGHT);
  return flowLayout(rows, width, height) ?? squaresLayout(rows, width, height);
}

/** Lays out a row for each node, below the band for the tasks without a node. */
function layoutByNode(rows: readonly RowSize[], width: number, height: number): Layout {
  const bandHeight = height > 260 ? 24 : 14;
  const rowsHeight = height - bandHeight;

  const boxes = rows.length <= 8 ? boxesLayout(rows, width, rowsHeight) : undefined;
  if (boxes)
    return { ...movedDown(boxes, bandHeight), pending: pendingBand(width, 0, bandHeight, 84) };

  const lines = linesLayout(rows, width, rowsHeight - TITLE_HEIGHT, 'node');
  if (lines) {
    // The band is below the column titles, and its cells line up with those of the rows.
    const pending = pendingBand(width, TITLE_HEIGHT, bandHeight, lines.names + lines.bars);
    return { ...movedDown(lines, bandHeight + TITLE_HEIGHT), pending };
  }

  const compact = columnsLayout(rows, width, rowsHeight) ?? squaresLayout(rows, width, rowsHeight);
  return { ...movedDown(compact, bandHeight), pending: pendingBand(width, 0, bandHeight, 84) };
}

/** Returns the rectangle of the row's cell with this index. */
export const cellAt = (row: PlacedRow, cell: number): Rect => ({
  x: row.cellsX + (cell % row.perLine) * row.stepX,
  y: row.cellsY + Math.floor(cell / row.perLine) * row.stepY,
  width: row.cellWidth,
  height: row.cellHeight,
});

/** Returns the gap between cells of this size. */
function gapOf(size: number): number {
  if (size > 11) return 3;
  if (size > 7) return 2;
  return size > 2.5 ? 1 : size / 4;
}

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
  const multiple = capacityMultipleOf(wanted);
  return Math.ceil(wanted / multiple) * multiple;
}

/** Returns the multiple to which a row's capacity is rounded up. Longer rows get a larger reserve. */
function capacityMultipleOf(cells: number): number {
  if (cells > 64) return 16;
  if (cells > 24) return 8;
  return cells > 12 ? 4 : 2;
}

/** Places a row's cells on `lines` lines of `perLine` cells. If the row has more cells than that, they are made narrower to fit. */
function placeRow(
  row: RowSize,
  area: Rect,
  { perLine, lines, size }: { perLine: number; lines: number; size: CellGeometry },
): PlacedRow {
  const neededPerLine = Math.max(perLine, Math.ceil(row.count / lines));
  const fits = neededPerLine === perLine;
  const stepX = fits ? size.stepX : (perLine * size.stepX) / neededPerLine;
  const squeeze = stepX / size.stepX;
  return {
    ...area,
    cellsX: area.x + size.left,
    cellsY: area.y + size.top,
    perLine: neededPerLine,
    stepX,
    stepY: size.stepY,
    cellWidth: size.width * squeeze,
    cellHeight: size.height,
  };
}

/** The geometry of a row's cells: the first one's offset within the row, the distance between them, and their size. */
interface CellGeometry {
  readonly left: number;
  readonly top: number;
  readonly stepX: number;
  readonly stepY: number;
  readonly width: number;
  readonly height: number;
}

/** Lays out a few nodes, with each task as a labelled box. Returns undefined if they do not fit. */
function boxesLayout(rows: readonly RowSize[], width: number, height: number): Layout | undefined {
  const head = 34;
  const perLine = Math.max(2, Math.floor(width / 122));
  const lines = rows.map(({ count }) => Math.max(1, Math.ceil(count / perLine)));
  const totalLines = lines.reduce((sum, count) => sum + count, 0);
  // Tall boxes are tried first, then flat ones.
  for (const boxHeight of [84, 44]) {
    const used = rows.length * (head + 12) + totalLines * boxHeight;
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
      return placeRow(row, area, { perLine, lines: lines[i] ?? 1, size });
    });
    return { level: 'boxes', rows: placed, names: 0, bars: 0, heads: [] };
  }
  return undefined;
}

/** Lays out one column with names and load bars. Returns undefined unless each row fits on one line. */
function linesLayout(
  rows: readonly RowSize[],
  width: number,
  height: number,
  by: By,
): Layout | undefined {
  const pitch = Math.min(27, height / rows.length);
  const bars = by === 'node' && width > 560 ? 190 : 0;
  const namesWithoutBars = by === 'node' ? 84 : 116;
  const names = bars > 0 ? 124 : namesWithoutBars;
  const perLine = capacityOf(rows);
  const widthPerCell = (width - names - bars) / perLine;
  const cellHeight = Math.min(16, Math.floor(pitch) - 5);
  if (pitch < 15 || Math.min(widthPerCell - gapOf(cellHeight), cellHeight) < 7) return undefined;
  // wider cells are easier to click
  const cellWidth = Math.min(cellHeight * 1.75, widthPerCell - gapOf(cellHeight));
  const size: CellGeometry = {
    left: names + bars,
    top: (pitch - cellHeight) / 2,
    stepX: cellWidth + gapOf(cellHeight),
    stepY: pitch,
    width: cellWidth,
    height: cellHeight,
  };
  const placed = rows.map((row, i) =>
    placeRow(row, { x: 0, y: i * pitch, width, height: pitch }, { perLine, lines: 1, size }),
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
 * @param perRow the number of cells that a row must hold
 */
function bestColumns(
  groups: readonly number[],
  perRow: number,
  { width, height }: { width: number; height: number },
): Columns | undefined {
  let best: Columns | undefined;
  const rowCount = groups.reduce((sum, count) => sum + count, 0);
  for (let limit = groups.length; limit <= Math.min(60, rowCount); limit += 1) {
    const { count, rowsPerColumn } = splitIntoColumns(groups, rowCount, limit);
    const pitch = height / rowsPerColumn;
    const nameWidths = pitch >= 12 ? [84, 0] : [0];
    for (const names of nameWidths)
      for (let lines = 1; lines <= 6; lines += 1) {
        const perLine = Math.ceil(perRow / lines);
        const stepX = (width / count - names - 12) / perLine;
        const step = Math.min(stepX, lineStepOf(pitch, lines));
        const size = step - gapOf(step);
        if (names > 0 && size < 4) continue;
        // Showing names is worth cells that are a third smaller. Keeping each row on one line is worth cells of half the size.
        const score = size * (names > 0 ? 1.5 : 1) * (lines > 1 ? 0.5 : 1);
        if (size > 2 && score > (best?.score ?? 0))
          best = { count, rowsPerColumn, perLine, lines, names, size, score };
      }
  }
  return best;
}

/** Splits the rows into at most `limit` columns. Each group begins a new column, so the columns may be longer than in an even split. */
function splitIntoColumns(
  groups: readonly number[],
  rowCount: number,
  limit: number,
): Pick<Columns, 'count' | 'rowsPerColumn'> {
  const columnsNeeded = (length: number): number =>
    groups.reduce((sum, count) => sum + Math.ceil(count / length), 0);
  let rowsPerColumn = Math.ceil(rowCount / limit);
  while (columnsNeeded(rowsPerColumn) > limit) rowsPerColumn += 1;
  return { count: columnsNeeded(rowsPerColumn), rowsPerColumn };
}

/** Returns the vertical distance between the lines of one row. It leaves a gap before the next row. */
const lineStepOf = (pitch: number, lines: number): number => (pitch - (pitch > 8 ? 2 : 1)) / lines;

/** Lays out several columns, with names if they are readable. Each group (zone) begins a column. */
function columnsLayout(
  rows: readonly RowSize[],
  width: number,
  height: number,
): Layout | undefined {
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
  const stepY = lineStepOf(pitch, rowLines);
  const gap = gapOf(found.size);
  const cellHeight = Math.min(stepY - gap, names > 0 ? 16 : 24);
  const stepX = Math.min((columnWidth - names - 12) / perLine, cellHeight * 1.8 + gap);
  const size: CellGeometry = {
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
      placed[row] = placeRow(rows[row] ?? noRow, area, { perLine, lines: rowLines, size });
    });
    column += Math.ceil(members.length / rowsPerColumn);
  }
  return { level: 'columns', rows: placed, names, bars: 0, heads };
}
const noRow: RowSize = { count: 0, group: '' };

/** Lays out rows of very different lengths, such as services. Each gets as many lines as it needs. */
function flowLayout(rows: readonly RowSize[], width: number, height: number): Layout | undefined {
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
  candidate: Record<'width' | 'height' | 'count' | 'names' | 'size' | 'step' | 'perLine', number>,
): readonly PlacedRow[] | undefined {
  const { width, height, count, names, size, step, perLine } = candidate;
  const minRowHeight = names > 0 ? 15 : 0;
  const columnWidth = width / count;
  let column = 0;
  let y = 0;
  const placed: PlacedRow[] = [];
  for (const row of rows) {
    const rowLines = Math.max(1, Math.ceil(row.count / perLine));
    const rowHeight = Math.max(minRowHeight, rowLines * step + (size > 4 ? 2 : 1));
    if (y + rowHeight > height) {
      column += 1;
      y = 0;
      if (column >= count || rowHeight > height) return undefined;
    }
    const top = rowLines === 1 ? (rowHeight - size) / 2 : 1;
    const each: CellGeometry = {
      left: names,
      top,
      stepX: step,
      stepY: step,
      width: size,
      height: size,
    };
    const area = { x: column * columnWidth, y, width: columnWidth - 8, height: rowHeight };
    placed.push(placeRow(row, area, { perLine, lines: rowLines, size: each }));
    y += rowHeight;
  }
  // A single column with names spreads its rows over the free space.
  const spacing = count === 1 && names > 0 ? Math.min(14, (height - y) / rows.length) : 0;
  return placed.map((row, i) => ({
    ...row,
    y: row.y + i * spacing,
    cellsY: row.cellsY + i * spacing,
  }));
}

/** Lays out one square for each row, which shows the worst state of its tasks. It is the fallback if the tasks do not fit. */
function squaresLayout(rows: readonly RowSize[], width: number, height: number): Layout {
  const fits = (size: number): boolean =>
    Math.ceil(rows.length / Math.floor(width / size)) * size <= height;
  let size = Math.min(width, height, Math.sqrt((width * height) / rows.length));
  while (!fits(size)) size *= 0.98;
  size = size > 4 ? Math.min(24, Math.floor(size)) : size;
  const perLine = Math.floor(width / size);
  const side = size - Math.min(1, size / 4);
  const cell: CellGeometry = {
    left: 0,
    top: 0,
    stepX: size,
    stepY: size,
    width: side,
    height: side,
  };
  const placed = rows.map((_, i) => {
    const at = { x: (i % perLine) * size, y: Math.floor(i / perLine) * size };
    return placeRow(
      noRow,
      { ...at, width: size, height: size },
      { perLine: 1, lines: 1, size: cell },
    );
  });
  return { level: 'squares', rows: placed, names: 0, bars: 0, heads: [] };
}

/** Moves a layout down, below its titles and the tasks without a node. */
const movedDown = (layout: Layout, offset: number): Layout => ({
  ...layout,
  rows: layout.rows.map((row) => ({ ...row, y: row.y + offset, cellsY: row.cellsY + offset })),
});

/** Returns the area for tasks without a node. */
function pendingBand(width: number, y: number, height: number, left: number): PlacedRow {
  const size = Math.min(16, height - 8);
  const step = size * 1.5 + 3;
  const perLine = Math.max(1, Math.floor((width - left - 60) / step));
  const top = (height - size) / 2;
  const cell: CellGeometry = {
    left,
    top,
    stepX: step,
    stepY: height,
    width: step - 3,
    height: size,
  };
  return placeRow(noRow, { x: 0, y, width, height }, { perLine, lines: 1, size: cell });
}
