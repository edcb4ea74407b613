import { expect, test } from '@jest/globals';
import { lastFailed, slotRows } from '../../../../dashboard/ui/slots.ts';
import { fromWhole, numberOf } from '../../../../dashboard/model/state.ts';
import { serviceDetails } from '../../../support/page/details.ts';
import { medium } from '../../../support/page/scenes.ts';
import { noon, wholeOf } from '../../../support/page/swarm.ts';

const swarm = medium();
const state = fromWhole(wholeOf(swarm));
const rowsOf = (name: string) => {
  const number = numberOf(state.services, name);
  return slotRows(state, number, serviceDetails(swarm, state.services[number]?.id ?? ''));
};

test('what failed comes first, with what was in its slot before', () => {
  const rows = rowsOf('shop_api');
  expect(rows).toHaveLength(12);
  expect(rows[0]).toMatchObject({ name: 'api.6', sign: 'failed', words: 'failed', tag: '2.4.1' });
  expect(rows[0]?.before.map(({ sign }) => sign)).toEqual(['failed', 'failed', 'failed', 'runs']);
  expect(rows[0]?.before[0]?.words).toBe('failed with exit code 1');
  expect(rows.slice(1, 3).map(({ name }) => name)).toEqual(['api.1', 'api.2']);
});

test('a task on the old version says so', () => {
  expect(rowsOf('shop_api').find(({ name }) => name === 'api.7')).toMatchObject({
    sign: 'last',
    tag: '2.4.0',
  });
});

test('a pending task has no node, and can be asked about', () => {
  const [first] = rowsOf('shop_search');
  expect(first).toMatchObject({
    name: 'search.10',
    words: 'pending',
    node: -1,
    since: noon - 26 * 60_000,
  });
  expect(first?.task).toBeDefined();
});

test('tasks of a global service have the names of their nodes', () => {
  const rows = rowsOf('ops_proxy');
  expect(rows).toHaveLength(30);
  expect(rows.find(({ name }) => name === 'node-17')).toMatchObject({
    sign: 'lost',
    words: 'node is down',
  });
  expect(new Set(rows.map(({ key }) => key)).size).toBe(30);
});

test('before the details are there, the rows are the same', () => {
  const number = numberOf(state.services, 'shop_api');
  const names = (of: readonly { readonly name: string }[]) => of.map(({ name }) => name);
  expect(names(slotRows(state, number, undefined))).toEqual(names(rowsOf('shop_api')));
});

test('the newest failure is the one whose log is shown', () => {
  const { tasks = [] } =
    serviceDetails(swarm, state.services[numberOf(state.services, 'shop_api')]?.id ?? '') ?? {};
  expect(lastFailed(tasks)).toMatchObject({ name: 'shop_api.6', desired: 'running' });
  expect(lastFailed([])).toBeUndefined();
});
