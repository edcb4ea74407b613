import { beforeEach, describe, expect, test } from '@jest/globals';
import { sendDue } from '../../../../../actors/manager/alerts/send.ts';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import { subjectOf } from '../../../../../domain/monitoring/alerts/formats.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { alertingId, alertingOf, type AlertState } from '../../../../../domain/model/alerting.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { failureText } from '../../../../../domain/orchestration/planners/failure.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { checkClusterLabels } from '../../../../../domain/spec/labels/cluster.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { range } from '../../../../support/tier.ts';
import { forever, replicas, seconds, type World } from '../../orchestration/planners/world.ts';
import { service } from '../../releases/world.ts';
import { Pager } from './pager.ts';

let pager: Pager;
let world: World;
beforeEach(() => {
  pager = new Pager();
  world = pager.world;
});

const crashes = { runsMs: 2_000, ends: 'failed' } as const;
const quits = { runsMs: 2_000, ends: 'complete' } as const;
const job = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
const loop = (count: number): string =>
  `web is in a restart loop (${count}/${count} tasks failing)`;

describe('an open alert hides no outage', () => {
  test.each([
    ['rollback', 'web was rolled back'],
    ['pause', 'web update stopped at 0 of 1'],
  ] as const)('after the failure action %s', async (FailureAction, title) => {
    const UpdateConfig = { Parallelism: 1, MaxFailureRatio: 0, Order: 'start-first' } as const;
    world.create('web', { UpdateConfig: { ...UpdateConfig, FailureAction } });
    await pager.after(1);
    world.update('web', { image: 'broken:1' });
    expect(await pager.titlesAfter(3)).toEqual([title]);
    pager.fates.set('app:1', crashes);
    expect(await pager.titlesAfter(3)).toEqual([loop(1)]);
  });

  test('nor does one that 0.1 has stored', async () => {
    const UpdateConfig = { Parallelism: 1, MaxFailureRatio: 0, FailureAction: 'rollback' } as const;
    world.create('web', { UpdateConfig });
    await pager.after(1);
    world.update('web', { image: 'broken:1' });
    await pager.after(3);
    const { id = '', open = [] } = alertingOf(world.store) ?? {};
    const old = open.map((alert) => ({ ...alert, subjects: ['service/web'] }));
    world.apply([patchOf('alerting', id, { open: old })]);
    pager.fates.set('app:1', crashes);
    expect(await pager.titlesAfter(3)).toEqual([loop(1)]);
  });

  test('when a flapping node stays down', async () => {
    const titles: string[] = [];
    for (const _ of range(0, 8)) {
      world.lose('n2');
      titles.push(...(await pager.titlesAfter(1 / 12)));
      world.back('n2');
      titles.push(...(await pager.titlesAfter(7 / 12)));
    }
    expect(titles).toEqual(['n2 is flapping']);
    world.lose('n2');
    expect(await pager.titlesAfter(10)).toEqual(['n2 is down']);
    world.back('n2');
    expect(await pager.titlesAfter(15)).toEqual([
      'Resolved: n2 is flapping',
      'Resolved: n2 is down',
    ]);
  });

  test('when a service that lacks one replica loses the others', async () => {
    world.create('web', { ...replicas(3), task: { Placement: { MaxReplicas: 1 } } });
    expect(await pager.titlesAfter(6)).toEqual(['web has 2/3 replicas running']);
    for (const id of ['n1', 'n2']) world.node(id, { spec: { Availability: 'drain' } });
    expect(await pager.titlesAfter(5)).toEqual(['web has 0/3 replicas running']);
  });

  test('when an update leaves its slot empty, because the new task never starts', async () => {
    world.create('web');
    await pager.after(1);
    world.stopMs = () => 3_600_000;
    world.update('web', { image: 'app:2', task: { Placement: { Constraints: ['node.id==n9'] } } });
    for (const task of world.tasks('web')) world.report(task, 'shutdown');
    expect(await pager.titlesAfter(5)).toEqual(['web has 0/1 replicas running']);
  });
});

