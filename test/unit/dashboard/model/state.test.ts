import { expect, test } from '@jest/globals';
import { fromWhole, numberOf, withChanges } from '../../../../dashboard/model/state.ts';
import {
  cellName,
  countRunning,
  countStates,
  totalsOf,
} from '../../../../dashboard/model/tally.ts';
import { cellState } from '../../../../dashboard/model/protocol.ts';
import { medium, small } from '../../../support/page/scenes.ts';
import { noon, serviceRow, wholeOf } from '../../../support/page/swarm.ts';

const state = fromWhole(wholeOf(small()));
const line = { kind: 'changes', index: 481_221, at: noon + 250 } as const;

test('a cell that changes leaves the state before it as it was', () => {
  const next = withChanges(state, { ...line, cells: [[0, 0, 1, 2, cellState.failed, 12]] });
  expect([next.cells.state[0], next.cells.node[0], next.cells.since[0]]).toEqual([5, 2, 12]);
  expect(state.cells.state[0]).toBe(cellState.runs);
  expect(next).toMatchObject({ index: 481_221, at: noon + 250 });
  expect(next.services).toBe(state.services);
});

test('cells come and go, and their numbers are used again', () => {
  const count = state.cells.service.length;
  const more = withChanges(state, { ...line, cells: [[count + 2, 4, 9, 0, cellState.runs, 1]] });
  expect(more.cells.service.slice(count)).toEqual([-1, -1, 4]);
  expect(countStates(more.cells)[0]).toBe((countStates(state.cells)[0] ?? 0) + 1);
  const less = withChanges(more, { ...line, cells: [[count + 2]] });
  expect(countStates(less.cells)).toEqual(countStates(state.cells));
});

test('rows of nodes and services come, change and go', () => {
  const added = serviceRow(['shop', 'new', 2, '1'], 9);
  const next = withChanges(state, { ...line, services: [[10, added], [0]] });
  expect(next.services.slice(9)).toEqual([null, added]);
  expect(next.services[0]).toBeNull();
  expect(numberOf(next.services, added.id)).toBe(10);
  expect(numberOf(next.services, 'shop_new')).toBe(10);
  expect(numberOf(next.services, 'shop_api')).toBe(-1);
});

test('load is kept for nodes that a line does not name', () => {
  const next = withChanges(state, { ...line, load: [[1, 0.5, 0.6, 0.7]] });
  expect(next.load.get(1)).toEqual({ cpu: 0.5, memory: 0.6, disk: 0.7 });
  expect(next.load.get(0)).toEqual(state.load.get(0));
});

test('totals count what runs, without jobs and without what was lost', () => {
  const swarm = fromWhole(wholeOf(medium()));
  expect(totalsOf(swarm)).toEqual({
    nodes: 30,
    ready: 29,
    services: 39,
    wanted: 400,
    running: 396,
  });
  expect(countRunning(swarm.cells)[numberOf(swarm.services, 'shop_search')]).toBe(9);
});

test('a task has the name that people know it by', () => {
  const cell = state.cells.service.findIndex(
    (service) => state.services[service]?.name === 'shop_web',
  );
  expect(cellName(state, cell)).toBe('web.1');
  const global = state.cells.slot.indexOf(0);
  expect(cellName(state, global)).toBe('proxy on oslo');
});
