import { expect, test } from '@jest/globals';
import { isKnownAbsent } from '../../../../../domain/volumes/discovery/absence.ts';
import { newCopy, putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { directoryName } from '../../../../../domain/orchestration/volume-placement/directories.ts';
import { clusterOf } from '../planners/world.ts';

const none = new Map<string, boolean>();

test.each([
  ['no node has it', 'data', none, true],
  ['a node has it', 'data', new Map([['data', false]]), false],
  ['a node has it on shared storage', 'data', new Map([['data', true]]), false],
  ['a node has not responded', 'data', undefined, false],
  ['its name is a template', 'data-{{.Task.Slot}}', none, false],
  ['inventories omit its name', 'a'.repeat(64), none, false],
])('whether a volume is known to be absent if %s', (_, name, second, isAbsent) => {
  const inventories = new Map([
    ['n1', none],
    ['n2', second],
  ]);
  expect(isKnownAbsent(clusterOf(2).store, name, inventories, [])).toBe(isAbsent);
});

test.each([
  [{ isAbsent: true }, true],
  [{ isEmpty: true }, true],
  [{}, false],
  [undefined, false],
] as const)('whether a directory is known to be absent after the report %j', (facts, isAbsent) => {
  const world = clusterOf(2);
  const [path, id] = ['/srv/data', directoryName('/srv/data')];
  world.apply([putHome({ id, copies: [newCopy(world.store, 'n1', 'live')] })]);
  const reports = facts ? [{ nodeId: 'n1', path, ...facts }] : [];
  expect(isKnownAbsent(world.store, id, new Map(), reports)).toBe(isAbsent);
});
