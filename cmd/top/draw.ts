// Renders one frame of `natswarm top` as lines of text. From top to bottom, a frame has the swarm's overall status, its problems, the
// table of nodes, the table of services or tasks, and the key help. Problems and rows that do not fit are counted as "… N more".
import type { State } from '../../dashboard/model/state.ts';
import { compare } from '../../dashboard/model/tally.ts';
import { silentNodesNote } from '../../dashboard/model/usage-words.ts';
import { type Connection, verdictOf } from '../../dashboard/model/verdict.ts';
import { duration } from '../../dashboard/model/words.ts';
import type { Selection } from './selection.ts';
import {
  nodeRows,
  nodeTitles,
  type Row,
  serviceRows,
  serviceTitles,
  taskRows,
  taskTitles,
} from './rows.ts';
import { clean, clip, inColumn, widthOf } from './text.ts';
import type { UsageResult } from './usage.ts';

/** The data that one frame of `natswarm top` shows. */
export interface Snapshot {
  readonly state: State;
  readonly connection: Connection;
  /** Absent until the first response. */
  readonly usage?: UsageResult | undefined;
}

/** The screen size in characters. Both values are `Infinity` without a terminal. */
export interface Size {
  readonly columns: number;
  readonly rows: number;
}

type Colour = 'bold' | 'dim' | 'red' | 'green';
interface Line {
  readonly text: string;
  readonly colour?: Colour;
}

const codes: Readonly<Record<Colour, string>> = { bold: '1', dim: '2', red: '31', green: '32' };
const gap = '  ';
/** Minimum width of the column of names, if the terminal is wide enough. */
const nameWidthMin = 12;
/** The name column shrinks for at most this much of the last column. Longer text there, such as a job template's counts, is cut off. */
const lastWidthMax = 20;
const empty: Line = { text: '' };

/** Renders the screen: problems, nodes, services or tasks, and key help. Without `selection`, it lists both services and tasks. */
export function draw(
  snapshot: Snapshot,
  size: Size,
  { selection, hasColours }: { readonly selection?: Selection; readonly hasColours: boolean },
): readonly string[] {
  const keyHelp = selection === undefined ? [] : [keysOf(selection)];
  const bodyHeight = Math.max(0, size.rows - keyHelp.length);
  const header = [
    verdictLine(snapshot),
    ...problemLines(snapshot.state, Math.floor(bodyHeight / 3)),
    ...usageNote(snapshot),
  ];
  const tableArea = { columns: size.columns, rows: bodyHeight - header.length };
  const body = [...header, ...tables(snapshot, tableArea, selection)].slice(0, bodyHeight);
  // Empty lines keep the key help at the bottom of the screen.
  if (keyHelp.length > 0) while (body.length < bodyHeight) body.push(empty);
  return [...body, ...keyHelp].slice(0, size.rows).map(({ text, colour }) => {
    const clipped = clip(text.trimEnd(), size.columns);
    return hasColours && colour ? `\x1b[${codes[colour]}m${clipped}\x1b[0m` : clipped;
  });
}

/** Renders the node table and the main table, which lists services or tasks. Without `selection`, a table of tasks follows. */
function tables(snapshot: Snapshot, area: Size, selection: Selection | undefined): readonly Line[] {
  const { state, connection } = snapshot;
  // The usage is outdated once the connection is lost.
  const usage = connection.kind === 'live' ? snapshot.usage?.overview : undefined;
  const nodes = filterAndSort(nodeRows(state), selection);
  const mainTitles = selection?.showsTasks ? taskTitles : serviceTitles;
  const mainRows = filterAndSort(
    selection?.showsTasks ? taskRows(usage) : serviceRows(state, usage),
    selection,
  );
  // Each of the two tables also takes an empty line and a line of titles.
  const rowsHeight = Math.max(0, area.rows - 4);
  // The node table gets up to half of the lines, plus the lines that the main table does not need.
  const nodesHeightMax = Math.max(Math.ceil(rowsHeight / 2), rowsHeight - mainRows.length);
  const nodesHeight = Math.min(nodes.length, nodesHeightMax);
  const lines = [
    empty,
    ...table(nodeTitles, nodes, nodesHeight, area.columns),
    empty,
    ...table(mainTitles, mainRows, rowsHeight - nodesHeight, area.columns),
  ];
  const tasks = selection === undefined ? taskRows(usage) : [];
  if (tasks.length === 0) return lines;
  return [...lines, empty, ...table(taskTitles, tasks, rowsHeight, area.columns)];
}

