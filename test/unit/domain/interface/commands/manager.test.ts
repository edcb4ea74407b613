import { expect, test } from '@jest/globals';
import { newestLevel } from '../../../../../domain/store/format/levels.ts';
import { fault, faultOf } from '../../spec/helpers.ts';
import { nodeDraft, World } from './helpers.ts';

const place = { addr: 'a:1', bus: 'a:2', route: 'a:3', reachability: 'reachable' } as const;
const spec = { Labels: {}, Role: 'manager', Availability: 'active' } as const;
const world = (): World =>
  new World(
    { op: 'put', kind: 'node', object: nodeDraft('m', { spec, role: 'manager', manager: place }) },
    { op: 'put', kind: 'node', object: nodeDraft('n', { spec, role: 'manager' }) },
  );

test('a start of a manager is noted, with what people must know of it until the next', () => {
  const w = world();
  const told = { nodeId: 'm', number: 3, id: 'ff' };
  w.run('manager.started', { ...told, notice: 'why' });
  expect(w.store.node('m')?.manager).toEqual({
    ...place,
    start: { number: 3, id: 'ff' },
    notice: 'why',
  });
  const version = w.store.node('m')?.meta.version;
  w.run('manager.started', { ...told, notice: 'why' });
  expect(w.store.node('m')?.meta.version).toBe(version);
  w.run('manager.started', { ...told, number: 4 });
  expect(w.store.node('m')?.manager).toEqual({ ...place, start: { number: 4, id: 'ff' } });
});

test.each<[object, string]>([
  [{ nodeId: 'x' }, 'NotFound: node x not found'],
  [{ nodeId: 'n' }, fault('FailedPrecondition', 'address')],
  [{ number: 0 }, fault('InvalidArgument', 'manager.started', '"number"')],
  [{ number: '3' }, fault('InvalidArgument', 'manager.started', '"number"')],
  [{ id: 'x y' }, fault('InvalidArgument', 'manager.started', '"number"')],
])('%j is refused', (fields, text) => {
  const body = { nodeId: 'm', number: 1, id: 'ff', ...fields };
  expect(faultOf(() => world().run('manager.started', body))).toEqual(text);
});

const told = { nodeId: 'm', addr: 'a:1', bus: 'a:2', route: 'a:3' };

test('a manager tells which feature level it can; the same again is no news', () => {
  const w = world();
  w.run('manager.enroll', { ...told, featureLevel: newestLevel });
  expect(w.store.node('m')?.manager).toEqual({ ...place, featureLevel: newestLevel });
  const version = w.store.node('m')?.meta.version;
  w.run('manager.enroll', { ...told, featureLevel: newestLevel });
  expect(w.store.node('m')?.meta.version).toBe(version);
});

test('a manager below the level of the cluster is not let in', () => {
  const w = world();
  expect(
    faultOf(() => w.run('manager.enroll', { ...told, featureLevel: newestLevel - 1 })),
  ).toEqual(fault('FailedPrecondition', `level ${newestLevel}`, `level ${newestLevel - 1}`));
  expect(faultOf(() => w.run('manager.enroll', { ...told, featureLevel: 'x' }))).toEqual(
    fault('InvalidArgument', 'manager.enroll', '"featureLevel"'),
  );
});