test('an update does not delay the alert for a replica whose node has failed before', async () => {
  world.create('web', { task: { Placement: { Constraints: ['node.id==n2'] } } });
  await pager.after(2);
  world.lose('n2');
  await pager.after(7 / 12);
  world.update('web', { image: 'app:2' });
  expect((await pager.after(1 / 2)).join()).toMatch(/^n2 is down\n.*web has 0\/1 replicas running/);
});

describe('a new leader', () => {
  const pending = () => alertingOf(world.store)?.pending;
  const nowhere = { Placement: { Constraints: ['node.id==n9'] } };

  test('continues the wait for an alert, although updates have replaced the tasks that show its start', async () => {
    pager.keepTasks(1);
    world.create('web', { task: nowhere });
    const titles: string[] = [];
    for (const version of range(0, 10)) {
      if (version === 6) pager.changeLeader();
      world.update('web', { image: `app:${version + 2}` });
      titles.push(...(await pager.titlesAfter(1 / 2)));
    }
    expect(titles).toEqual(['web has 0/1 replicas running']);
    expect(pending()).toBeUndefined();
  });

  test('ignores a wait that a leader of 0.5 has left unchanged for an hour', async () => {
    await pager.after(1);
    const stale = [{ subject: 'service/web', kind: 'service-short', since: world.now }];
    world.run(3_600_000);
    world.create('web', { task: nowhere });
    world.apply([patchOf('alerting', alertingId, { pending: stale })]);
    pager.changeLeader();
    expect(await pager.titlesAfter(3)).toEqual([]);
  });

  test('inherits a bounded number of waits', async () => {
    for (const n of range(0, limits.alertsOpenMax + 5)) world.create(`web${n}`, { task: nowhere });
    await pager.after(2);
    expect(pending()).toHaveLength(limits.alertsOpenMax);
  });
});

test('the alert for a global service stays open when its last node fails', async () => {
  world.create('web', {
    image: 'crashing:1',
    Mode: { Global: {} },
    Labels: { 'natswarm.outage.grace': '0s' },
    task: { Placement: { Constraints: ['node.id==n2'] } },
  });
  expect(await pager.titlesAfter(5)).toEqual([loop(1)]);
  world.lose('n2');
  expect(await pager.titlesAfter(5)).toEqual(['n2 is down']);
});

