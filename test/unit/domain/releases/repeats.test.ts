import { beforeEach, expect, test } from '@jest/globals';
import { planStack } from '../../../../domain/interface/commands/releases/plan-stack.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { unfinishedOf } from '../../../../domain/releases/history.ts';
import { stabilityText } from '../../../../domain/releases/plan-release.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { range } from '../../../support/tier.ts';
import { replicas } from '../orchestration/planners/world.ts';
import { service, Shop } from './world.ts';

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
});

const web = (spec: object = {}, image = 'web:1') => service('web', image, {}, spec);
const task = (): Task => shop.world.tasks(shop.service('web').id).at(-1) as Task;

/** Returns how long a deploy takes if the leader plans the release before its services, ms. */
function deployMs(...services: readonly object[]): number {
  const start = shop.world.now;
  const id = shop.submit(services);
  shop.world.apply(planStack(shop.store, 'shop', shop.world.ctx()).changes);
  shop.step(0);
  shop.finish(id);
  return shop.world.now - start;
}

test.each([replicas(2), { Mode: { Global: {} } }])(
  'unchanged deploys of a service with %j succeed at once',
  (mode) => {
    expect(deployMs(web(mode))).toBe(5_000);
    shop.deploy([web(mode, 'web:2')]);
    for (const _ of range(0, 5)) expect(deployMs(web(mode, 'web:2'))).toBe(0);
    expect(shop.history()).toEqual(['1 succeeded', '2 succeeded']);
  },
);

test.each([
  ['a task has restarted', () => shop.world.report(task(), 'failed')],
  ['a task has moved', () => shop.world.lose(task().nodeId)],
  ['the service was stopped', () => shop.world.request(task().serviceId, replicas(0))],
])('after %s, an unchanged deploy watches the stack once more', (_, disturb) => {
  shop.deploy([web()]);
  disturb();
  shop.step(120_000);
  shop.world.back('n1', 'n2');
  expect([deployMs(web()), deployMs(web())]).toEqual([5_000, 0]);
});

test('a deploy that only adds replicas watches them', () => {
  shop.deploy([web()]);
  expect(deployMs(web(replicas(2)))).toBe(5_000);
});

test.each([{ ReplicatedJob: {} }, { GlobalJob: {} }])('a %j that runs again is watched', (Mode) => {
  const job = service('job', 'job:1', {}, { Mode, UpdateConfig: null, RollbackConfig: null });
  shop.deploy([web(), job]);
  expect(deployMs(web(), job)).toBe(6_000);
});

test('a stack that was only recorded is watched', () => {
  shop.world.send('service.create', web({ Labels: { 'com.docker.stack.namespace': 'shop' } }));
  shop.world.run(60_000);
  expect(deployMs(web())).toBe(5_000);
  expect(shop.history()).toEqual(['1 recorded']);
});

test('an unchanged deploy of a broken stack fails', () => {
  shop.deploy([web()]);
  shop.world.fate = () => ({ fails: 'starting' });
  shop.world.report(task(), 'failed');
  expect(shop.deploy([web()]).outcome).toBe('failed');
});

test('a release says what it waits for during the ten seconds in which it watches new tasks', () => {
  shop.deploy([web()]);
  shop.submit([web({ UpdateConfig: {} }, 'web:2')]);
  shop.step(0);
  const texts = range(0, 12).flatMap(() => {
    const { store, now } = shop.world;
    const release = unfinishedOf(store, 'shop');
    if (release === undefined) return [];
    const text = stabilityText(release, now) ?? serviceStandings(store, release, now)[0]?.text;
    shop.step();
    return text;
  });
  expect(texts).toEqual([
    ...Array(5).fill('1/1 running, updating (monitoring the updated tasks for 5 s)'),
    ...Array(5).fill('verifying that the services stay up for 5 s'),
  ]);
});

test('a deploy of only another count leaves a paused update paused, and an unchanged deploy resumes it', () => {
  const UpdateConfig = { Parallelism: 1 };
  const broken = (count: number) => web({ ...replicas(count), UpdateConfig }, 'broken:2');
  shop.deploy([web(replicas(3))]);
  shop.deploy([broken(3)]);
  const { updateStatus } = shop.service('web');
  expect(shop.deploy([broken(4)]).outcome).toBe('failed');
  expect(shop.service('web')).toMatchObject({
    spec: replicas(4),
    updateStatus: { ...updateStatus, state: 'paused' },
  });
  expect(shop.running()).toEqual(['web:1', 'web:1']);
  shop.submit([broken(4)]);
  expect(shop.service('web').updateStatus).toBeUndefined();
});

test('a deploy of only another count does not succeed through the rollback of a running update', () => {
  const UpdateConfig = { Parallelism: 1, Monitor: 10e9, FailureAction: 'rollback' };
  const crashing = (count: number) => web({ ...replicas(count), UpdateConfig }, 'crashing:2');
  shop.deploy([web(replicas(3))]);
  shop.submit([crashing(3)]);
  shop.step();
  expect(shop.deploy([crashing(4)], { replace: true }).outcome).toBe('failed');
});

test('the automatic rollback of a deploy of only another count leaves a paused update paused too', () => {
  const UpdateConfig = { Parallelism: 1 };
  const broken = (count: number) => web({ ...replicas(count), UpdateConfig }, 'broken:2');
  shop.deploy([web(replicas(3))]);
  shop.deploy([broken(3)]);
  const { updateStatus, previousSpec } = shop.service('web');
  expect(shop.deploy([broken(4)], { rollbackOnFailure: true }).outcome).toBe('failed');
  expect(shop.service('web')).toMatchObject({ spec: replicas(3), updateStatus, previousSpec });
  expect(shop.running()).toEqual(['web:1', 'web:1']);
});
