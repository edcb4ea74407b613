import { describe, expect, test } from '@jest/globals';
import type { Decide } from '../../../../../actors/manager/leader/committer.ts';
import { schedulerOf } from '../../../../../actors/manager/leader/reconcile/scheduler.ts';
import type { Cluster, Task } from '../../../../../domain/model/objects.ts';
import { planService } from '../../../../../domain/orchestration/planners/plan-service.ts';
import { unknownUse } from '../../../../../domain/orchestration/scheduler/real-use.ts';
import type { Applied, Change } from '../../../../../domain/store/changes.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { clusterOf, forever, replicas, type SpecPatch, type World } from '../planners/world.ts';

/** Each node of the world has 16 GB. */
const memory = (gigabytes: number) => ({
  Resources: { Reservations: { MemoryBytes: gigabytes * 1e9 } },
});
const onNode = (id: string) => ({ Placement: { Constraints: [`node.id==${id}`] } });
const hostPort = (PublishedPort: number): SpecPatch => ({
  EndpointSpec: {
    Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort, PublishMode: 'host' }],
  },
});
const pinned = { 'natswarm.volumes': 'pinned' };
const member = { ...pinned, 'natswarm.quorum': 'db' };
const priority = (value: number) => ({ 'natswarm.priority': String(value) });

function withVolume(name: string, gigabytes: number, Labels: SpecPatch['Labels'] = pinned) {
  const Mounts = [{ Type: 'volume', Source: `${name}-{{.Task.Slot}}`, Target: '/data' }] as const;
  return { Labels, task: { ...memory(gigabytes), ContainerSpec: { Image: 'app:1', Mounts } } };
}

const withHostPath: SpecPatch = {
  task: {
    ...memory(10),
    ContainerSpec: {
      Image: 'app:1',
      Mounts: [{ Type: 'bind', Source: '/srv/pg', Target: '/data' }],
    },
  },
};

function add(world: World, name: string, patch: SpecPatch): void {
  world.create(name, patch);
  world.run(10_000);
}

/** `db` has 10 GB of the only node, and `other` waits for as much. */
function crowded(db: SpecPatch = withVolume('db', 10), other: SpecPatch = {}): World {
  const world = clusterOf(1);
  world.stopMs = () => 2_000;
  world.fate = ({ spec }) =>
    spec.ContainerSpec.Image === 'broken' ? { runsMs: 1_000, ends: 'failed' } : forever;
  add(world, 'db', db);
  add(world, 'other', { task: memory(10), ...other });
  expect(running(world)).toEqual(['db']);
  return world;
}

const runningTasks = (world: World): readonly Task[] =>
  [...world.store.list('task')].filter(
    ({ status, desired }) => status.state === 'running' && isWanted(desired),
  );
const running = (world: World): readonly string[] =>
  runningTasks(world)
    .map(({ serviceName }) => serviceName)
    .sort();
const taskOf = (world: World, id: string): Task =>
  world.tasks(id).find(({ desired }) => isWanted(desired)) as Task;

function update(world: World, id: string, patch: SpecPatch): void {
  world.request(id, patch);
  world.run(60_000);
}

function rollBack(world: World): void {
  world.request('db', {}, 'previous');
  world.run(60_000);
}

/** Gives the world the leader's scheduler, which makes a pass only after the transactions that it finds relevant. */
function passOnlyWhenWoken(world: World): void {
  let isDue = true;
  let changes: readonly Change[] = [];
  const propose = async (decide: Decide<unknown>) => {
    const decision = decide(world.store, world.ctx() as never);
    ({ changes } = decision);
    return decision;
  };
  const ports = { view: world.store, realUse: unknownUse, propose, report: () => {} };
  const leader = schedulerOf(ports as never);
  world.scheduler = {
    observe(applied: readonly Applied[]) {
      if (leader.observe(applied)) isDue = true;
    },
    pass() {
      changes = [];
      if (isDue) void leader.plan();
      isDue = false;
      return { changes };
    },
  } as never;
}

