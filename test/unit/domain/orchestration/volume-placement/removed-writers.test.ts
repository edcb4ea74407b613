// A stack is removed and deployed under another name at once, while its container takes long to stop.

import { expect, test } from '@jest/globals';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { create, mounting, on, volume, world } from './unlabelled-db.ts';

const readOnly = { ...volume, ReadOnly: true };
const other = { ...volume, Source: 'other' };
const running = (id: string): string[] =>
  world.tasks(id).flatMap(({ status, nodeId }) => (status.state === 'running' ? nodeId : []));

function replace(before: Mount, after: Mount, prepare?: () => void): void {
  create([before]);
  prepare?.();
  world.stopMs = () => 600_000;
  world.send('service.remove', { id: 'db' });
  world.create('new', mounting(after));
  world.run(30_000);
}

test('a writer waits until the task of a removed service has stopped writing to the volume', () => {
  replace(volume, volume);
  expect([running('db'), running('new')]).toEqual([['n1'], []]);
  world.run(600_000);
  expect([running('db'), running('new')]).toEqual([[], ['n1']]);
});

test.each<[string, Mount, Mount]>([
  ['the removed service only reads', readOnly, volume],
  ['the new service only reads', volume, readOnly],
])('nothing waits if %s', (_, before, after) => {
  replace(before, after);
  expect([running('db').length, running('new').length]).toEqual([1, 1]);
});

test('a removed service with another volume does not delay a writer on its node', () => {
  replace(volume, other, () => {
    world.create('first', { task: { ...mounting(other).task, ...on('n1').task } });
    world.run(30_000);
  });
  expect([running('db'), running('new')]).toEqual([['n1'], ['n1']]);
});

test('the wait ends when the node goes down', () => {
  replace(volume, volume);
  world.lose('n1');
  world.run(300_000);
  expect(running('new')).toEqual([expect.stringMatching(/^n[23]$/)]);
});
