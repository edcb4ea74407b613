import { beforeEach, describe, expect, test } from '@jest/globals';
import { lostTaskEvents } from '../../../../../api/clients/change-event.ts';
import {
  clientOf,
  revokedBy,
} from '../../../../../domain/orchestration/sessions/client-identity.ts';
import { nodeHello } from '../../../../../domain/orchestration/sessions/engine-status.ts';
import { nodeLeft, nodeStops } from '../../../../../domain/orchestration/sessions/node-status.ts';
import { taskReports } from '../../../../../domain/orchestration/sessions/reports.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { tableOf } from '../../../../../domain/orchestration/network/table.ts';
import { holdOf } from '../../../../../domain/orchestration/planners/hold.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { checkClusterLabels } from '../../../../../domain/spec/labels/cluster.ts';
import { statusReportOf } from '../../../../../domain/releases/status-report.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { serve } from '../../proxy/world.ts';
import { clusterOf, replicas, show, type SpecPatch, specOf, type World } from './world.ts';

const hour = 3_600_000;
/** `lose` declares a node down three seconds after its last heartbeat. */
const graceLeftMs = 12_000;
const grace = (value: string) => ({ Labels: { 'natswarm.outage.grace': value } });
const global = { Mode: { Global: {} } };
const Placement = { Constraints: ['node.labels.db==yes'] };
const job = { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };

let world: World;
let lost: string[];
let revoked: string[];
beforeEach(() => {
  [world, lost, revoked] = [clusterOf(3), [], []];
  world.node('n1', { spec: { Labels: { db: 'yes' } } });
  world.onApplied = (applied) => {
    lost.push(...lostTaskEvents(applied, world.store).map(({ name }) => name));
    revoked.push(...revokedBy(world.store, applied));
  };
});

/** Returns a reader of the service's task on n1. */
function start(name: string, patch: SpecPatch): () => Task {
  world.create(name, patch);
  world.run(10_000);
  const { id } = world.tasks(name).find(({ nodeId }) => nodeId === 'n1') as Task;
  return () => world.store.task(id) as Task;
}
const reasonOf = (task: Task) =>
  isWanted(task.desired) ? holdOf(world.store, task, world.now)?.reason : 'stopped';
const statusOf = (name: string) => statusReportOf(world.store, world.service(name), world.now);
const wanted = (name: string) => show(world.tasks(name).filter(({ desired }) => isWanted(desired)));

describe.each<[string, SpecPatch, string]>([
  ['replica', replicas(3), 'stopped'],
  ['global task', global, 'only-node'],
  ['constrained task', { task: { Placement } }, 'only-node'],
  ['constrained job', { ...job, task: { Placement } }, 'stopped'],
  ['global job', { Mode: { GlobalJob: {} } }, 'stopped'],
  [
    'database',
    {
      Labels: { 'natswarm.volumes': 'pinned' },
      task: {
        Placement,
        ContainerSpec: { Image: 'db', Mounts: [{ Type: 'volume', Source: 'data', Target: '/d' }] },
      },
    },
    'volume',
  ],
])('a %s', (_, patch, afterwards) => {
  const client = { ...patch, Labels: { ...patch.Labels, 'natswarm.client.allow': 'read' } };

  test('continues with its credentials through repeated brief outages', () => {
    const task = start('one', client);
    const before = world.tasks('one');
    for (let i = 0; i < 5; i++) {
      world.lose('n1');
      world.run(graceLeftMs - 1);
      expect([reasonOf(task()), clientOf(world.store, task().id)?.id]).toEqual(['silent', 'one']);
      world.back('n1');
      world.run(10_000);
    }
    expect([world.tasks('one'), lost, revoked]).toEqual([before, [], []]);
  });

  test(`is lost once after its grace period, and then ${afterwards}`, () => {
    const task = start('one', client);
    world.lose('n1');
    for (const ms of [graceLeftMs, 23 * hour]) {
      world.run(ms);
      expect([reasonOf(task()), lost, revoked]).toEqual([afterwards, ['one'], [task().id]]);
      expect(clientOf(world.store, task().id)).toBeUndefined();
    }
    world.back('n1');
    world.run(10_000);
    const continues = afterwards !== 'stopped';
    expect(task().status).toEqual(
      expect.objectContaining({ state: continues ? 'running' : 'shutdown' }),
    );
    expect([task().status.err, clientOf(world.store, task().id) !== undefined]).toEqual([
      undefined,
      continues,
    ]);
  });
});

