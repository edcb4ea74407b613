// The marks that moves leave on their sources, through the real commands and reconcilers on simulated disks. The disks' oracle fails
// each test in which a pinned task starts on other data than its user has chosen.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { storageAskFrom, storageReplies } from '../../../../bus/storage-bodies.ts';
import { readAs } from '../../../../bus/wire.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { latestTime, type VolumeHome } from '../../../../domain/model/volume-home.ts';
import { problems } from '../../../../domain/problems/problems.ts';
import type { Change } from '../../../../domain/store/changes.ts';
import { putHome } from '../../../../domain/volumes/copies.ts';
import { directoryName } from '../../../../domain/volumes/directories.ts';
import { Disks } from '../../../sim/combination/disks.ts';
import { range } from '../../../support/tier.ts';
import {
  clusterOf,
  forever,
  replicas,
  type SpecPatch,
  specOf,
  type World,
} from '../orchestrate/world.ts';

let world: World;
let disks: Disks;

/** The default is longer than the interval of measurements. */
async function run(rounds = 20): Promise<void> {
  for (const _ of range(0, rounds)) {
    world.run(4_000);
    await disks.work();
  }
}

const mounting = (volumes: readonly string[], ReadOnly = false): SpecPatch => ({
  task: {
    ContainerSpec: {
      Image: 'app:1',
      Mounts: volumes.map((Source, i) => ({ Type: 'volume', Source, Target: `/${i}`, ReadOnly })),
    },
  },
});
const policy = (name: string): SpecPatch => ({ Labels: name ? { 'natswarm.volumes': name } : {} });

function create(name: string, patch: SpecPatch = {}): void {
  const spec = specOf(name, { ...mounting(['data']), ...patch });
  world.send('service.create', { spec }, { newId: () => name });
}

async function start(patch: SpecPatch = {}): Promise<void> {
  create('db', patch);
  await run();
}

async function send(verb: string, body: object = {}): Promise<unknown> {
  const result = world.send(`home.${verb}`, { id: 'data', ...body });
  await run();
  return result;
}

async function update(patch: SpecPatch): Promise<void> {
  world.request('db', patch);
  await run();
}

const home = (id = 'data'): VolumeHome => world.store.get('home', id)!;
const contentOn = (node: string, id = 'data'): string => disks.on(node).data.get(id) ?? '';
const markOn = (node: string, id = 'data'): string | undefined =>
  disks.on(node).marks.get(id)?.hostname;
const wanted = (service = 'db'): readonly Task[] =>
  world.tasks(service).filter(({ desired }) => desired === 'running');
const nodesOf = (service = 'db'): readonly string[] =>
  wanted(service)
    .flatMap(({ status, nodeId }) => (status.state === 'running' ? nodeId : []))
    .toSorted();
const waitOf = (service = 'db'): string | undefined =>
  wanted(service).find(({ status }) => status.state === 'pending')?.status.err;
const problemKinds = (): readonly string[] =>
  problems({ view: world.store }, world.now).flatMap(({ kind, volume }) => (volume ? kind : []));

function adopt(node: string, id = 'data'): Promise<unknown> {
  disks.oracle.expect(id, [contentOn(node, id)]);
  return send('adopt', { id, node });
}

async function moveUntil(step: string, node = 'n2'): Promise<void> {
  world.send('home.move', { id: 'data', node });
  for (let i = 0; i < 20 && home().transfer?.step !== step; i++) await run(1);
  expect(home().transfer?.step).toBe(step);
}

/** Backs up the records of volumes and tasks, and returns their restore. The containers of the restored tasks have ended by then. */
function backUpState(): () => Promise<void> {
  const { store } = world;
  const saved = { home: [...store.list('home')], task: [...store.list('task')] };
  return async () => {
    const kinds = ['home', 'task'] as const;
    const { onApplied } = world;
    world.onApplied = () => {};
    world.apply(
      kinds.flatMap((kind) =>
        Array.from(store.list(kind), ({ id }): Change => ({ op: 'delete', kind, id })),
      ),
    );
    world.apply(
      kinds.flatMap((kind) => saved[kind].map((object) => ({ op: 'put', kind, object }) as Change)),
    );
    world.onApplied = onApplied;
    for (const task of saved.task)
      if (task.status.state === 'running') world.report(task, 'failed');
    world.changeLeader();
    disks.changeLeader();
    await run();
  };
}