/** Ways in which `db` loses its task. It should run again afterwards. */
const replacements: Readonly<Record<string, (world: World) => void>> = {
  'an update': (world) => update(world, 'db', { image: 'app:2' }),
  'an update that reserves more': (world) => update(world, 'db', { task: memory(12) }),
  'the rollback of an update that fits no node'(world) {
    update(world, 'db', { task: memory(20) });
    update(world, 'db', { task: memory(30) });
    update(world, 'db', { task: memory(10) });
    update(world, 'db', { task: memory(20) });
    rollBack(world);
  },
  'the rollback of a version that reserves less and crashes'(world) {
    update(world, 'db', { image: 'broken', task: memory(4) });
    rollBack(world);
  },
  'the rollback of a version that reserves less and crashes after its update is complete'(world) {
    const { fate } = world;
    world.fate = (task) =>
      task.spec.ContainerSpec.Image === 'late' ? { runsMs: 8_000, ends: 'failed' } : fate(task);
    update(world, 'db', { image: 'late', task: memory(4) });
    expect(world.service('db').updateStatus?.state).toBe('completed');
    rollBack(world);
  },
  'a return to the old spec after such a version was deployed twice'(world) {
    update(world, 'db', { image: 'broken', task: memory(4) });
    update(world, 'db', {});
    update(world, 'db', { image: 'app:1', task: memory(10) });
  },
  'the rollback of a version whose restart policy has given up'(world) {
    update(world, 'db', { image: 'broken', task: { RestartPolicy: { MaxAttempts: 1 } } });
    rollBack(world);
  },
  'a crash that the scheduler sees before the planner'(world) {
    world.report(taskOf(world, 'db'), 'failed');
    world.apply(world.scheduler.pass(world.store, world.ctx()).changes);
    world.run(60_000);
  },
  'a drain that ends'(world) {
    for (const Availability of ['drain', 'active'] as const) {
      world.node('n1', { spec: { Availability } });
      world.run(60_000);
    }
  },
};

describe.each(Object.entries(replacements))('a replica keeps its reservation in %s', (_, act) => {
  test.each<[string, SpecPatch, SpecPatch]>([
    ['an equal priority', withVolume('db', 10), {}],
    ['an equal priority, without a label', withVolume('db', 10, {}), {}],
    ['an equal priority, with a host path', withHostPath, {}],
    ['a lower priority', withVolume('db', 10), { Labels: priority(-1) }],
    ['a global service', withVolume('db', 10), { Mode: { Global: {} } }],
    ['a pinned replica that has never run', withVolume('db', 10), withVolume('other', 10)],
    ['any priority, as a member', withVolume('db', 10, member), { Labels: priority(100) }],
    [
      'any priority, as a member without volumes',
      { Labels: { 'natswarm.quorum': 'db' }, task: memory(10) },
      { Labels: priority(100) },
    ],
  ])('against %s', (_, db, other) => {
    const world = crowded(db, other);
    act(world);
    expect(running(world)).toEqual(['db']);
  });

  test('without a task history, and with a new leader after each transaction', () => {
    const world = crowded();
    const { spec } = world.store.cluster() as Cluster;
    const fields = { spec: { ...spec, Orchestration: { TaskHistoryRetentionLimit: 0 } } };
    world.apply([{ op: 'patch', kind: 'cluster', id: 'c', fields }]);
    world.onApplied = () => world.changeLeader();
    act(world);
    expect(running(world)).toEqual(['db']);
  });
});

test('a pass keeps the reservation of a task that is replaced in the same transaction', () => {
  const world = crowded();
  world.request('db', { image: 'broken', task: memory(4) });
  world.run(5_000);
  expect(taskOf(world, 'db')).toMatchObject({ desired: 'ready', nodeId: 'n1' });
  world.request('db', {}, 'previous');
  const view = Store.copyOf(world.store);
  const { changes } = planService(view, 'db', world.ctx());
  view.apply({ index: view.index + 1, at: world.now, changes });
  const assigned = world.scheduler
    .pass(view, world.ctx())
    .changes.filter((change) => change.op === 'patch' && 'nodeId' in change.fields);
  expect(assigned).toEqual([]);
});

