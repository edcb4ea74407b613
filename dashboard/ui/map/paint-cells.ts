/** Draws cells. States differ by their signs, not only by colour. */

import { cellState } from '../../model/protocol.ts';
import type { State } from '../../model/state.ts';
import { distinctName } from '../../model/tally.ts';
import { duration, tagOf, versionWords } from '../../model/words.ts';
import type { Rect } from './layout.ts';
import type { Ink, Pen } from './pen.ts';

/** Draws a task in any size from one pixel. During an update, the state `next` runs the new version and `last` the old one. */
export function paintCell(pen: Pen, at: Rect, state: number, isFocused: boolean): void {
  const { x, y, width, height } = at;
  const isLarge = Math.min(width, height) >= 6;
  const line = isLarge ? 1.5 : 1;
  switch (state) {
    case cellState.next:
      return pen.fill('change', x, y, width, height);
    case cellState.last:
      pen.fill('change-soft', x, y, width, height);
      if (isLarge) pen.edge('change', line, x, y, width, height);
      return;
    case cellState.starts:
      if (width > 3) pen.edge('change', line, x, y, width, height);
      return pen.fill('change', x, y + height / 2, width, height / 2);
    case cellState.waits:
      pen.context.setLineDash(isLarge ? [3, 2] : []);
      pen.edge('wait', isLarge ? 2 : 1, x, y, width, height);
      return pen.context.setLineDash([]);
    case cellState.lost:
      if (!isLarge) return pen.fill('bad', x, y + height / 2 - 0.5, width, 1);
      pen.edge('bad', 1, x, y, width, height);
      return pen.strokes('bad', 1, [x, y + height, x + width, y]);
    case cellState.failed:
      return paintFailed(pen, at);
    default:
      return pen.fill(isFocused ? 'ink' : 'runs', x, y, width, height);
  }
}

/** Draws a failed task at least `minSize` pixels wide and high, so that one failure among ten thousand tasks is visible. */
export function paintFailed(pen: Pen, { x, y, width, height }: Rect, minSize = 8): void {
  const wide = Math.max(width, minSize);
  const high = Math.max(height, minSize);
  const left = x - (wide - width) / 2;
  const top = y - (high - height) / 2;
  if (wide > width || high > height) pen.fill('page', left - 1, top - 1, wide + 2, high + 2);
  pen.fill('bad', left, top, wide, high);
  if (Math.min(wide, high) < 6) return;
  const half = Math.min(wide, high) * 0.27;
  const [midX, midY] = [left + wide / 2, top + high / 2];
  pen.strokes(
    'on-bad',
    high >= 10 ? 2 : 1.2,
    [midX - half, midY - half, midX + half, midY + half],
    [midX + half, midY - half, midX - half, midY + half],
  );
}

// The colours of a task's box by its state: the background, the border, and the text on a dark background.
const backgrounds: Readonly<Record<number, Ink>> = {
  [cellState.next]: 'change',
  [cellState.last]: 'change-soft',
  [cellState.starts]: 'page',
  [cellState.waits]: 'page',
  [cellState.failed]: 'bad',
  [cellState.lost]: 'page',
};
const edges: Readonly<Record<number, Ink>> = {
  [cellState.last]: 'change',
  [cellState.starts]: 'change',
  [cellState.waits]: 'wait',
  [cellState.lost]: 'bad',
};

const onDark: Readonly<Record<number, Ink>> = {
  [cellState.next]: 'on-change',
  [cellState.failed]: 'on-bad',
};

/** Draws a task with its name, version and age. */
export function paintBox(pen: Pen, at: Rect, swarm: State, cell: number, now: number): void {
  const { x, y, width, height } = at;
  const { cells, services } = swarm;
  const service = services[cells.service[cell] ?? -1];
  if (!service) return;
  const state = cells.state[cell] ?? cellState.runs;
  pen.fill(backgrounds[state] ?? 'box', x, y, width, height);
  const edge = edges[state];
  if (edge) pen.edge(edge, state === cellState.lost ? 1 : 1.5, x, y, width, height);
  if (state === cellState.starts) pen.fill('change', x, y + height - 5, width * 0.55, 5);
  if (state === cellState.lost) pen.strokes('bad', 1, [x, y + height, x + width, y]);

  const ink: Ink = onDark[state] ?? 'ink';
  const detailInk = ink === 'ink' && state !== cellState.last ? 'quiet' : ink;
  const slot = cells.slot[cell] ?? 0;
  const name = distinctName(swarm, service) + (slot > 0 ? `.${slot}` : '');
  const isTall = height > 50;
  const maxWidth = width - 14;
  const nameOffsetY = isTall ? 18 : height / 2 - 7.5;
  pen.text(name, x + 9, y + nameOffsetY, { ink, size: isTall ? 14 : 13, weight: 600, maxWidth });
  const size = isTall ? 13 : 12;
  const age = duration(now - (cells.since[cell] ?? 0) * 1000);
  const words = versionWords(state, tagOf(service.image), service.update?.from);
  pen.text(words, x + 9, y + (isTall ? 39 : height / 2 + 8.5), { ink: detailInk, size, maxWidth });
  if (isTall && state !== cellState.starts)
    pen.text(age, x + 9, y + 59, { ink: detailInk, size, maxWidth });
}