/** Restores the state from before a move from n1 to n2. */
async function restoreAfterMove(): Promise<void> {
  const restoreState = backUpState();
  await send('move', { node: 'n2' });
  await restoreState();
}

/** The copy on n1 has no mark, and its next task starts, also after a restore of the present state. */
async function expectLiveOnSource(): Promise<void> {
  expect([nodesOf(), markOn('n1')]).toEqual([['n1'], undefined]);
  await backUpState()();
  expect(nodesOf()).toEqual(['n1']);
  expect(problemKinds()).not.toContain('volume-unavailable');
}

beforeEach(() => {
  world = clusterOf(3);
  disks = new Disks(world);
  world.onApplied = (applied) => disks.observe(applied);
  world.fate = (task) => disks.fateOf(task) ?? forever;
  const Data = btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x');
  world.send('secret.create', { spec: { Name: 'restic', Data } });
});

describe('a move', () => {
  test('marks the source of each of its volumes before it ends', async () => {
    await start(mounting(['data', 'wal']));
    await moveUntil('activate');
    expect(markOn('n1')).toBeUndefined();
    await run(1);
    expect(home().lastTransfer).toEqual({ id: expect.any(String) });
    expect([markOn('n1'), markOn('n1', 'wal'), markOn('n2')]).toEqual(['n2', 'n2', undefined]);
  });

  test.each([
    ['is down', () => world.lose('n1'), () => world.back('n1')],
    ['runs an earlier version', () => disks.released.add('n1'), () => disks.released.clear()],
  ])(
    'succeeds with a warning if its source %s, which is marked later',
    async (why, fail, repair) => {
      await start();
      await moveUntil('activate');
      fail();
      await run();
      expect(home().lastTransfer).toEqual({
        id: expect.any(String),
        warning: expect.stringContaining(`on node n1 is not marked as moved yet (the node ${why}`),
      });
      expect([nodesOf(), markOn('n1')]).toEqual([['n2'], undefined]);
      repair();
      await run();
      expect(markOn('n1')).toBe('n2');
    },
  );

  test('that a 0.7 leader has completed is marked after the upgrade', async () => {
    await start();
    const restoreState = backUpState();
    disks.released.add('n1');
    await send('move', { node: 'n2' });
    world.apply([putHome({ ...home(), movedAt: undefined })]);
    disks.released.clear();
    await run();
    await restoreState();
    expect(waitOf()).toContain('was moved to node n2');
  });

  test('to a third node changes the mark of the first', async () => {
    await start();
    for (const node of ['n2', 'n3']) await send('move', { node });
    expect(['n1', 'n2', 'n3'].map((node) => markOn(node))).toEqual(['n3', 'n3', undefined]);
  });
});