test('a host port is kept too', () => {
  const world = crowded({ ...withVolume('db', 0), ...hostPort(80) }, hostPort(80));
  update(world, 'db', { image: 'app:2' });
  expect(running(world)).toEqual(['db']);
});

test('a replacement keeps its reservation while it waits for its addresses', () => {
  const world = crowded();
  const { id } = world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  world.request('db', { task: { Networks: [{ Target: id }] } });
  world.plan('db');
  world.report(world.tasks('db')[0] as Task, 'shutdown');
  world.apply(world.scheduler.pass(world.store, world.ctx()).changes);
  expect([taskOf(world, 'db').status.state, taskOf(world, 'other').nodeId]).toEqual(['new', '']);
});

test('a waiting task names the replica, and others get the rest of the node', () => {
  const world = crowded();
  update(world, 'db', { task: memory(20) });
  add(world, 'small', { task: memory(6) });
  expect(running(world)).toEqual(['small']);
  expect(taskOf(world, 'other').status.err).toContain('db.1');
});

test.each<[string, (world: World) => void]>([
  ['it is scaled to 0', (world) => world.request('db', replicas(0))],
  ['its service is removed', (world) => world.send('service.remove', { id: 'db' })],
  ['its constraints exclude the node', (world) => world.request('db', { task: onNode('n9') })],
  [
    'it is no longer pinned',
    (world) => world.request('db', { Labels: { 'natswarm.volumes': 'any' } }),
  ],
  ['its volume is released', (world) => world.send('home.release', { id: 'db-1' })],
  [
    'its volume has a new home',
    (world) => {
      world.addNode('n2');
      world.node('n2', { spec: { Availability: 'pause' } });
      const copies = world.store
        .get('home', 'db-1')
        ?.copies.map((one) => ({ ...one, nodeId: 'n2' }));
      world.apply([{ op: 'patch', kind: 'home', id: 'db-1', fields: { copies } }]);
    },
  ],
])('the reservation ends when %s, and the scheduler is woken', (_, end) => {
  const world = crowded();
  update(world, 'db', { task: memory(20) });
  passOnlyWhenWoken(world);
  world.run(0);
  expect(running(world)).toEqual([]);
  end(world);
  world.run(60_000);
  expect(running(world)).toContain('other');
});

test.each<[string, (world: World) => void]>([
  ['an update', (world) => world.request('db', { task: memory(4) })],
  [
    'a repeated deploy',
    (world) => {
      update(world, 'db', { image: 'broken', task: memory(4) });
      world.fate = () => forever;
      world.request('db', {});
    },
  ],
])('after %s, the difference to the old reservation is free once the task has lasted', (_, act) => {
  const world = crowded();
  act(world);
  world.run(30_000);
  expect(running(world)).toEqual(['db']);
  const { wakeAt } = world.scheduler.pass(world.store, world.ctx());
  expect(wakeAt).toBe((taskOf(world, 'db').runningAt ?? 0) + 60_000);
  world.run(60_000);
  expect(running(world)).toEqual(['db', 'other']);
});

test('a later update keeps only the present reservation', () => {
  const world = crowded(undefined, { task: onNode('n9') });
  update(world, 'db', { task: memory(4) });
  world.run(60_000);
  update(world, 'db', { task: memory(20) });
  add(world, 'large', { task: memory(12) });
  expect(running(world)).toEqual(['large']);
});

test('a replica that is not pinned keeps nothing', () => {
  const world = crowded(withVolume('db', 10, { 'natswarm.volumes': 'prefer' }));
  update(world, 'db', { task: memory(20) });
  expect([running(world), taskOf(world, 'db').oldReservation]).toEqual([['other'], undefined]);
});

test('a higher priority takes the reservation of a pinned replica only if no other node has room', () => {
  const world = crowded(undefined, { task: onNode('n9') });
  update(world, 'db', { task: memory(20) });
  world.addNode('n2');
  add(world, 'busy', { task: onNode('n2') });
  add(world, 'urgent', { Labels: priority(1), task: memory(10) });
  expect(taskOf(world, 'urgent').nodeId).toBe('n2');
  update(world, 'urgent', replicas(2));
  expect(running(world)).toEqual(['busy', 'urgent', 'urgent']);
});