test('each service has its own period, or that of the swarm, and a change applies at once', () => {
  world.grace('1m');
  const tasks = [
    start('fast', { ...replicas(3), ...grace('0s') }),
    start('usual', replicas(3)),
    start('slow', { ...job, ...grace('2h'), task: { Placement } }),
  ];
  const stopped = (ms: number) => {
    world.run(ms);
    expect(
      tasks
        .map((task) => task())
        .filter((task) => !isWanted(task.desired))
        .map(({ serviceName }) => serviceName),
    ).toEqual(lost);
    return lost.join();
  };
  world.lose('n1');
  expect([0, 56_999, 1, hour].map(stopped)).toEqual(['fast', 'fast', 'fast,usual', 'fast,usual']);
  world.update('slow', grace('30m'));
  expect(stopped(0)).toBe('fast,usual,slow');
});

test.each(['', '15', '-1s', '25h', 'forever', '1e3s'])(
  'the period %j is refused, and ignored if it is stored',
  (value) => {
    const spec = specOf('bad', grace(value));
    expect(() => world.send('service.create', { spec })).toThrow('must be a duration');
    expect(() => checkClusterLabels(spec.Labels)).toThrow('must be a duration');
    const task = start('old', { ...replicas(3), ...grace(value) });
    world.lose('n1');
    expect(holdOf(world.store, task(), world.now)?.until).toBe(world.now + graceLeftMs);
  },
);

test.each<[string, () => unknown]>([
  ['another node gets the label', () => world.node('n2', { spec: { Labels: { db: 'yes' } } })],
  ['such a node joins', () => world.addNode('n4', { db: 'yes' })],
  ['its node loses the label', () => world.node('n1', { spec: { Labels: {} } })],
  ['the constraint is removed', () => world.update('db', { task: { Placement: {} } })],
  ['its image changes', () => world.update('db', { image: 'app:2' })],
  ['its node is drained', () => world.node('n1', { spec: { Availability: 'drain' } })],
  ['its node leaves', () => world.apply(nodeLeft(world.store, 'n1'))],
  ['its node is removed', () => world.send('node.remove', { id: 'n1' })],
  ['a day has passed', () => world.run(24 * hour)],
])('a constrained task is replaced when %s', (_, change) => {
  const { id } = start('db', { task: { Placement } })();
  world.lose('n1');
  world.run(hour);
  expect(statusOf('db')).toMatchObject({
    Running: 0,
    Desired: 1,
    Error: expect.stringContaining('node n1 is down'),
  });
  change();
  world.settle();
  const ids = world.tasks('db').flatMap((task) => (isWanted(task.desired) ? task.id : []));
  expect([ids.length, ids.includes(id), lost]).toEqual([1, false, ['db']]);
  expect(world.store.task(id)?.status.err).toBeUndefined();
});

test('the first node of a lost zone that returns does not take the tasks of the others at once', () => {
  world.node('n2', { spec: { Labels: { db: 'yes' } } });
  const task = start('db', { ...replicas(2), task: { Placement } });
  world.lose('n1', 'n2');
  world.run(hour);
  world.back('n2');
  world.run(14_999);
  expect(reasonOf(task())).toBe('only-node');
  world.run(1);
  expect(reasonOf(task())).toBe('stopped');
});