describe('after a restore of the state from before a move', () => {
  test.each(['', 'pinned'])(
    'a task with the policy "%s" waits, and the first advice leads to the newer data',
    async (name) => {
      await start(policy(name));
      await restoreAfterMove();
      expect(nodesOf()).toEqual([]);
      expect(waitOf()).toMatch(
        /^volume data was moved to node n2 at 1970-01-01 00:\d\d UTC, and the swarm's state is older than that\. Use the newer data with "natswarm volume adopt data --node n2"\. Only if that data is lost, return to the outdated copy with "natswarm volume adopt data --node n1"$/,
      );
      expect(problemKinds()).toEqual(['volume-unavailable']);
      await send('adopt', { node: 'n2' });
      expect([nodesOf(), problemKinds(), markOn('n1')]).toEqual([['n2'], [], 'n2']);
    },
  );

  test('the node rejects a task that was placed before the leader knew of the mark', async () => {
    await start();
    const restoreState = backUpState();
    await send('move', { node: 'n2' });
    const restoring = restoreState();
    world.run(20_000);
    expect(world.tasks('db').map(({ status }) => status.state)).toContain('rejected');
    await restoring;
    expect(waitOf()).toContain('was moved');
  });

  test('the second advice returns to the old copy, with a warning, whatever the clocks show', async () => {
    await start();
    await restoreAfterMove();
    const { marks } = disks.on('n1');
    marks.set('data', { ...marks.get('data')!, at: world.now + 86_400_000 });
    await run();
    expect(await adopt('n1')).toEqual({
      warnings: [expect.stringContaining('this copy is outdated')],
    });
    await expectLiveOnSource();
  });

  test('the advice names a target that is down, or has a new ID', async () => {
    await start();
    await restoreAfterMove();
    world.lose('n2');
    await run();
    expect(waitOf()).toContain('--node n2", when that node is back in the swarm.');
    disks.rejoin('n2', 'n4');
    world.addNode('n4', {}, 'n2');
    await run();
    expect(waitOf()).toContain('--node n4". Only');
    await send('adopt', { node: 'n4' });
    expect(nodesOf()).toEqual(['n4']);
  });

  test('the mark follows a source that has a new ID, as a restored manager does', async () => {
    await start();
    const restoreState = backUpState();
    await send('move', { node: 'n2' });
    world.lose('n1');
    disks.rejoin('n1', 'n4');
    world.addNode('n4', {}, 'n1');
    await restoreState();
    expect(waitOf()).toMatch(/--node n2"\. Only .* --node n4"$/);
  });

  test('a target that a further move has left leads on to the newest data', async () => {
    await start();
    const restoreState = backUpState();
    await send('move', { node: 'n2' });
    world.lose('n1');
    await send('move', { node: 'n3' });
    await restoreState();
    world.back('n1');
    await run();
    expect(waitOf()).toContain('was moved to node n2');
    await send('adopt', { node: 'n2' });
    expect(waitOf()).toContain('was moved to node n3');
    await send('adopt', { node: 'n3' });
    expect(nodesOf()).toEqual(['n3']);
  });

  test('each volume of a service is adopted in turn', async () => {
    await start(mounting(['data', 'wal']));
    await restoreAfterMove();
    await send('adopt', { node: 'n2' });
    expect(waitOf()).toContain('"natswarm volume adopt wal --node n2"');
    await send('adopt', { id: 'wal', node: 'n2' });
    expect(nodesOf()).toEqual(['n2']);
  });

  test.each(['n3', 'n1'])(
    'the other replica of a split volume runs, and keeps its data when %s is adopted',
    async (node) => {
      disks.oracle.allowSplit('data');
      await start(replicas(2));
      const restoreState = backUpState();
      await send('move', { from: 'n1', node: 'n3' });
      await restoreState();
      expect(nodesOf()).toEqual(['n2']);
      await send('adopt', { node });
      expect(nodesOf()).toEqual(['n2', node].toSorted());
    },
  );

  test('the outdated copy is neither moved nor backed up', async () => {
    await start();
    await restoreAfterMove();
    await expect(send('move', { node: 'n3' })).rejects.toThrow('adopt data --node n2');
    await send('backup', { secret: 'restic', method: 'live' });
    expect(disks.repositories.texts()).toEqual([]);
  });

  test('a move that the state has as unfinished does not send the outdated copy again', async () => {
    await start();
    await moveUntil('stop');
    const restoreState = backUpState();
    await run();
    await restoreState();
    expect(home().lastTransfer?.error).toContain('was moved to node n2');
    expect(waitOf()).toContain('was moved to node n2');
  });

  test('the newer data is neither pruned nor marked, although the state has it as the moved copy', async () => {
    await start();
    for (const node of ['n2', 'n1']) await send('move', { node });
    await restoreAfterMove();
    await expect(send('prune', { expect: 'moved', node: 'n2' })).rejects.toThrow(
      'adopt data --node n2',
    );
    expect([markOn('n1'), markOn('n2')]).toEqual(['n2', undefined]);
    await send('adopt', { node: 'n2' });
    expect(nodesOf()).toEqual(['n2']);
  });

  test.each(['prefer', 'any'])(
    'another service with the policy %s does not end the wait',
    async (name) => {
      await start();
      await restoreAfterMove();
      for (const id of ['n2', 'n3']) world.node(id, { spec: { Availability: 'pause' } });
      create('other', policy(name));
      await run();
      expect([nodesOf('other'), nodesOf(), markOn('n1')]).toEqual([['n1'], [], 'n2']);
    },
  );

  test('a service that is deployed again waits too', async () => {
    await start();
    await restoreAfterMove();
    world.send('service.remove', { id: 'db' });
    await run();
    await start();
    expect(waitOf()).toContain('was moved to node n2');
  });

  test('a task with the policy prefer starts, and the newer copy is reported as left behind', async () => {
    await start(policy('prefer'));
    await restoreAfterMove();
    expect(problems({ view: world.store }, world.now)).toContainEqual(
      expect.objectContaining({ kind: 'volume-left-behind', what: 'has data left behind on n2' }),
    );
    await update(policy('pinned'));
    disks.oracle.expect('data', [contentOn('n1')]);
    await expectLiveOnSource();
  });
});