test('nothing is preempted for a task that could only fit with the reservation of a stopping member', () => {
  const world = crowded(withVolume('db', 10, member), { Labels: priority(5), task: memory(12) });
  add(world, 'lesser', { task: memory(5) });
  update(world, 'db', { image: 'app:2' });
  expect([running(world), world.tasks('lesser').length]).toEqual([['db', 'lesser'], 1]);
});

test('an equal priority preempts a lower one, although the reservation would have had room for it', () => {
  const world = crowded(undefined, { task: onNode('n9') });
  add(world, 'lesser', { Labels: priority(-1), task: memory(5) });
  update(world, 'db', { task: memory(20) });
  add(world, 'equal', { task: memory(5) });
  expect(running(world)).toEqual(['equal']);
});

test('a preempted replica blocks nothing while it cannot return, and is first when it can', () => {
  const world = crowded();
  add(world, 'web', { task: memory(4) });
  add(world, 'urgent', { Labels: priority(1), task: memory(11) });
  update(world, 'web', { image: 'app:2' });
  expect(running(world)).toEqual(['urgent', 'web']);
  update(world, 'urgent', replicas(0));
  expect(running(world)).toEqual(['db', 'web']);
});

describe('two pinned replicas do not wait for each other', () => {
  function pair(a: SpecPatch = {}, b: SpecPatch = {}): World {
    const world = clusterOf(1);
    world.stopMs = () => 2_000;
    add(world, 'a', { ...withVolume('a', 8), ...a });
    add(world, 'b', { ...withVolume('b', 8), ...b });
    add(world, 'other', { task: memory(4) });
    return world;
  }

  test('if they exchange their host ports', () => {
    const world = pair(hostPort(80), hostPort(81));
    world.request('a', hostPort(81));
    update(world, 'b', hostPort(80));
    expect(running(world)).toEqual(['a', 'b']);
  });

  test('if one passes memory to the other, and starts after it', () => {
    const world = pair();
    world.request('a', { task: memory(12) });
    world.run(0);
    update(world, 'b', { Labels: { ...pinned, 'natswarm.start-after': 'a' }, task: memory(4) });
    expect(running(world)).toEqual(['a', 'b']);
  });

  test('if a higher priority has left room for only one', () => {
    const world = pair();
    add(world, 'urgent', { Labels: priority(1), task: memory(16) });
    update(world, 'urgent', { task: memory(8) });
    expect(running(world)).toEqual([expect.stringMatching(/^[ab]$/), 'urgent']);
  });

  test('and neither grows at the cost of the other', () => {
    const world = pair();
    world.request('a', { task: memory(12) });
    update(world, 'b', { image: 'app:2' });
    expect(running(world)).toEqual(['b']);
    update(world, 'a', { task: memory(8) });
    expect(running(world)).toEqual(['a', 'b']);
  });
});

test('a replica yields what it has given up to a service that must start before it', () => {
  const world = crowded();
  add(world, 'between', { Labels: { 'natswarm.start-after': 'other' } });
  update(world, 'db', {
    Labels: { ...pinned, 'natswarm.start-after': 'between' },
    task: memory(6),
  });
  expect(running(world)).toEqual(['between', 'db', 'other']);
});

