// The start order web → migrate → db, in which `migrate` has finished and does not run again.

import { describe, expect, test } from '@jest/globals';
import type { Task } from '../../../../domain/model/objects.ts';
import { forever } from '../orchestration/planners/world.ts';
import { service, Shop } from './world.ts';

const after = (name: string, more: object = {}) => ({
  Labels: { 'natswarm.start-after': name, ...more },
});
const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
const job = (name: string, dependency: string) =>
  service(
    name,
    'job:1',
    {},
    { Mode, UpdateConfig: undefined, RollbackConfig: undefined, ...after(dependency) },
  );
const db = service('db', 'db:1');
const web = (image: string) => service('web', image, {}, after('migrate'));

const isRunning = ({ status }: Task): boolean => status.state === 'running';
const tasksOf = (shop: Shop, name: string): readonly Task[] =>
  shop.world.tasks(shop.service(name)?.id ?? '');

/** `db` takes 20 s to become healthy, and `web:1` cannot start without it. */
function deployed(between: readonly object[]): Shop {
  const shop = new Shop();
  const { fate } = shop.world;
  shop.world.startMs = ({ serviceName }) => (serviceName === 'shop_db' ? 20_000 : 0);
  shop.world.fate = (task) => {
    if (task.spec.ContainerSpec.Image !== 'web:1') return fate(task);
    return isRunning(task) || tasksOf(shop, 'db').some(isRunning) ? forever : { fails: 'starting' };
  };
  expect(shop.deploy([db, ...between, web('web:1')]).outcome).toBe('succeeded');
  return shop;
}

describe.each([
  ['a job', [job('migrate', 'db')]],
  ['two jobs', [job('migrate', 'seed'), job('seed', 'db')]],
  [
    'a service that exits when it is done',
    [service('migrate', 'job:1', {}, after('db', { 'natswarm.restart': 'unless-done' }))],
  ],
])('a rollback keeps the order through %s', (_, between) => {
  test.each([
    ['recreates db', [service('web', 'web:2')]],
    ['recreates both', [service('other', 'other:1')]],
    ['restarts db', [service('db', 'db:2'), ...between, web('web:2')]],
  ])('if it %s', (_name, bad) => {
    const shop = deployed(between);
    shop.deploy(bad, { prune: true });
    const failures: string[] = [];
    shop.world.onReport = ({ serviceName }, state) => {
      if (state === 'failed') failures.push(serviceName);
    };
    shop.world.onApplied = () => shop.world.changeLeader();
    expect([shop.rollBack().outcome, failures]).toEqual(['succeeded', []]);
    expect(shop.running()).toEqual(['db:1', 'web:1']);
  });
});

describe('web does not wait for a db that is down', () => {
  const migrate = job('migrate', 'db');
  function stopDb(shop: Shop): void {
    shop.world.startMs = ({ serviceName }) => (serviceName === 'shop_db' ? Infinity : 0);
    for (const task of tasksOf(shop, 'db').filter(isRunning)) shop.world.report(task, 'failed');
  }

  test('in a rollback that leaves db as it is', () => {
    const shop = deployed([migrate]);
    for (const image of ['web:2', 'web:3']) shop.deploy([db, migrate, web(image)]);
    stopDb(shop);
    shop.rollBack();
    expect(shop.running()).toEqual(['web:2']);
  });

  test('in a restart after the rollback of both', () => {
    const shop = deployed([migrate]);
    for (const n of [2, 3]) shop.deploy([service('db', `db:${n}`), migrate, web(`web:${n}`)]);
    shop.rollBack();
    stopDb(shop);
    shop.world.report(tasksOf(shop, 'web').find(isRunning) as Task, 'failed');
    shop.step(10_000);
    expect(shop.running()).toEqual(['web:2']);
  });
});