test('a kept global task counts neither as desired nor as running, and is orphaned after a day', () => {
  const task = start('all', global);
  world.lose('n1');
  world.run(graceLeftMs);
  expect(statusOf('all')).toMatchObject({ Reason: 'running', Running: 2, Desired: 2 });
  world.run(24 * hour);
  expect(show([task()])).toEqual(['n1 orphaned/shutdown app:1']);
  world.back('n1');
  world.settle();
  expect(statusOf('all')).toMatchObject({ Running: 3, Desired: 3 });
});

test.each([
  ['returns', () => world.back('n1'), 3],
  ['stays down', () => undefined, 2],
])(
  'a rollback waits for its only outdated global task during the grace period of a node that %s',
  (_, then, count) => {
    start('all', {
      ...global,
      UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0, Delay: hour * 1e6 },
    });
    world.request('all', { image: 'app:2' });
    world.run(1_000);
    world.lose('n1');
    world.request('all', {}, 'previous');
    world.run(1_000);
    expect(wanted('all')).toContain('n1 running/running app:2');
    expect(world.service('all').updateStatus?.state).toBe('rollback_started');
    then();
    world.run(graceLeftMs);
    expect(world.service('all').updateStatus?.state).toBe('rollback_completed');
    expect(wanted('all')).toEqual(Array(count).fill(expect.stringContaining('app:1')));
  },
);

describe.each(['0s', '15s', '2h'])('with a period of %s', (value) => {
  const canary = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '10s' };
  const cases = [global, replicas(3)].flatMap((mode) =>
    (['stop-first', 'start-first'] as const).flatMap((Order) =>
      [{}, canary].flatMap((Labels) =>
        [true, false].map((hasBegun) => ({ mode, Order, Labels, hasBegun })),
      ),
    ),
  );

  test.each(cases)('no kept task blocks an update: %j', ({ mode, Order, Labels, hasBegun }) => {
    world.grace(value);
    world.stopMs = () => (Labels === canary ? 0 : 2_000);
    start('web', { ...mode, Labels, UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0, Order } });
    world.request('web', { image: 'app:2' });
    if (hasBegun) world.run(1_000);
    world.lose(world.tasks('web').find(({ byUpdate }) => byUpdate)?.nodeId ?? 'n1');
    world.run(60_000);
    expect(statusOf('web')).toMatchObject({ Update: 'completed', Reason: 'running' });
    expect(wanted('web').join()).not.toContain('app:1');
    world.back('n1', 'n2', 'n3');
    world.run(10_000);
    expect(wanted('web')).toEqual(Array(3).fill(expect.stringContaining('running/running app:2')));
  });

  test('a stopped daemon keeps its tasks for the stop grace at least', () => {
    const task = start('web', { ...replicas(3), ...grace(value) });
    world.apply(nodeStops(world.store, 'n1', world.now));
    world.lose('n1');
    world.run(59_999);
    expect(reasonOf(task())).toBe(value === '2h' ? 'silent' : 'daemon-stopped');
    world.run(1);
    expect(reasonOf(task())).toBe(value === '2h' ? 'silent' : 'stopped');
  });
});

test('scaling down removes the replica on the silent node', () => {
  const task = start('web', { ...replicas(3), ...grace('2h') });
  world.lose('n1');
  world.update('web', replicas(2));
  world.settle();
  expect(task().desired).toBe('remove');
});

test('a task that completes its work on a volume during an outage does not run again', () => {
  const ContainerSpec = { Image: 'db', Mounts: [{ Type: 'volume', Source: 'data', Target: '/d' }] };
  const { id } = start('import', {
    task: { Placement, ContainerSpec, RestartPolicy: { Condition: 'on-failure' } },
  } as SpecPatch)();
  world.lose('n1');
  world.run(5_000);
  world.back('n1');
  const status = { state: 'complete', at: world.now, message: '' } as const;
  world.apply(taskReports(world.store, world.ctx(), 'n1', [{ taskId: id, status }]).changes);
  world.run(hour);
  expect(world.tasks('import').map((task) => task.id)).toEqual([id]);
});