describe('what an update frees', () => {
  const nextLeader = (world: World): void => {
    world.onApplied = () => world.changeLeader();
  };

  /** Runs for less time than a reservation is kept for a rollback. */
  function runningSoon(world: World): readonly string[] {
    world.run(10_000);
    return running(world);
  }

  describe.each<[string, (world: World) => void]>([
    ['one leader', () => {}],
    ['a new leader after each transaction', nextLeader],
  ])('with %s', (_, prepare) => {
    /** `db` has 13 GB and `web` 2 GB. `other` waits for 4 GB, which would leave too little for a rollback. */
    function full(db: SpecPatch = {}, web: SpecPatch = {}): World {
      const world = clusterOf(1);
      world.stopMs = ({ slot, serviceId }) => (slot === 1 && serviceId === 'db' ? 2_000 : 4_000);
      add(world, 'db', { ...withVolume('db', 13), ...db });
      add(world, 'web', { task: memory(2), ...web });
      add(world, 'other', { task: memory(4) });
      prepare(world);
      return world;
    }
    const split = { ...replicas(2), task: memory(7) };

    test.each<[string, Record<string, string>]>([
      ['no label', {}],
      ['the label pinned', pinned],
    ])('goes to the replica that the update adds, with %s', (_name, Labels) => {
      const world = full({ Labels });
      update(world, 'db', split);
      expect(running(world)).toEqual(['db', 'db', 'web']);
      expect(world.service('db').updateStatus?.state).toBe('completed');
    });

    test('goes to that replica although the service changes again while it waits', () => {
      const world = full();
      world.request('db', split);
      world.run(1_000);
      world.request('db', { Labels: { ...pinned, team: 'data' } });
      expect(runningSoon(world)).toEqual(['db', 'db', 'web']);
    });

    test.each<[string, SpecPatch]>([
      ['a replicated service', {}],
      ['a global service', { Mode: { Global: {} } }],
      ['a service with a canary', { Labels: { 'natswarm.update.canary': '1' } }],
    ])('goes to the update of %s, even if that began first', (_name, web) => {
      const world = full({}, web);
      world.request('web', { task: memory(7) });
      world.run(1_000);
      world.request('db', { task: memory(8) });
      expect(runningSoon(world)).toEqual(['db', 'web']);
    });

    test('goes to a later service, and not to a task that waited before', () => {
      const world = full();
      world.request('db', { task: memory(8) });
      world.run(5_000);
      add(world, 'later', { task: memory(2) });
      expect(running(world)).toEqual(['db', 'later', 'web']);
      expect(taskOf(world, 'other').status.err).toContain('db.1');
    });

    test('returns in a rollback, although the added replica stops last', () => {
      const world = full();
      world.request('db', split);
      expect(runningSoon(world)).toEqual(['db', 'db', 'web']);
      world.request('db', {}, 'previous');
      expect(runningSoon(world)).toEqual(['db', 'web']);
    });

    test('returns in the rollback of both services, although the other one stops last', () => {
      const world = full();
      world.request('db', { task: memory(8) });
      world.request('web', { task: memory(6) });
      expect(runningSoon(world)).toEqual(['db', 'web']);
      for (const id of ['db', 'web']) world.request(id, {}, 'previous');
      expect(runningSoon(world)).toEqual(['db', 'web']);
    });

    test('is not kept for long for a rollback that no longer fits', () => {
      const world = full();
      world.request('db', { task: memory(8) });
      world.run(5_000);
      add(world, 'later', { task: memory(2) });
      rollBack(world);
      expect(running(world)).toEqual(['later', 'other', 'web']);
    });
  });

  test.each([
    ['web', 'db'],
    ['db', 'web'],
  ])(
    'goes to a pinned replica that grows, before a new replica; %s is updated first',
    (...names) => {
      const world = clusterOf(1);
      world.stopMs = ({ serviceId }) => (serviceId === 'db' ? 4_000 : 2_000);
      add(world, 'web', withVolume('web', 12));
      add(world, 'db', withVolume('db', 4));
      for (const name of names)
        world.request(
          name,
          name === 'db' ? { task: memory(8) } : { ...replicas(2), task: memory(6) },
        );
      world.run(120_000);
      expect(running(world)).toEqual(['db', 'web']);
    },
  );

  test('is used by a later task only if no other node has capacity', () => {
    const world = crowded(undefined, { task: onNode('n9') });
    world.addNode('n2');
    add(world, 'busy', { ...replicas(3), task: onNode('n2') });
    world.request('db', { task: memory(4) });
    world.run(5_000);
    add(world, 'later', { task: memory(10) });
    expect(taskOf(world, 'later').nodeId).toBe('n2');
  });
});