describe('restarts', () => {
  test.each([5, 2, 1, 0])('a crash loop is reported with a task history of %i', async (limit) => {
    pager.keepTasks(limit);
    world.create('web', { image: 'crashing:1' });
    expect(await pager.titlesAfter(18)).toEqual([loop(1)]);
  });

  test('a service that exits with 0 at each start', async () => {
    pager.fates.set('app:1', quits);
    world.create('web');
    expect(await pager.after(18)).toEqual([
      expect.stringMatching(/restart loop.*\n.*web.1 exited with code 0\. \d+ exits/),
    ]);
  });

  test.each([
    ['a clean exit with a long delay is a schedule', quits, 300],
    ['a worker may limit its lifetime', { ...quits, runsMs: 60_000 }, 1],
  ])('%s', async (_, fate, delayS) => {
    pager.fates.set('app:1', fate);
    world.create('web', { task: { RestartPolicy: { Delay: delayS * seconds } } });
    expect(await pager.after(30)).toEqual([]);
  });

  test('a failure with a long delay is none', async () => {
    world.create('web', {
      image: 'crashing:1',
      task: { RestartPolicy: { Delay: 3_600 * seconds } },
    });
    expect(await pager.after(5)).toEqual([expect.stringMatching(/0\/1.*\n.*delay: web.1 failed/)]);
  });

  test.each([2, 600])('a job that fails after %i s, and is retried for ever', async (runsS) => {
    pager.fates.set('app:1', { ...crashes, runsMs: runsS * 1_000 });
    world.create('nightly', { Mode: job });
    expect(await pager.titlesAfter(5 + runsS / 60)).toEqual(['nightly keeps failing']);
    pager.fates.set('app:1', quits);
    expect(await pager.titlesAfter(2)).toEqual(['Resolved: nightly keeps failing']);
  });

  test.each([0, 6])(
    'a scheduled job with MaxAttempts %i that is replaced by its next run before it has failed three times',
    async (MaxAttempts) => {
      pager.fates.set('app:1', { ...crashes, runsMs: 25_000 });
      const Labels = { 'natswarm.schedule': '* * * * *', 'natswarm.schedule.overlap': 'replace' };
      pager.keepTasks(1);
      world.create('nightly', { Mode: job, Labels, task: { RestartPolicy: { MaxAttempts } } });
      const titles = [];
      for (const _ of range(0, 60)) {
        world.apply(schedules.plan(world.store, 'nightly', world.ctx()).changes);
        titles.push(...(await pager.titlesAfter(1 / 12)));
      }
      expect(titles).toEqual(['nightly keeps failing']);
    },
  );

  test('a service that has used up its attempts is in no loop', async () => {
    world.create('web', { image: 'crashing:1', task: { RestartPolicy: { MaxAttempts: 4 } } });
    expect(await pager.after(15)).toEqual([expect.stringContaining('is not restarted')]);
  });

  test.each([
    [2_000, []],
    [3_600_000, ['web exited and will not restart (1/1 tasks)']],
  ])('a clean exit after %i ms that is not restarted', async (runsMs, titles) => {
    pager.fates.set('app:1', { ...quits, runsMs });
    world.create('web', { task: { RestartPolicy: { Condition: 'on-failure' } } });
    world.run(runsMs);
    expect(await pager.titlesAfter(3)).toEqual(titles);
  });
});

describe('a release that rolls back', () => {
  const title = 'Release 2 of shop was rolled back';

  test('is one message', async () => {
    pager.deploy([service('web', 'web:1')]);
    pager.submit([service('web', 'broken:1')], { rollbackOnFailure: true });
    expect(await pager.titlesAfter(30)).toEqual([title]);
    expect(alertingOf(world.store)?.open).toEqual([]);
  });

  test('is one message if its pre-update job has failed', async () => {
    const stack = (web: string, migrate: string) => [
      service('web', web, {}, { Labels: { 'natswarm.update.before': 'migrate' } }),
      {
        spec: {
          Name: 'shop_migrate',
          Mode: job,
          TaskTemplate: { ContainerSpec: { Image: migrate }, RestartPolicy: { Condition: 'none' } },
        },
      },
    ];
    pager.deploy(stack('web:1', 'job:1'));
    pager.submit(stack('web:2', 'broken:1'), { rollbackOnFailure: true });
    expect(await pager.titlesAfter(30)).toEqual([title]);
    expect(alertingOf(world.store)?.open).toEqual([]);
  });
});