describe('a swarm that has no record of the volume', () => {
  async function deployAgain(name: string): Promise<void> {
    await start();
    await send('move', { node: 'n2' });
    world.send('service.remove', { id: 'db' });
    await run();
    world.apply([{ op: 'delete', kind: 'home', id: 'data' }]);
    create('db', policy(name));
    world.plan('db');
    world.apply(world.allocator.pass(world.store, world.ctx()).changes);
    await disks.survey();
    await run();
  }

  test('places a new replica on the copy without a mark', async () => {
    await deployAgain('');
    expect(nodesOf()).toEqual(['n2']);
  });

  test('advises the target to a pinned service, which must choose', async () => {
    await deployAgain('pinned');
    expect(waitOf()).toContain('Use the newer data with "natswarm volume adopt data --node n2"');
    await send('adopt', { node: 'n2' });
    expect(nodesOf()).toEqual(['n2']);
  });
});

describe('a marked copy that becomes live again loses its mark', () => {
  const startEmpty = (): void => disks.oracle.expect('data', ['']);

  async function restoreOntoSource(): Promise<void> {
    disks.oracle.expect('data', disks.repositories.texts());
    await send('restore', { node: 'n1', overwrite: true });
  }

  async function removeTarget(): Promise<void> {
    world.lose('n2');
    world.send('node.remove', { id: 'n2' });
    await run();
  }

  async function recreate(): Promise<void> {
    await update(replicas(0));
    disks.remove('n1', 'data');
    disks.createEmpty('n1', 'data');
    await run();
    await adopt('n1');
    await update(replicas(1));
  }

  const inAnyState: Readonly<Record<string, () => Promise<unknown>>> = {
    adopt: () => adopt('n1'),
    'a restore of the volume onto its node': restoreOntoSource,
    'deleting and recreating the volume': recreate,
    async 'adopt after the removal of the target'() {
      await removeTarget();
      await adopt('n1');
    },
    async 'adopt after a release'() {
      startEmpty();
      await update(replicas(0));
      await send('release');
      await adopt('n1');
      await update(replicas(1));
    },
    async 'adopt while the service has no replica'() {
      await update(replicas(0));
      await adopt('n1');
      expect(markOn('n1')).toBeUndefined();
      await update(replicas(1));
    },
    async 'adopt while its node is downgraded, and an upgrade'() {
      disks.released.add('n1');
      await update(replicas(0));
      await adopt('n1');
      expect(markOn('n1')).toBe('n2');
      disks.released.clear();
      await update(replicas(1));
    },
    async 'a failover under the policy prefer'() {
      world.node('n3', { spec: { Availability: 'drain' } });
      await update(policy('prefer'));
      world.lose('n2');
      disks.oracle.expect('data', [contentOn('n1')]);
      await run();
      await update(policy('pinned'));
    },
    async 'a time under the policy any'() {
      await update(policy('any'));
      for (const id of ['n3', 'n2']) world.node(id, { spec: { Availability: 'drain' } });
      await run();
      await update(policy('pinned'));
      disks.oracle.expect('data', [contentOn('n1')]);
    },
  };

  describe.each([
    ['that knows of the move', () => send('move', { node: 'n2' })],
    ['that was restored from before the move', restoreAfterMove],
  ])('in a swarm %s', (_, move) => {
    test.each(Object.keys(inAnyState))('through %s', async (way) => {
      await start();
      await send('backup', { secret: 'restic', method: 'stop' });
      await move();
      expect(markOn('n1')).toBe('n2');
      if (/policy/.test(way)) disks.oracle.allowSplit('data');
      await inAnyState[way]!();
      await expectLiveOnSource();
    });
  });

  test('through a move back', async () => {
    await start();
    for (const node of ['n2', 'n1']) await send('move', { node });
    expect(markOn('n2')).toBe('n1');
    await expectLiveOnSource();
  });

  test('through the adoption of the files that a restore has displaced', async () => {
    await start();
    await send('backup', { secret: 'restic', method: 'stop' });
    await send('move', { node: 'n2' });
    const old = contentOn('n1');
    await restoreOntoSource();
    const copy = home().copies.find(({ volume }) => volume)?.volume;
    disks.oracle.expect('data', [old]);
    await send('adopt', { node: 'n1', copy });
    await expectLiveOnSource();
  });

  test('through adopt after its server has joined again', async () => {
    await start();
    await send('move', { node: 'n2' });
    world.lose('n1');
    world.send('node.remove', { id: 'n1' });
    disks.rejoin('n1', 'n4');
    world.addNode('n4', {}, 'n1');
    await run();
    await adopt('n4');
    expect([nodesOf(), markOn('n4')]).toEqual([['n4'], undefined]);
  });

  test('through a move that is rolled back after its source was marked', async () => {
    await start();
    await moveUntil('activate');
    await disks.on('n1').mark('data', { nodeId: 'n2', hostname: 'n2', at: home().movedAt ?? 0 });
    world.lose('n2');
    await run();
    expect(home().lastTransfer?.error).toBe('node n2 is down');
    await expectLiveOnSource();
  });

  test('through a downgraded node that has started the task on it, and an upgrade', async () => {
    await start();
    const restoreState = backUpState();
    await send('move', { node: 'n2' });
    disks.released.add('n1');
    disks.oracle.expect('data', [contentOn('n1')]);
    await restoreState();
    disks.released.clear();
    await run();
    expect(problemKinds()).toEqual(['volume-left-behind']);
    await expectLiveOnSource();
  });
});

