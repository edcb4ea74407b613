import { expect, test } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import {
  type KnownState,
  type Problem,
  problemKinds,
} from '../../../../../domain/monitoring/problems/problem.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { clusterOf, replicas, type World } from '../../orchestration/planners/world.ts';

const minute = 60_000;
const second = 1e9;

const found = (world: World, more: KnownState = {}): readonly Problem[] =>
  problems({ view: world.store, ...more }, world.now).filter(
    ({ severity }) => severity !== 'notice',
  );

/** As a person reads them. */
const lines = (world: World, more?: KnownState): readonly string[] =>
  found(world, more).map(({ kind, name, what, why }) => `${kind}: ${name} ${what}. ${why}`);

const failing = (image: string) => (task: Task) =>
  task.spec.ContainerSpec.Image === image
    ? ({ runsMs: 1_000, ends: 'failed' } as const)
    : ({ runsMs: Number.POSITIVE_INFINITY, ends: 'complete' } as const);

function manager(id: string, reachability: 'reachable' | 'unreachable') {
  const place = { addr: `${id}:1`, bus: `${id}:2`, route: `${id}:3`, reachability };
  return patchNode(id, { role: 'manager', manager: place });
}

type Scene = readonly [name: string, lines: readonly string[], make: (world: World) => void];

test.each<Scene>([
  [
    'no node has enough memory',
    [
      'service-short: web has 3/4 replicas running. 1 task is waiting for a node with 10 GiB of memory free (largest available: 4.9 GiB, on n1).',
    ],
    (world) => {
      const Resources = { Reservations: { MemoryBytes: 10 * 2 ** 30 } };
      world.create('web', { ...replicas(4), task: { Resources } });
    },
  ],
  [
    'several services miss the same label',
    [
      'service-short: 2 services have 0/3 replicas running. a and b. 3 tasks are waiting for a node with node.labels.disk == ssd.',
    ],
    (world) => {
      const task = { Placement: { Constraints: ['node.labels.disk == ssd'] } };
      world.create('a', { task });
      world.create('b', { ...replicas(2), task });
    },
  ],
  [
    'tasks are not started again',
    [
      'service-short: web has 0/1 replicas running. 1 task is not restarted because of the restart policy: web.1 failed: failed.',
    ],
    (world) => {
      world.fate = failing('app:1');
      world.create('web', { task: { RestartPolicy: { Condition: 'none' } } });
    },
  ],
  [
    'an update stops',
    [
      'service-short: web has 0/2 replicas running. 1 task is not restarted because of the restart policy: web.1 failed: failed.',
      'update-stopped: web update stopped at 0 of 2. web.2 failed: failed. Update again, or use docker service rollback web.',
    ],
    (world) => {
      world.fate = failing('app:2');
      const task = { RestartPolicy: { Condition: 'none' as const } };
      world.create('web', { ...replicas(2), task });
      world.run(minute);
      world.update('web', { image: 'app:2' });
    },
  ],
  [
    'an update stops, and its tasks go on failing',
    [
      'update-stopped: web update stopped at 0 of 1. web.1 failed: failed. Update again, or use docker service rollback web.',
      'tasks-failing: web is in a restart loop (1/1 tasks failing). web.1 failed: failed. 30 failures since the last update. Read docker service logs web.',
    ],
    (world) => {
      world.fate = failing('app:2');
      world.create('web', { task: { RestartPolicy: { Delay: second } } });
      world.run(minute);
      world.update('web', { image: 'app:2' });
    },
  ],
  [
    'an update is rolled back',
    [
      'update-stopped: web was rolled back. web.2 failed: failed. The previous version is running. Fix the new version and update again.',
    ],
    (world) => {
      world.fate = failing('app:2');
      const UpdateConfig = {
        Parallelism: 1,
        MaxFailureRatio: 0,
        FailureAction: 'rollback' as const,
      };
      world.create('web', { ...replicas(2), UpdateConfig });
      world.run(minute);
      world.update('web', { image: 'app:2' });
    },
  ],
  [
    'a task fails again and again',
    [
      'tasks-failing: web is in a restart loop (1/2 tasks failing). web.2 failed: failed. 6 failures since the last update. Read docker service logs web.',
    ],
    (world) => {
      world.fate = (task) => failing(task.slot === 2 ? 'app:1' : '')(task);
      world.create('web', { ...replicas(2), task: { RestartPolicy: { Delay: 10 * second } } });
    },
  ],
  [
    'nodes are lost together, and another one later',
    [
      'node-down: 2 nodes are down. n1 and n2. Start them again, or remove them with docker node rm --force.',
      'node-down: n3 is down. Start it again, or remove it with docker node rm --force.',
    ],
    (world) => {
      world.lose('n1', 'n2');
      world.now += 5_000;
      world.lose('n3');
    },
  ],
  [
    'a node is lost again and again',
    [
      'node-resting: n1 is flapping. Disconnected 6 times within a few minutes, so new tasks prefer other nodes for now. Check its network and power.',
    ],
    (world) => {
      for (let i = 0; i < 6; i++) {
        world.lose('n1');
        world.now += 1_000;
        world.back('n1');
      }
    },
  ],
  [
    'a manager does not answer, and its node is down',
    [
      'manager-unreachable: n3 is unreachable. 2 of 3 managers are reachable; quorum requires 2. Start the others, or demote them.',
    ],
    (world) => {
      world.apply([manager('n1', 'reachable'), manager('n2', 'reachable')]);
      world.apply([manager('n3', 'unreachable')]);
      world.lose('n3');
    },
  ],
  [
    'a job that is not restarted loses its node',
    [
      'node-down: n1 is down. Start it again, or remove it with docker node rm --force.',
      'job-failed: backup has 1 failed task. backup.n1 has lost its node. Run it again with docker service update --force backup.',
    ],
    (world) => {
      const task = { RestartPolicy: { Condition: 'none' as const } };
      world.create('backup', {
        Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
        task,
      });
      world.run(1_000);
      world.lose(world.tasks('backup')[0]?.nodeId ?? '');
    },
  ],
  [
    'a job is given up',
    [
      'job-failed: backup has 2 failed tasks. backup.1 failed: failed. Run it again with docker service update --force backup.',
    ],
    (world) => {
      world.fate = failing('app:1');
      const task = { RestartPolicy: { Condition: 'none' as const } };
      world.create('backup', {
        Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } },
        task,
      });
    },
  ],
])('%s', (_, wanted, make) => {
  const world = clusterOf(3);
  make(world);
  world.run(minute);
  expect(lines(world)).toEqual(wanted);
  for (const { since } of found(world)) expect(since).toBeLessThan(world.now);
});