describe('a dead worker', () => {
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }] as const;

  test('is not resolved by a drain, and is closed by its removal', async () => {
    world.lose('n2');
    expect(await pager.titlesAfter(2)).toEqual(['n2 is down']);
    world.node('n2', { spec: { Availability: 'drain' } });
    expect(await pager.after(5)).toEqual([]);
    world.send('node.remove', { id: 'n2' });
    expect(await pager.after(1)).toEqual(['Closed: n2 is down\nThe node was removed.']);
  });

  test('with data that a service has left behind is not resolved by its removal', async () => {
    const task = { ContainerSpec: { Image: 'db:1', Mounts } };
    world.create('db', { Labels: { 'natswarm.volumes': 'prefer' }, task });
    await pager.after(2);
    const { nodeId } = world.tasks('db')[0] as Task;
    world.lose(nodeId);
    expect(await pager.titlesAfter(3)).toHaveLength(2);
    world.send('node.remove', { id: nodeId });
    // as the leader does with the leftovers of a removed node
    const copies = world.store.get('home', 'data')?.copies.filter((one) => one.nodeId !== nodeId);
    world.apply([patchOf('home', 'data', { copies: copies ?? [] })]);
    expect(await pager.titlesAfter(2)).toEqual([
      `Closed: ${nodeId} is down`,
      `Closed: volume data has data left behind on ${nodeId}`,
    ]);
  });

  test('gets no advice to replace its volume between its return and the next scheduling', async () => {
    const task = { ContainerSpec: { Image: 'db:1', Mounts } };
    world.create('db', { Labels: { 'natswarm.volumes': 'pinned' }, task });
    await pager.after(2);
    const { nodeId } = world.tasks('db')[0] as Task;
    world.node(nodeId, { spec: { Availability: 'drain' } });
    await pager.after(1);
    world.lose(nodeId);
    world.node(nodeId, { spec: { Availability: 'active' } });
    await pager.after(10);
    world.back(nodeId);
    const found = problems({ view: world.store }, world.now);
    expect(found.find(({ kind }) => kind === 'service-short')?.alertText).toBe(
      '1 task is waiting for a node that can use volume data.',
    );
  });

  test('with the only copy of a volume is not to be removed', async () => {
    const task = { ContainerSpec: { Image: 'db:1', Mounts } };
    world.create('db', { Labels: { 'natswarm.volumes': 'pinned' }, task });
    await pager.after(2);
    const { nodeId } = world.tasks('db')[0] as Task;
    world.lose(nodeId);
    expect(await pager.after(10)).toEqual([
      `${nodeId} is down\nSince T. Start it again, and do not remove it: no other node has volume data. As a result, volume data is unavailable and db has 0/1 replicas running.\nNext: docker node inspect --pretty ${nodeId}`,
    ]);
    pager.fates.set('db:1', crashes);
    world.back(nodeId);
    expect(await pager.titlesAfter(3)).toEqual([
      loop(1).replace('web', 'db'),
      `Resolved: ${nodeId} is down`,
    ]);
    pager.fates.set('db:1', forever);
    expect(await pager.titlesAfter(12)).toEqual([`Resolved: ${loop(1).replace('web', 'db')}`]);
  });
});

test.each([
  [{ reason: 'unhealthy' }, 137, 'web.1 failed its health check'],
  [{ reason: 'out-of-memory' }, 137, 'web.1 ran out of memory'],
  [{ err: 'error mounting "/srv/a"' }, 128, 'web.1 failed: error mounting "/srv/a"'],
  [{ err: 'task: non-zero exit (3)' }, 3, 'web.1 exited with code 3'],
] as const)('the cause of %j', (fields, exitCode, text) => {
  world.create('web', { image: 'broken:1' });
  world.run(0);
  const task = world.tasks('web')[0] as Task;
  const status = { ...task.status, ...fields, container: { id: 'c', pid: 0, exitCode } };
  expect(failureText({ ...task, status })).toBe(text);
});

test('messages have the name of the swarm, which is plain text', async () => {
  const { id = '', spec } = world.store.cluster() ?? {};
  const Labels = { 'natswarm.name': 'staging EU' };
  world.apply([patchOf('cluster', id, { spec: { ...spec, Labels } } as never)]);
  world.send('alert.test', { id: 'ops' });
  const subjects: string[] = [];
  await sendDue(
    { report: () => undefined, sendAlert: async (_, one) => (subjects.push(subjectOf(one)), {}) },
    world.store,
    alertingOf(world.store) as AlertState,
    world.now,
  );
  expect(subjects).toEqual(['[staging EU] Test']);
  for (const name of ['', 'a\r\nBcc: b', '<!channel>', 'x'.repeat(41)])
    expect(() => checkClusterLabels({ 'natswarm.name': name })).toThrow('1 to 40 letters');
});