test.each(['inspect', 'prepare', 'copy', 'stop', 'finish'])(
  'a move that is cancelled in the step %s leaves no mark',
  async (step) => {
    await start();
    await moveUntil(step);
    await send('cancel');
    await expectLiveOnSource();
  },
);

test('a cancelled move back leaves the mark', async () => {
  await start();
  await send('move', { node: 'n2' });
  await moveUntil('finish', 'n1');
  await send('cancel');
  expect([nodesOf(), markOn('n1')]).toEqual([['n2'], 'n2']);
});

test('a tracked directory is never marked, so it can be adopted back and forth', async () => {
  const id = directoryName('/srv/app');
  await start({
    Labels: { 'natswarm.directories': '/srv/app' },
    task: {
      ContainerSpec: {
        Image: 'app:1',
        Mounts: [{ Type: 'bind', Source: '/srv/app', Target: '/app' }],
      },
    },
  });
  await expect(send('move', { id, node: 'n2' })).rejects.toThrow('a move takes only volumes along');
  for (const node of ['n2', 'n1']) {
    await update(replicas(0));
    disks.on(node).data.set(id, contentOn(node === 'n2' ? 'n1' : 'n2', id));
    await adopt(node, id);
    await update(replicas(1));
    expect([nodesOf(), markOn('n1', id), markOn('n2', id)]).toEqual([[node], undefined, undefined]);
  }
});

test.each([
  { hostname: 'two\u001b[2J' },
  { hostname: 'x'.repeat(10_000) },
  { nodeId: 7 },
  { at: -1 },
  { at: latestTime + 1 },
  { at: 0.5 },
])('a malformed mark is no request, and counts as absent in a report (%#)', (damage) => {
  const good = { nodeId: 'n2', hostname: 'two', at: 1 };
  const read = (mark: object): readonly unknown[] => [
    storageAskFrom({ ask: 'mark', term: { generation: 1, epoch: 1 }, volume: 'data', mark })?.ask,
    readAs(storageReplies.measure, { sizes: [1], contents: [{ mark }] })?.contents,
  ];
  expect(read(good)).toEqual(['mark', [{ mark: good }]]);
  expect(read({ ...good, ...damage })).toEqual([undefined, [{ mark: undefined }]]);
});
