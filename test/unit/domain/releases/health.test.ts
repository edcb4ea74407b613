import { beforeEach, expect, test } from '@jest/globals';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { currentOf } from '../../../../domain/releases/history.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { statusReportOf } from '../../../../domain/releases/status-report.ts';
import { patchOf } from '../../../../domain/store/changes.ts';
import { range } from '../../../support/tier.ts';
import { type Fate, forever } from '../orchestration/planners/world.ts';
import { service, Shop } from './world.ts';

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
});

const crash: Fate = { runsMs: 1_000, ends: 'failed' };
const web = (image: string, spec: object = {}) => service('web', image, {}, spec);
const withTask = (Mode: object, task: object) => ({
  spec: { Name: 'shop_web', Mode, TaskTemplate: { ContainerSpec: { Image: 'web:1' }, ...task } },
});
const status = (name = 'web') => statusReportOf(shop.store, shop.service(name), shop.world.now);
const found = () => problems({ view: shop.store }, shop.world.now);
/** Every status and kind of problem that shows within this time. */
function seenIn(seconds: number, name = 'web'): readonly string[] {
  const seen = range(0, seconds).flatMap(() => {
    shop.step();
    return [status(name).Reason, ...found().map(({ kind }) => kind)];
  });
  return [...new Set(seen)].sort();
}
function addWorker(runsMs: number): void {
  shop.world.fate = ({ serviceName }) =>
    serviceName === 'shop_worker' ? { runsMs, ends: 'complete' } : forever;
  shop.deploy([web('web:1')]);
  shop.deploy([web('web:2'), service('worker', 'worker:1')]);
}

test.each([
  [20_000, ['running', 'starting']],
  [12_000, ['running', 'starting']],
  [8_000, ['restart-loop', 'running', 'starting', 'tasks-failing']],
])('a rollback keeps a worker that exits with 0 every %i ms', (runsMs, seen) => {
  addWorker(runsMs);
  expect(seenIn(100, 'worker')).toEqual(seen);
  shop.deploy([web('web:3'), service('worker', 'worker:1')]);
  expect(shop.rollBack().restores).toBe(2);
});

test('drift runs well beside a worker that exits regularly', () => {
  addWorker(20_000);
  shop.world.request(shop.service('web').id, { image: 'web:3' });
  seenIn(90);
  expect(currentOf(shop.store, 'shop')?.drifts).toHaveLength(1);
});

test.each([
  ['has recovered', forever, 2],
  ['still crashes', crash, 1],
])('a release that has crashed for 30 s, and %s when it is superseded', (_, fate, target) => {
  for (const image of ['web:1', 'web:2']) shop.deploy([web(image)]);
  shop.world.fate = () => crash;
  seenIn(30);
  expect(currentOf(shop.store, 'shop')?.loop).toBeDefined();
  shop.world.fate = () => fate;
  shop.world.run(16_000);
  shop.deploy([web('web:3')]);
  expect(shop.rollBack().restores).toBe(target);
});

test('a global service that matches no node succeeds, with a warning and a notice', () => {
  const deploy = (constraint: string) => {
    const services = [withTask({ Global: {} }, { Placement: { Constraints: [constraint] } })];
    const { id, warnings } = shop.world.send('release.submit', { id: 'shop', services });
    return [shop.finish(id).outcome, warnings, found().map(({ severity }) => severity)];
  };
  expect(deploy('node.role==worker')).toEqual(['succeeded', [], []]);
  const warning = expect.stringContaining('runs on no node. No node matches node.role==wroker.');
  expect(deploy('node.role==wroker')).toEqual(['succeeded', [warning], ['notice']]);
});

test.each([
  [{ MaxAttempts: 6 }, ['completed']],
  [{ MaxAttempts: 6, Window: 120e9 }, ['completed']],
  [{ MaxAttempts: 3 }, ['failed', 'job-failed', 'release-failed']],
  [{ MaxAttempts: 2, Window: 1e9 }, ['completed', 'job-failed', 'restart-loop']],
  [{}, ['completed', 'job-failed', 'restart-loop']],
])('a job with the policy %j that needs five attempts', (policy, seen) => {
  shop.world.fate = ({ restarts }) => (restarts === 4 ? { ...crash, ends: 'complete' } : crash);
  const RestartPolicy = { Condition: 'on-failure', Delay: 5e9, ...policy };
  shop.submit([withTask({ ReplicatedJob: {} }, { RestartPolicy })]);
  expect(seenIn(40)).toEqual([...seen, 'in-progress', 'starting'].sort());
});

test.each([-900_000, -8_000, 0, 8_000])("a node's clock offset of %i ms has no effect", (ms) => {
  shop.world.clockOffsetMs = ms;
  shop.submit([web('web:1', { UpdateConfig: { Monitor: 5e9 } })]);
  shop.step();
  expect(status().MonitorMs).toBe(6_000);
  shop.world.fate = () => crash;
  expect(seenIn(20)).toEqual(['restart-loop', 'running', 'starting', 'tasks-failing']);
});

test.each([
  [1_000, 'restart-loop'],
  [1e9, 'starting'],
])('without a task history, crashes after %i ms give the status %s', (runsMs, Reason) => {
  const { id = '', spec } = shop.store.cluster() ?? {};
  const Orchestration = { TaskHistoryRetentionLimit: 0 };
  shop.world.apply([patchOf('cluster', id, { spec: { ...spec, Orchestration } } as never)]);
  shop.world.fate = () => ({ ...crash, runsMs });
  shop.submit([web('web:1')]);
  shop.world.run(9 * (runsMs + 5_000) - 1_000);
  expect(status().Reason).toBe(Reason);
});

test.each([
  ['pause', /^update paused due to failure or early termination of task \w+ \(no config\)$/],
  ['rollback', /^rollback completed \(no config\)$/],
])('after the failure action %s, a deploy names the cause', (FailureAction, text) => {
  shop.deploy([web('web:1')]);
  const release = shop.deploy([web('broken:2', { UpdateConfig: { FailureAction } })]);
  for (const { id, status: own } of shop.world.tasks(shop.service('web').id))
    if (own.state === 'failed')
      shop.world.apply([patchOf('task', id, { status: { ...own, err: 'no config' } })]);
  expect(serviceStandings(shop.store, release, shop.world.now)[0]?.text).toMatch(text);
});

test.each([{ ReplicatedJob: {} }, { Replicated: { Replicas: 1 } }])(
  'a release fails as soon as a %j has used up its attempts',
  (Mode) => {
    shop.world.fate = () => crash;
    const start = shop.world.now;
    shop.deploy([withTask(Mode, { RestartPolicy: { Condition: 'on-failure', MaxAttempts: 2 } })]);
    expect(currentOf(shop.store, 'shop')?.failure?.what).toBe('failed');
    expect(shop.world.now - start).toBeLessThan(30_000);
  },
);
