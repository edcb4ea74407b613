import { describe, expect, test } from '@jest/globals';
import {
  type By,
  cellAt,
  type Layout,
  layoutOf,
  type Rect,
  type RowSize,
} from '../../../../../dashboard/ui/map/layout.ts';
import { rowsOf } from '../../../../../dashboard/ui/map/rows.ts';
import { fromWhole } from '../../../../../dashboard/model/state.ts';
import { cellState } from '../../../../../dashboard/model/protocol.ts';
import { anySwarm, paint, wholeOf } from '../../../../support/page/swarm.ts';

const sizes = [
  { width: 880, height: 700 },
  { width: 358, height: 160 },
  { width: 1600, height: 980 },
];

function sizesOf(nodes: number, tasks: number, by: By = 'node'): readonly RowSize[] {
  return rowsOf(fromWhole(wholeOf(anySwarm(nodes, tasks))), by).rows;
}

/** All cells, or the squares that stand for them. */
const cellsOf = (rows: readonly RowSize[], { rows: placed, level }: Layout): readonly Rect[] =>
  placed.flatMap((row, i) =>
    Array.from({ length: level === 'squares' ? 1 : (rows[i]?.count ?? 0) }, (_, cell) =>
      cellAt(row, cell),
    ),
  );

const SLACK = 0.01;
const isInside = (inner: Rect, outer: Rect): boolean =>
  inner.x >= outer.x - SLACK &&
  inner.y >= outer.y - SLACK &&
  inner.x + inner.width <= outer.x + outer.width + SLACK &&
  inner.y + inner.height <= outer.y + outer.height + SLACK;

/** Pairs that overlap, found by sweeping from left to right. */
function overlaps(all: readonly Rect[]): number {
  const sorted = all.toSorted((a, b) => a.x - b.x);
  let count = 0;
  sorted.forEach((a, i) => {
    for (let k = i + 1; k < sorted.length; k += 1) {
      const b = sorted[k];
      if (!b || b.x >= a.x + a.width - SLACK) break;
      if (b.y < a.y + a.height - SLACK && a.y < b.y + b.height - SLACK) count += 1;
    }
  });
  return count;
}

describe.each([
  [1, 5],
  [3, 20],
  [8, 200],
  [9, 90],
  [30, 400],
  [45, 450],
  [46, 2000],
  [250, 2500],
  [1000, 10_000],
  [3000, 9000],
  [10_000, 10_000],
])('%i nodes with %i tasks', (nodes, tasks) => {
  const rows = sizesOf(nodes, tasks);
  test.each(sizes)('in $width × $height: all is inside, nothing overlaps', (size) => {
    const layout = layoutOf(rows, 'node', size);
    expect(layout.rows).toHaveLength(nodes);
    const room = { x: 0, y: 0, ...size };
    expect(layout.rows.filter((row) => !isInside(row, room))).toEqual([]);
    expect(overlaps(layout.rows)).toBe(0);
    const cells = cellsOf(rows, layout);
    expect(cells.filter((cell) => !isInside(cell, room))).toEqual([]);
    expect(overlaps(cells)).toBe(0);
    expect(Math.min(...cells.map(({ width }) => width))).toBeGreaterThan(0.2);
  });
});

test.each(['service', 'network'] as const)('by %s: all is inside, nothing overlaps', (by) => {
  for (const [nodes, tasks] of [
    [3, 20],
    [30, 400],
    [1000, 10_000],
  ] as const)
    for (const size of sizes) {
      const rows = sizesOf(nodes, tasks, by);
      const layout = layoutOf(rows, by, size);
      const cells = cellsOf(rows, layout);
      expect(layout.rows).toHaveLength(rows.length);
      expect(cells.filter((cell) => !isInside(cell, { x: 0, y: 0, ...size }))).toEqual([]);
      expect(overlaps(cells)).toBe(0);
    }
});

test('no node moves when states change, nor when tasks are pending', () => {
  for (const nodes of [3, 30, 1000]) {
    const swarm = anySwarm(nodes, nodes * 10);
    const rowsIn = () => rowsOf(fromWhole(wholeOf(swarm)), 'node').rows;
    const places = () =>
      layoutOf(rowsIn(), 'node', sizes[0] as Rect).rows.map(({ x, y }) => [x, y]);
    const [names, before] = [rowsIn().map(({ label }) => label), places()];
    swarm.nodes = swarm.nodes.map((node, i) => (i % 3 === 0 ? { ...node, state: 'down' } : node));
    paint(
      swarm,
      (_, slot) => slot % 2 === 0,
      () => ({ state: cellState.failed }),
    );
    paint(
      swarm,
      (service, slot) => service === 0 && slot === 1,
      () => ({ state: cellState.waits, node: -1 }),
    );
    expect(rowsIn().map(({ label }) => label)).toEqual(names);
    expect(places()).toEqual(before);
  }
});

test('one node with far more tasks than the others does not make their cells small', () => {
  const rows = Array.from({ length: 1000 }, (_, i) => ({ count: i === 500 ? 300 : 10, group: '' }));
  const even = rows.map((row) => ({ ...row, count: 10 }));
  const [size] = sizes;
  const wide = (of: readonly RowSize[]) =>
    layoutOf(of, 'node', size as Rect).rows[0]?.cellWidth ?? 0;
  expect(wide(rows) / wide(even)).toBeGreaterThan(0.7);
});
