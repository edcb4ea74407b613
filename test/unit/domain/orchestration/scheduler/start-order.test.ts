import { expect, test } from '@jest/globals';
import { checkStartLabel } from '../../../../../domain/spec/labels/read.ts';
import { World } from '../planners/world.ts';

const after = (names: string, more: object = {}) => ({
  Labels: { 'natswarm.start-after': names, ...more },
});
const told = (world: World, id: string): string | undefined => {
  const [task] = world.tasks(id);
  return task?.status.state === 'running' ? 'runs' : task?.status.err;
};

test('a task waits until the services that it names run, and says so', () => {
  const world = new World(1);
  world.create('web', after('cache, db'));
  world.run(100);
  expect(told(world, 'web')).toBe('waiting for service cache, which does not exist');
  world.fate = ({ serviceName }) =>
    serviceName === 'db' ? { fails: 'starting' } : { runsMs: Infinity, ends: 'complete' };
  world.create('cache');
  world.create('db');
  world.run(100);
  expect(told(world, 'web')).toBe('waiting for service db to run');
  world.fate = () => ({ runsMs: Infinity, ends: 'complete' });
  world.run(10_000);
  expect(told(world, 'web')).toBe('runs');
});

test('a task stops waiting for a service that the label no longer names', () => {
  const world = new World(1);
  world.create('web', after('cache, db'));
  world.run(100);
  world.update('web', after('db'));
  world.run(100);
  expect(told(world, 'web')).toBe('waiting for service db, which does not exist');
  world.update('web', { Labels: {} });
  world.run(100);
  expect([world.tasks('web').length, told(world, 'web')]).toEqual([1, 'runs']);
});

test('within a stack the names are those of its file', () => {
  const world = new World(1);
  const stack = { 'com.docker.stack.namespace': 'shop' };
  world.create('shop_web', after('db', stack));
  world.create('db');
  world.create('shop_db', { ...after('other'), task: {} });
  world.run(100);
  expect(told(world, 'shop_web')).toBe('waiting for service shop_db to run');
  world.create('other');
  world.run(1_000);
  expect(told(world, 'shop_web')).toBe('runs');
});

test('what cannot be is refused', () => {
  const spec = { Name: 'shop_web', TaskTemplate: {}, Mode: {} } as Parameters<
    typeof checkStartLabel
  >[0];
  const stack = { 'com.docker.stack.namespace': 'shop' };
  expect(() => checkStartLabel({ ...spec, ...after('web', stack) })).toThrow(
    'cannot wait for itself',
  );
  expect(() => checkStartLabel({ ...spec, ...after('shop_web') })).toThrow(
    'cannot wait for itself',
  );
  expect(() => checkStartLabel({ ...spec, ...after('web') })).not.toThrow();
  const many = Array.from({ length: 65 }, (_, i) => `s${i}`).join();
  expect(() => checkStartLabel({ ...spec, ...after(many) })).toThrow('more than 64 services');
  expect(() => checkStartLabel({ ...spec, ...after('db') })).not.toThrow();
});

test('a job is waited for until it has completed once', () => {
  const world = new World(1);
  world.fate = ({ serviceName }) => ({
    runsMs: serviceName === 'web' ? Infinity : 5_000,
    ends: 'complete',
  });
  const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } };
  world.create('web', after('migrate'));
  world.create('migrate', { Mode });
  world.run(9_000);
  expect(told(world, 'web')).toBe('waiting for job migrate to complete');
  world.run(2_000);
  expect(told(world, 'web')).toBe('runs');
  world.update('migrate', { image: 'app:2' });
  world.update('web', { image: 'app:2' });
  world.run(2_000);
  expect(world.tasks('web').at(-1)?.status.state).toBe('running');
});