test.each(['failed', 'complete'] as const)(
  'reboots that leave a kept task %s use up no restart attempts',
  (state) => {
    start('db', {
      task: { Placement, RestartPolicy: { Condition: 'on-failure', MaxAttempts: 1 } },
    });
    const end = (): void => {
      const updates = world
        .tasks('db')
        .map(({ id }) => ({ taskId: id, status: { state, at: world.now, message: '' } }));
      world.apply(taskReports(world.store, world.ctx(), 'n1', updates).changes);
      world.settle();
    };
    for (const ms of [5_000, hour, hour]) {
      world.lose('n1');
      world.run(ms);
      world.back('n1');
      end();
      expect(wanted('db')).toEqual(['1 running/running app:1']);
    }
    for (let i = 0; i < 2; i++) {
      end();
      world.run(10_000);
    }
    expect(wanted('db')).toEqual([]);
  },
);

test('a node that returns without its engine gets the engine grace, but cannot renew it', () => {
  const task = start('web', replicas(3));
  const reasons = Array.from({ length: 9 }, () => {
    world.lose('n1');
    const trouble = { error: 'no engine', graceMs: 60_000 };
    world.apply(
      nodeHello(world.store, 'n1', world.store.node('n1')!.description!, trouble, world.now),
    );
    world.run(9_000);
    return reasonOf(task());
  });
  expect([reasons[4], reasons.at(-1)]).toEqual(['engine-away', 'stopped']);
});

test('a hold by a leader of 0.2 lasts as long as it says, whatever is left of an earlier outage', () => {
  const task = start('web', replicas(3));
  const absence = {
    reason: 'silent',
    since: 1,
    until: 1,
    heldUntil: 2,
    lost: [task().id],
  } as const;
  const status = { state: 'down', message: '', addr: '10.0.0.1' } as const;
  world.apply([
    patchNode('n1', { status, absence, stoppedAt: world.now, heldUntil: world.now + 60_000 }),
  ]);
  world.run(59_999);
  expect([reasonOf(task()), lost]).toEqual(['daemon-stopped', []]);
  world.run(1);
  expect([reasonOf(task()), lost]).toEqual(['stopped', ['web']]);
});

test('a task on a silent node has clients only while no other replica serves', () => {
  const { id } = world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  start('web', { ...replicas(2), task: { Networks: [{ Target: id }] } });
  serve(world, 'web');
  const serving = () =>
    tableOf(world.store, id).flatMap((row) =>
      row.kind === 'task' && row.isServing ? row.nodeId : [],
    );
  world.lose('n1');
  expect(serving()).toEqual(['n2']);
  world.report(world.tasks('web').find(({ nodeId }) => nodeId === 'n2') as Task, 'failed');
  expect(serving()).toEqual(['n1']);
});

test('a long grace period does not hide that a service is down', () => {
  start('web', grace('2h'));
  world.lose('n1');
  const isShort = (ms: number): boolean => {
    world.run(ms);
    return JSON.stringify(problems({ view: world.store }, world.now)).includes(
      '0/1 replicas running',
    );
  };
  expect([10_000, 60_000].map(isShort)).toEqual([false, true]);
});

test('the swarm’s long grace period does not apply to a job that an update waits for', () => {
  world.grace('2h');
  start('migrate', job);
  start('web', { ...replicas(3), Labels: { 'natswarm.update.before': 'migrate' } });
  world.request('web', { image: 'app:2' });
  world.run(10_000);
  world.lose(world.tasks('migrate').at(-1)?.nodeId ?? '');
  world.run(graceLeftMs);
  expect(lost).toEqual(['migrate']);
});

test.each([
  ['15s', 0],
  ['2h', 1],
])('with a period of %s, a deploy warns of %i kept tasks', (value, count) => {
  const services = [{ spec: specOf('shop_web', grace(value)) }];
  const deploy = () =>
    world.send('release.submit', { id: 'shop', services, replace: true }).warnings;
  expect(deploy()).toEqual([]);
  world.run(10_000);
  world.lose('n1');
  expect(deploy()).toEqual(Array(count).fill(expect.stringContaining('shop_web: node n1 is down')));
});