test.each<readonly [string, (world: World) => void]>([
  [
    'an update rolls',
    (world) => {
      world.create('web', {
        ...replicas(9),
        UpdateConfig: { Parallelism: 1, Delay: 60 * second, MaxFailureRatio: 0 },
      });
      world.run(minute);
      world.update('web', { image: 'app:2' });
    },
  ],
  [
    'a node is drained, and then switched off',
    (world) => {
      world.create('web', replicas(3));
      world.run(minute);
      world.node('n1', { spec: { Availability: 'drain' } });
      world.run(minute);
      world.lose('n1');
    },
  ],
  ['a node is paused', (world) => world.node('n1', { spec: { Availability: 'pause' } })],
  ['a service has no replicas', (world) => world.create('web', replicas(0))],
  [
    'a task has done its work',
    (world) => {
      world.fate = () => ({ runsMs: 1_000, ends: 'complete' });
      world.create('once', { task: { RestartPolicy: { Condition: 'on-failure' } } });
    },
  ],
  [
    'failures are of the version before',
    (world) => {
      world.fate = failing('app:1');
      world.create('web', { task: { RestartPolicy: { Delay: 5 * second } } });
      world.run(minute);
      world.update('web', { image: 'app:2' });
    },
  ],
])('nothing is wrong when %s', (_, make) => {
  const world = clusterOf(3);
  make(world);
  world.run(minute);
  expect(lines(world)).toEqual([]);
});

test('a shortage counts after half a minute', () => {
  const world = clusterOf(0);
  world.create('web');
  world.run(29_999);
  expect(lines(world)).toEqual([]);
  world.run(1);
  expect(lines(world)).toEqual([
    'service-short: web has 0/1 replicas running. 1 task is waiting for a node that is ready and active.',
  ]);
});

