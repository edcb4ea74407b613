/**
 * Draws the beginning of rows: names, load, and why a node refuses a task.
 * In a text's style, `ink` is the colour. `row.key` is the node's index in the state's arrays.
 */

import type { PageNode } from '../../model/protocol.ts';
import { bytes, duration, many, percent } from '../../model/words.ts';
import type { Layout, PlacedRow } from './layout.ts';
import type { Ink, Pen } from './pen.ts';
import type { MapRow } from './rows.ts';
import { availabilityOf, isDown, roleOf, type Scene } from './scene.ts';

/** Draws a row's name and, if the layout has space for it, the node's role. A down node is highlighted unless the user has muted it. */
export function paintName(
  pen: Pen,
  layout: Layout,
  row: MapRow,
  at: PlacedRow,
  node: PageNode | null | undefined,
  { state, muted }: Scene,
): void {
  // If the row wraps over several lines, the name is beside the first one.
  const isTall = at.perLine < row.count && layout.level !== 'lines';
  const mid = at.y + (isTall ? Math.max(15, at.stepY + 2) : at.height) / 2 + 0.5;
  const size = at.height >= 15 ? 12 : 10;
  const isBad = isDown(node) && !muted.has(row.key);
  const downInk: Ink = isBad ? 'bad' : 'quiet';
  const ink = isDown(node) ? downInk : 'ink';
  const weight = isBad ? 600 : 400;
  const maxWidth = layout.names - 8;
  const nameWidth = Math.min(maxWidth, pen.widthOf(row.label, size, weight));
  pen.text(row.label, at.x, mid, { ink, size, weight, maxWidth });
  const role = node && roleOf(state, row.key, node);
  if (role && layout.bars > 0)
    pen.text(role, at.x + nameWidth + 6, mid, {
      ink: 'quiet',
      size,
      maxWidth: maxWidth - nameWidth - 6,
    });
}

/**
 * Draws what follows a node's name. The first of these that exists is drawn:
 * - why the node refuses the selected pending task (`notes`);
 * - the node's state, if it is not ready;
 * - its availability, if it is not active;
 * - bars for its CPU and memory load.
 */
export function paintNodeStatus(
  pen: Pen,
  scene: Scene,
  row: MapRow,
  at: PlacedRow,
  node: PageNode,
): void {
  const { layout, notes, state, reserved, muted, now } = scene;
  const x = layout.names;
  const mid = at.y + at.height / 2 + 0.5;
  const maxWidth = layout.bars - 10;
  const note = notes?.get(row.key);
  if (note) {
    const ink = note.isNearest ? 'ink' : 'quiet';
    pen.text(note.text, x, mid, { ink, weight: note.isNearest ? 600 : 400, maxWidth });
  } else if (node.state !== 'ready') {
    const age = node.since === undefined ? '' : ` ${duration(now - node.since)}`;
    const isMuted = muted.has(row.key);
    const ink = isMuted ? 'quiet' : 'bad';
    pen.text(`${node.state}${age}`, x, mid, { ink, weight: isMuted ? 400 : 600, maxWidth });
  } else if (node.availability !== undefined) {
    pen.text(availabilityOf(node), x, mid, { ink: 'quiet', maxWidth });
  } else {
    const load = state.load.get(row.key);
    if (!load) return;
    paintBar(pen, x, mid, load.cpu);
    paintBar(pen, x + 95, mid, load.memory, reserved[row.key]);
  }
}

/** Draws a bar for the used share, with a tick at the share that services have reserved. */
function paintBar(pen: Pen, x: number, mid: number, share: number, reserved = 0): void {
  const width = 44;
  const isHigh = share >= 0.9;
  pen.fill('faint', x, mid - 3, width, 6);
  pen.fill(isHigh ? 'wait' : 'runs', x, mid - 3, width * Math.min(1, share), 6);
  if (reserved > 0) pen.fill('quiet', x + width * Math.min(1, reserved), mid - 5, 1, 10);
  const style = { align: 'right', size: 11, weight: isHigh ? 600 : 400 } as const;
  pen.text(percent(share), x + width + 34, mid, { ...style, ink: isHigh ? 'ink' : 'quiet' });
}

/** Draws the heading above a node's task boxes: its name, state and resources and, on a wide map, its load charts. */
export function paintBoxHead(
  pen: Pen,
  scene: Scene,
  row: MapRow,
  at: PlacedRow,
  node: PageNode | null | undefined,
): void {
  if (!node) return;
  const { state, width, history, now } = scene;
  const mid = at.y + 16;
  const ink = isDown(node) ? 'bad' : 'ink';
  const load = state.load.get(row.key);
  const showsCharts = width >= 560 && load !== undefined && !isDown(node);
  const textWidth = width - (showsCharts ? 350 : 0);
  const style = { size: 14, weight: 600, ink } as const;
  const nameWidth = Math.min(pen.widthOf(row.label, 14, 600), textWidth);
  pen.text(row.label, 0, mid, { ...style, maxWidth: textWidth });
  const detailsX = nameWidth + 10;
  const words = [
    isDown(node) && `${node.state}${node.since ? ` ${duration(now - node.since)}` : ''}`,
    availabilityOf(node),
    roleOf(state, row.key, node),
    node.cpus > 0 && many(node.cpus, 'CPU'),
    node.memory > 0 && bytes(node.memory),
  ].filter(Boolean);
  const maxWidth = textWidth - detailsX;
  if (maxWidth > 30) pen.text(words.join(', '), detailsX, mid, { ink: 'quiet', maxWidth });
  if (!showsCharts) return;
  const samples = history.get(row.key) ?? [load];
  const sharesOf = (metric: 'cpu' | 'memory'): readonly number[] =>
    samples.map((sample) => sample[metric]);
  paintLoadChart(pen, width - 336, at.y + 4, sharesOf('cpu'), 'CPU');
  paintLoadChart(pen, width - 164, at.y + 4, sharesOf('memory'), 'Memory');
}

const SAMPLES_MIN = 6;

/** Draws a chart of a machine's load over the last hour, or since the page was opened. */
function paintLoadChart(
  pen: Pen,
  x: number,
  y: number,
  shares: readonly number[],
  name: string,
): void {
  const [left, width, height] = [x + 50, 74, 24];
  pen.text(name, x + 42, y + 13, { ink: 'quiet', align: 'right' });
  if (shares.length < SAMPLES_MIN) {
    // not enough samples for a line yet
    pen.fill('faint', left, y + 10, width, 6);
    pen.fill('runs', left, y + 10, width * Math.min(1, shares.at(-1) ?? 0), 6);
    pen.text(percent(shares.at(-1) ?? 0), x + 158, y + 13, { align: 'right' });
    return;
  }
  pen.fill('faint', left, y + height - 1, width, 1);
  const step = width / Math.max(40, shares.length - 1);
  const from = left + width - step * (shares.length - 1);
  const points = shares.map((share, i) => [from + i * step, y + height - share * height] as const);
  const { context, inks } = pen;
  // The area below the curve is filled first, and the curve is drawn on top of it.
  context.beginPath();
  context.moveTo(from, y + height);
  for (const [px, py] of points) context.lineTo(px, py);
  context.lineTo(left + width, y + height);
  context.fillStyle = inks.faint;
  context.fill();
  context.beginPath();
  points.forEach(([px, py], i) => (i === 0 ? context.moveTo(px, py) : context.lineTo(px, py)));
  context.strokeStyle = inks.quiet;
  context.lineWidth = 1.2;
  context.stroke();
  pen.text(percent(shares.at(-1) ?? 0), x + 158, y + 13, { align: 'right' });
}
