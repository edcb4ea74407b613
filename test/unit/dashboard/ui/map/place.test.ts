import { expect, test } from '@jest/globals';
import { cellState } from '../../../../../dashboard/model/protocol.ts';
import { cellAt, layoutOf } from '../../../../../dashboard/ui/map/layout.ts';
import { versionWords } from '../../../../../dashboard/model/words.ts';
import { placeAt, step, describePlace } from '../../../../../dashboard/ui/map/place.ts';
import { reservedOf, rowsOf } from '../../../../../dashboard/ui/map/rows.ts';
import { fromWhole } from '../../../../../dashboard/model/state.ts';
import { large, medium, small } from '../../../../support/page/scenes.ts';
import { anySwarm, type Draft, noon, wholeOf } from '../../../../support/page/swarm.ts';

const size = { width: 880, height: 700 };

test.each([
  ['small', small()],
  ['medium', medium()],
  ['large', large()],
  ['two lines a row', anySwarm(12, 2000)],
] as readonly (readonly [string, Draft])[])(
  '%s: each cell is found where it is drawn',
  (_, swarm) => {
    const rows = rowsOf(fromWhole(wholeOf(swarm)), 'node');
    const layout = layoutOf(rows.rows, 'node', size);
    rows.rows.forEach((row, i) => {
      const at = layout.rows[i];
      if (!at) throw new Error('no place');
      for (const cell of row.cells.keys()) {
        const { x, y, width, height } = cellAt(at, cell);
        expect(placeAt(layout, rows, x + width / 2, y + height / 2)).toEqual({ row: i, cell });
      }
      expect(placeAt(layout, rows, at.x + 1, at.y + at.height / 2)?.row).toBe(i);
    });
    expect(placeAt(layout, rows, -5, -5)).toBeUndefined();
  },
);

test('up and down go from node to node, left and right from task to task', () => {
  const rows = rowsOf(fromWhole(wholeOf(small())), 'node');
  const first = step('ArrowDown', undefined, rows);
  expect(first).toEqual({ row: 0, cell: -1 });
  expect(step('ArrowRight', first, rows)).toEqual({ row: 0, cell: 0 });
  expect(step('ArrowLeft', first, rows)).toEqual({ row: 0, cell: -1 });
  expect(step('ArrowDown', { row: 2, cell: 1 }, rows)).toEqual({ row: 2, cell: -1 });
  expect(step('End', first, rows)).toEqual({ row: 2, cell: -1 });
  expect(step('x', first, rows)).toBeUndefined();
});

test('one line says what a place is', () => {
  const state = fromWhole(wholeOf(medium()));
  const rows = rowsOf(state, 'node');
  expect(describePlace(state, rows, { row: 16, cell: -1 }, noon)).toEqual({
    name: 'node-17',
    words: 'down, 12 tasks',
  });
  const failed = rows.rows.findIndex(({ cells }) =>
    cells.some((cell) => state.cells.state[cell] === 5),
  );
  const cell = rows.rows[failed]?.cells.findIndex((each) => state.cells.state[each] === 5) ?? -1;
  expect(describePlace(state, rows, { row: failed, cell }, noon)).toEqual({
    sign: 'failed',
    name: 'api.6',
    words: `failed on ${rows.rows[failed]?.label}, tag 2.4.1, 12 s`,
  });
});

test('nodes are in the order of their names, by zone; what is pending is apart', () => {
  const swarm = anySwarm(12, 50);
  swarm.nodes = swarm.nodes.toReversed().map((node, i) => ({ ...node, name: `node-${i + 1}` }));
  const rows = rowsOf(fromWhole(wholeOf(swarm)), 'node');
  expect(rows.rows.map(({ label }) => label).slice(8)).toEqual([
    'node-9',
    'node-10',
    'node-11',
    'node-12',
  ]);
  expect(rowsOf(fromWhole(wholeOf(medium())), 'node').pending).toHaveLength(3);
});

test('what services have reserved is a share of the node', () => {
  const shares = reservedOf(fromWhole(wholeOf(medium())));
  expect(shares).toHaveLength(30);
  expect(shares[16]).toBe(0);
  expect(Math.max(...shares)).toBeLessThan(1);
  expect(Math.min(...shares.filter((share) => share > 0))).toBeGreaterThan(0.1);
});

test('a failed task shows no tag, which would look like an exit code', () => {
  expect(versionWords(cellState.failed, '1', undefined)).toBe('failed');
});