test('a restart loop is a problem until a task has outlasted it', () => {
  const world = clusterOf(1);
  let isWell = false;
  world.fate = (task) => failing(isWell ? '' : 'app:1')(task);
  world.create('web', { task: { RestartPolicy: { Delay: 5 * second } } });
  world.run(minute);
  isWell = true;
  world.run(9_000);
  expect(found(world).map(({ kind, missing }) => [kind, missing])).toEqual([['tasks-failing', 0]]);
  world.run(1_000);
  expect(lines(world)).toEqual([]);
});

test('a daemon that restarts is back before anybody is told', () => {
  const world = clusterOf(1);
  world.apply([patchNode('n1', { stoppedAt: world.now })]);
  world.lose('n1');
  expect(lines(world)).toEqual([]);
  world.now += 30_000;
  expect(lines(world)).toEqual([
    'node-down: n1 is down. natswarm was stopped. Start it on that node.',
  ]);
});

test('a scheduled run that does not begin is missed', () => {
  const world = clusterOf(1);
  const Labels = { 'natswarm.schedule': '@daily' };
  world.create('backup', { Mode: { GlobalJob: {} }, Labels });
  const nextRunAt = world.now - 30_000;
  const fields = { runVersion: 0, nextRunAt };
  world.apply([{ op: 'patch', kind: 'service', id: 'backup', fields }]);
  expect(found(world)).toMatchObject([{ kind: 'run-missed', name: 'backup', since: nextRunAt }]);
});

test('what a manager knows of itself', () => {
  const world = clusterOf(3);
  world.run(0);
  expect(lines(world, { disk: { free: 20e9, size: 100e9 } })).toEqual([]);
  expect(lines(world, { disk: { free: 2 ** 20, size: 100e9 }, leaderLostAt: 5 })).toEqual([
    'no-leader: The swarm has no leader. Its manager cannot write the state log. Run natswarm doctor for details. Containers keep running, but nothing can be changed or replaced.',
    'disk-low: This manager is low on disk space. 1 MiB available for the state directory. Free up disk space, or the swarm will reject new services.',
  ]);
  expect(problems({ isLocked: true }, 0)).toMatchObject([{ kind: 'manager-locked' }]);
});

test('certificates that end', () => {
  const world = clusterOf(1);
  const day = 24 * 60 * minute;
  const shown = (endsIn: number, renewIn: number, rootIn: number): readonly string[] =>
    found(world, {
      certificates: {
        endsAt: world.now + endsIn,
        renewBy: world.now + renewIn,
        rootEndsAt: world.now + rootIn,
      },
    }).map(({ kind, name, what }) => `${kind}: ${name} ${what}`);
  expect(shown(60 * minute, 1, 90 * day)).toEqual([]);
  expect(shown(9 * day, 0, 90 * day - 1)).toEqual([
    'certificate-ending: The swarm has a root certificate that expires in 89 days',
    'certificate-ending: This manager has a certificate that expires in 9 days',
  ]);
  for (const [endsIn, words] of [
    [47 * 60 * minute, 'expires in 47 hours'],
    [60 * minute, 'expires in 1 hour'],
    [minute, 'expires within an hour'],
    [0, 'has expired'],
  ] as const)
    expect(shown(endsIn, -1, 90 * day)).toEqual([
      `certificate-ending: This manager has a certificate that ${words}`,
    ]);
});

test('one unreadable service does not hide the others', () => {
  const world = clusterOf(0);
  world.create('web');
  world.run(minute);
  const spec = { ...world.service('web').spec, Mode: undefined };
  world.apply([
    { op: 'put', kind: 'service', object: { id: 'bad', spec: spec as never, specVersion: 1 } },
  ]);
  expect(
    found(world)
      .map(({ name }) => name)
      .sort(),
  ).toEqual(['bad', 'web']);
});

test('the order is that of the kinds, and within one what lacks most comes first', () => {
  const world = clusterOf(1);
  const task = { Placement: { Constraints: ['node.labels.disk == ssd'] } };
  world.create('a', { task });
  world.create('b', {
    ...replicas(2),
    task: { Placement: { Constraints: ['node.labels.x == 1'] } },
  });
  world.run(minute);
  world.addNode('n2');
  world.lose('n2');
  const kinds = found(world).map(({ kind }) => problemKinds.indexOf(kind));
  expect(kinds).toEqual(kinds.toSorted((a, b) => a - b));
  expect(found(world).map(({ name }) => name)).toEqual(['b', 'a', 'n2']);
});