/** Renders the swarm's overall status. */
function verdictLine({ state, connection }: Snapshot): Line {
  const { tone, title, more } = verdictOf({ state, connection, count: state.troubles.length });
  const isWrong = tone === 'wrong';
  const text = `${isWrong ? '✕' : '■'} ${title}${more === '' ? '' : `. ${more}`}`;
  return { text: clean(text), colour: isWrong ? 'red' : 'green' };
}

/** Explains why usage is missing. */
function usageNote({ usage, connection }: Snapshot): readonly Line[] {
  if (usage === undefined || connection.kind !== 'live') return [];
  const text = usage.overview
    ? silentNodesNote(usage.overview)
    : `Usage is unknown: ${usage.error}`;
  return text === '' ? [] : [{ text: clean(text), colour: 'dim' }];
}

/** Renders two lines for each problem, as many as fit into `maxLines`. */
function problemLines({ troubles: problems, at }: State, maxLines: number): readonly Line[] {
  const fitting = Math.floor(maxLines / 2);
  const shown =
    problems.length <= fitting ? problems : problems.slice(0, Math.floor((maxLines - 1) / 2));
  const lines = shown.flatMap(({ title, what, since, why }): Line[] => {
    const age = since === undefined ? '' : `${gap}${duration(at - since)}`;
    return [
      { text: clean(`✕ ${title} ${what}${age}`), colour: 'bold' },
      { text: clean(`  ${why}`) },
    ];
  });
  const omittedCount = problems.length - shown.length;
  return omittedCount === 0 || maxLines < 1
    ? lines
    : [...lines, { text: `  … ${omittedCount} more`, colour: 'dim' }];
}

function filterAndSort(
  rows: readonly Row[],
  { search = '', sort = 'name' }: Partial<Selection> = {},
): Row[] {
  const nameOf = ({ cells }: Row): string => cells[0] ?? '';
  const wanted = search.toLowerCase();
  return rows
    .filter((row) => nameOf(row).toLowerCase().includes(wanted))
    .toSorted(
      (a, b) => (b.amounts[sort] ?? -1) - (a.amounts[sort] ?? -1) || compare(nameOf(a), nameOf(b)),
    );
}

/** Renders a table with at most `maxLines` lines below its header. If the rows do not fit, the last line counts the omitted ones. */
function table(
  titles: readonly string[],
  rows: readonly Row[],
  maxLines: number,
  columns: number,
): readonly Line[] {
  const shown = rows.length <= maxLines ? rows : rows.slice(0, Math.max(0, maxLines - 1));
  const widths = columnWidths(titles, shown, columns);
  const textOf = (cells: readonly string[]): string =>
    cells.map((cell, i) => inColumn(cell, widths[i] ?? 0, isNumber(titles[i]))).join(gap);
  const lines: Line[] = [{ text: textOf(titles), colour: 'bold' }];
  for (const { cells, isWrong } of shown) {
    const text = textOf(cells);
    lines.push(isWrong ? { text, colour: 'red' } : { text });
  }
  const omittedCount = rows.length - shown.length;
  if (omittedCount === 0 || maxLines < 1) return lines;
  return [...lines, { text: `… ${omittedCount} more`, colour: 'dim' }];
}

/** Returns the width of each column, which is that of its widest cell. Only the first column, the names, shrinks to fit the screen. */
function columnWidths(
  titles: readonly string[],
  rows: readonly Row[],
  screenWidth: number,
): readonly number[] {
  const allCells = [titles, ...rows.map((row) => row.cells)];
  const [nameWidth = 0, ...otherWidths] = titles.map((_, i) =>
    allCells.reduce((widest, cells) => Math.max(widest, widthOf(cells[i] ?? '')), 0),
  );
  const othersTotal = otherWidths.reduce((sum, width) => sum + gap.length + width, 0);
  const lastColumnExcess = Math.max(0, (otherWidths.at(-1) ?? 0) - lastWidthMax);
  const freeWidth = screenWidth - (othersTotal - lastColumnExcess);
  return [Math.min(nameWidth, Math.max(nameWidthMin, freeWidth)), ...otherWidths];
}

const isNumber = (title = ''): boolean => ['CPU', 'MEMORY', 'DISK', 'TASKS'].includes(title);

function keysOf({ sort, search, isTyping, showsTasks }: Selection): Line {
  if (isTyping) return { text: `/${search}_   Enter apply   Esc show all` };
  const searchHelp = search === '' ? '/ search' : `/ search: ${search}   Esc show all`;
  return {
    text: `q quit   s sort: ${sort}   t ${showsTasks ? 'services' : 'tasks'}   ${searchHelp}`,
    colour: 'dim',
  };
}
