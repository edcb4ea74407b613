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
  const { state } = snapshot;
  const keys = selection === undefined ? [] : [keysOf(selection)];
  const maxLines = Math.max(0, size.rows - keys.length);
  const top = [
    verdictLine(snapshot),
    ...problemLines(state, Math.floor(maxLines / 3)),
    ...usageNote(snapshot),
  ];
  const nodes = filterAndSort(nodeRows(state), selection);
  // the usage of a lost connection is outdated
  const usage = snapshot.connection.kind === 'live' ? snapshot.usage?.overview : undefined;
  const [titles, rows] = selection?.showsTasks
    ? [taskTitles, filterAndSort(taskRows(usage), selection)]
    : [serviceTitles, filterAndSort(serviceRows(state, usage), selection)];
  const tasks = selection === undefined ? taskRows(usage) : [];
  // two empty lines and two lines of titles
  const tableLines = Math.max(0, maxLines - top.length - 4);
  // The node table gets up to half of the lines, plus the lines that the table of services or tasks does not need.
  const nodeLines = Math.min(
    nodes.length,
    Math.max(Math.ceil(tableLines / 2), tableLines - rows.length),
  );
  const lines = [
    ...top,
    empty,
    ...table(nodeTitles, nodes, nodeLines, size.columns),
    empty,
    ...table(titles, rows, tableLines - nodeLines, size.columns),
    ...(tasks.length === 0 ? [] : [empty, ...table(taskTitles, tasks, tableLines, size.columns)]),
  ].slice(0, maxLines);
  // the keys stay at the bottom
  if (keys.length > 0) while (lines.length < maxLines) lines.push(empty);
  return [...lines, ...keys].slice(0, size.rows).map(({ text, colour }) => {
    const clipped = clip(text.trimEnd(), size.columns);
    return hasColours && colour ? `\x1b[${codes[colour]}m${clipped}\x1b[0m` : clipped;
  });
}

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
  const cells = [titles, ...shown.map((row) => row.cells)];
  const widths = titles.map((_, i) =>
    cells.reduce((most, row) => Math.max(most, widthOf(row[i] ?? '')), 0),
  );
  // Only the first column, the names, shrinks to fit the terminal.
  const [first = 0, ...others] = widths;
  const excess = Math.max(0, (others.at(-1) ?? 0) - lastWidthMax);
  const needed = others.reduce((sum, width) => sum + gap.length + width, 0) - excess;
  widths[0] = Math.min(first, Math.max(nameWidthMin, columns - needed));
  const line = (row: readonly string[]): string =>
    row.map((cell, i) => inColumn(cell, widths[i] ?? 0, isNumber(titles[i]))).join(gap);
  const omittedCount = rows.length - shown.length;
  return [
    { text: line(titles), colour: 'bold' },
    ...shown.map((row): Line => ({ text: line(row.cells), ...(row.isWrong && { colour: 'red' }) })),
    ...(omittedCount === 0 || maxLines < 1
      ? []
      : [{ text: `… ${omittedCount} more`, colour: 'dim' } as const]),
  ];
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
