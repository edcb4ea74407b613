// The life of a volume's copies, through the real commands and reconcilers on simulated disks.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { localVolumeView } from '../../../../../api/view/local-volume.ts';
import { InvariantError } from '../../../../../domain/common/assert.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { VolumeHome } from '../../../../../domain/model/volume-home.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { newCopy, putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { planMeasurement } from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { Disks } from '../../../../sim/combination/disks.ts';
import { range } from '../../../../support/tier.ts';
import {
  clusterOf,
  forever,
  replicas,
  type SpecPatch,
  specOf,
  type World,
} from '../planners/world.ts';

let world: World;
let disks: Disks;

async function run(rounds = 10): Promise<void> {
  for (const _ of range(0, rounds)) {
    world.run(4_000);
    await disks.work();
  }
}

async function create(
  name: string,
  volumes: readonly string[],
  { task, ...patch }: SpecPatch = {},
): Promise<void> {
  const Mounts = volumes.map((Source, i) => ({ Type: 'volume', Source, Target: `/${i}` }) as const);
  const spec = specOf(name, {
    Labels: { 'natswarm.volumes': 'pinned' },
    ...patch,
    task: { ContainerSpec: { Image: 'app:1', Mounts }, ...task },
  });
  world.send('service.create', { spec }, { newId: () => name });
  await run(2);
}

async function send(verb: string, body: object = {}): Promise<unknown> {
  const result = world.send(`home.${verb}`, { id: 'data', ...body });
  await run();
  return result;
}

async function scale(count: number): Promise<void> {
  world.request('db', replicas(count));
  await run(2);
}

const home = (id = 'data'): VolumeHome => world.store.get('home', id)!;
const shown = () => localVolumeView(world.store, home());
const copies = (): string[] =>
  shown()
    .Copies.map(({ NodeID, State }) => `${NodeID} ${State}`)
    .sort();
const contentOn = (node: string, name = 'data'): string | undefined =>
  disks.on(node).data.get(name);
const backUp = (): Promise<unknown> => send('backup', { secret: 'restic', method: 'stop' });

function restore(body: object = {}): Promise<unknown> {
  disks.oracle.expect('data', disks.repositories.texts());
  return send('restore', { overwrite: true, ...body });
}

beforeEach(async () => {
  world = clusterOf(3);
  disks = new Disks(world);
  world.onApplied = (applied) => disks.observe(applied);
  world.fate = (task) => disks.fateOf(task) ?? forever;
  const Data = btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x');
  world.send('secret.create', { spec: { Name: 'restic', Data } });
  await create('db', ['data']);
});

describe('after the removal of the service and of its volume', () => {
  const expected = (name: string): unknown =>
    [...world.store.tasksOfService(name)][0]?.localVolumes;
  const measureAfter = (ms: number): unknown =>
    world.apply(planMeasurement(world.store, home(), () => undefined, world.now + ms));

  beforeEach(async () => {
    world.send('service.remove', { id: 'db' });
    await run(2);
    disks.remove('n1', 'data');
    await run();
  });

  test('a week later, the next task is told that there was a volume, unlike that of a new volume', async () => {
    measureAfter(7 * 86_400_000);
    expect(copies()).toEqual([]);
    disks.oracle.expect('data', ['']);
    await create('again', ['data', 'new']);
    expect(expected('again')).toEqual([{ name: 'data', isRequired: false }]);
    expect(home().wasDeleted).toBeUndefined();
  });

  test('only the mark stays, and that expires too', () => {
    world.apply([putHome({ ...home(), backup: { warning: 'old' } })]);
    measureAfter(limits.emptyHomeRetentionMs + 1);
    expect([home().wasDeleted, shown().Warnings]).toEqual([true, []]);
    measureAfter(limits.deletedHomeRetentionMs + 1);
    expect(home()).toBeUndefined();
  });

  test('the mark gives way when the swarm has many volumes', () => {
    world.apply(
      range(0, limits.volumeHomesMax / 2).map((n) => putHome({ id: `v${n}`, copies: [] })),
    );
    measureAfter(limits.emptyHomeRetentionMs + 1);
    expect(home()).toBeUndefined();
  });
});

describe.each([
  ['adopted', (): Promise<unknown> => send('adopt', { node: 'n1' })],
  ['restored', (): Promise<unknown> => restore({ node: 'n1' })],
])('a released volume that was %s at 0 replicas, and deleted before a task used it', (_, fill) => {
  const states = (): string[] =>
    world
      .tasks('db')
      .filter(({ desired }) => desired === 'running')
      .map(({ status }) => status.state);

  beforeEach(async () => {
    await backUp();
    await scale(0);
    await send('release');
    await fill();
    disks.remove('n1', 'data');
    await run();
  });

  test('is missing, and its pinned task waits until it is released again', async () => {
    await scale(1);
    expect([copies().includes('n1 missing'), states()]).toEqual([true, ['pending']]);
    disks.oracle.expect('data', ['']);
    await send('release');
    expect(states()).toEqual(['running']);
  });

  test('is forgotten with its service', async () => {
    world.send('service.remove', { id: 'db' });
    await run();
    expect(copies()).not.toContain('n1 missing');
  });
});

describe('after a move from n1 to n2, at 0 replicas', () => {
  beforeEach(async () => {
    await send('move', { node: 'n2' });
    await scale(0);
  });

  test('a prune deletes the old copy', async () => {
    await send('prune');
    expect([copies(), contentOn('n1')]).toEqual([['n2 live'], undefined]);
  });

  test('a move back leaves one old copy', async () => {
    await send('move', { node: 'n1' });
    expect([copies(), [...disks.on('n1').data.keys()]]).toEqual([
      ['n1 live', 'n2 moved'],
      ['data'],
    ]);
  });

  test.each<[string, () => unknown, string]>([
    ['emptied', () => disks.on('n2').data.set('data', ''), 'is empty on node n2'],
    [
      'created again',
      () => [disks.remove('n2', 'data'), disks.on('n2').data.set('data', 'new;')],
      'other data',
    ],
  ])('a prune keeps the old copy if the home was %s', async (_, damage, why) => {
    damage();
    await send('prune');
    expect([contentOn('n1'), shown().Copies[0]?.Error]).toEqual([
      expect.any(String),
      expect.stringContaining(why),
    ]);
  });

  test('a prune of the moved copy is refused if that is no longer what it is', async () => {
    disks.remove('n2', 'data');
    disks.on('n2').data.set('data', 'new;');
    await run();
    expect(() => world.send('home.prune', { id: 'data', node: 'n1', expect: 'moved' })).toThrow(
      'abandoned now',
    );
  });

  test('no repetition of a prune deletes the only data, and its task waits for a release', async () => {
    disks.remove('n2', 'data');
    disks.on('n2').data.set('data', '');
    await send('prune');
    await expect(send('prune')).rejects.toThrow('missing');
    await scale(1);
    expect([copies(), contentOn('n2')]).toEqual([['n1 moved', 'n2 missing'], '']);
    world.node('n3', { spec: { Availability: 'drain' } });
    disks.oracle.expect('data', ['']);
    await send('release');
    expect(copies()).toEqual(['n1 replaced', 'n2 live']);
  });

  test('a move back keeps what someone has written to the old copy', async () => {
    disks.on('n1').data.set('data', 'by hand;');
    await send('move', { node: 'n1' });
    expect(copies()).toEqual(['n1 live', 'n1 replaced', 'n2 moved']);
  });

  test('a prune that has waited for its node is withdrawn when the home is lost meanwhile', async () => {
    world.lose('n1');
    await send('prune');
    world.lose('n2');
    world.back('n1');
    await run();
    expect(copies()).toEqual(['n1 moved', 'n2 live']);
  });

  test('a prune leaves a volume alone that someone has made in place of the old copy', async () => {
    disks.remove('n1', 'data');
    disks.on('n1').data.set('data', 'theirs;');
    await send('prune');
    expect([copies(), contentOn('n1')]).toEqual([['n1 found', 'n2 live'], 'theirs;']);
  });

  test('a deleted home raises an alert with the way back, and an empty volume does not end that', async () => {
    disks.remove('n2', 'data');
    await run();
    disks.on('n2').data.set('data', '');
    await scale(1);
    await run();
    expect(problems({ view: world.store }, world.now)[0]).toMatchObject({
      kind: 'volume-unavailable',
      why: expect.stringContaining('volume adopt data --node n1'),
    });
    expect(contentOn('n2')).toBe('');
  });

  test('a restore makes the old copy more than a moved one, which a plain prune would delete', async () => {
    await backUp();
    await restore();
    expect(copies()).toEqual(['n1 replaced', 'n2 live', 'n2 replaced']);
  });

  test.each<[string, (old: VolumeHome) => VolumeHome['copies']]>([
    ['a home', ({ copies }) => copies.map((copy) => ({ ...copy, isPruned: true }))],
    [
      'without a request',
      ({ copies }) =>
        copies.map((copy) =>
          copy.state === 'moved' ? { ...copy, erasingAt: 1 } : { ...copy, seenAt: 1 },
        ),
    ],
  ])('no commit erases %s', (_, copiesOf) => {
    expect(() => world.apply([putHome({ ...home(), copies: copiesOf(home()) })])).toThrow(
      InvariantError,
    );
  });

  test('no commit erases a copy without a confirmed home', () => {
    world.send('home.prune', { id: 'data' });
    const copies = home().copies.map((copy) => (copy.isPruned ? { ...copy, erasingAt: 1 } : copy));
    expect(() => world.apply([putHome({ ...home(), copies })])).toThrow(InvariantError);
  });
});

test('an anonymous volume is not an orphan while a service without replicas mounts it', async () => {
  const id = 'old.1-d.12345678';
  disks.on('n3').data.set(id, 'rows;');
  world.apply([
    putHome({ id, anonymousOf: 'old.1', copies: [newCopy(world.store, 'n3', 'live')] }),
  ]);
  await create('heir', [id], { ...replicas(0), Labels: { 'natswarm.volumes': 'any' } });
  await send('prune', { id });
  expect([localVolumeView(world.store, home(id)).Orphaned, contentOn('n3', id)]).toEqual([
    false,
    'rows;',
  ]);
  world.send('service.remove', { id: 'heir' });
  disks.oracle.acceptLoss('rows;');
  await send('prune', { id });
  expect(contentOn('n3', id)).toBeUndefined();
});

test('the moved copy of an orphan is kept while it is the only one, unless the user gives the volume up', async () => {
  const id = 'old.1-d.12345678';
  disks.on('n3').data.set(id, 'rows;');
  const moved = newCopy(world.store, 'n3', 'moved');
  world.apply([putHome({ id, anonymousOf: 'old.1', copies: [moved] })]);
  await expect(send('prune', { id, node: 'n3', expect: 'moved' })).rejects.toThrow('the only one');
  expect(contentOn('n3', id)).toBe('rows;');
  disks.oracle.acceptLoss('rows;');
  await send('prune', { id, node: 'n3' });
  expect(contentOn('n3', id)).toBeUndefined();
});

describe.each(['restore', 'import'])('%s', (verb) => {
  const body = { id: 'data', secret: 'restic', overwrite: true };
  const only = (node: string) => ({ task: { Placement: { Constraints: [`node.id==${node}`] } } });

  test('refuses a node that a constraint excludes, also before the volume has a home', async () => {
    world.request('db', only('n1'));
    expect(() => world.send(`home.${verb}`, { ...body, node: 'n2' })).toThrow(
      'db could not run on node n2',
    );
    await create('new', ['fresh'], { ...replicas(0), ...only('n1') });
    expect(() => world.send(`home.${verb}`, { ...body, id: 'fresh', node: 'n2' })).toThrow(
      'could not run',
    );
  });

  test('works in place on a drained node', () => {
    world.node('n1', { spec: { Availability: 'drain' } });
    world.send(`home.${verb}`, body);
    expect(home().transfer?.to).toBe('n1');
  });

  test('does not part the volumes of a service, unless their node is lost', async () => {
    await create('two', ['data', 'wal']);
    expect(() => world.send(`home.${verb}`, { ...body, node: 'n2' })).toThrow(
      'also needs volume wal',
    );
    world.lose('n1');
    expect(world.send(`home.${verb}`, { ...body, node: 'n2' })).toMatchObject({
      warnings: [expect.stringContaining('also needs volume wal')],
    });
  });

  test('takes "to" for "node"', () => {
    expect(() => world.send(`home.${verb}`, { ...body, to: 'n3', node: 'n2' })).toThrow(
      'different nodes',
    );
    world.send(`home.${verb}`, { ...body, to: 'n3' });
    expect(home().transfer?.to).toBe('n3');
  });
});

test('repeated restores keep a bounded number of replaced sets, among them the first', async () => {
  await backUp();
  await scale(0);
  const original = contentOn('n1');
  for (const _ of range(0, limits.replacedCopiesMax + 2)) await restore();
  const [, ...spares] = disks.on('n1').data.values();
  expect([spares.length, spares[0]]).toEqual([limits.replacedCopiesMax, original]);
});

test('spares are bounded', () => {
  const spares = range(0, limits.volumeSparesMax).map((n) => ({
    ...newCopy(world.store, 'n3', 'staged'),
    volume: `s${n}`,
  }));
  world.apply([putHome({ ...home(), copies: [...home().copies, ...spares] })]);
  expect(() => world.send('home.move', { id: 'data', node: 'n2' })).toThrow(
    'too many leftover copies',
  );
});

test('the last backup follows a move and a restore, but not a release', async () => {
  await backUp();
  await send('move', { node: 'n2' });
  await restore();
  expect(shown().LastBackupAt).toBeDefined();
  world.lose('n2');
  disks.oracle.expect('data', ['']);
  await send('release');
  await backUp();
  expect([shown().LastBackupAt, disks.repositories.texts().length]).toEqual([undefined, 1]);
});

test('the consent to a new history ends with the run that it was given for', async () => {
  await backUp();
  world.fate = () => ({ fails: 'preparing' });
  const terms = () => [...world.store.list('task')].flatMap(({ backup }) => backup ?? []).at(-1);
  world.send('home.backup', { id: 'data', newHistory: true });
  const given: unknown[] = [];
  const observe = world.onApplied;
  world.onApplied = (applied) => [observe(applied), given.push(terms())];
  await run();
  expect(given).toContainEqual(
    expect.objectContaining({ isRepositoryUsed: false, mayBranch: true }),
  );
  await send('backup');
  expect(terms()).toMatchObject({ isRepositoryUsed: true, mayBranch: false });
});

test('when the users of a shared volume leave its lost home one by one, the moved copy is no longer outdated', async () => {
  const Labels = { 'natswarm.volumes': 'prefer' };
  world.request('db', { Labels });
  await create('second', ['data'], { Labels });
  await send('move', { node: 'n2' });
  world.node('n1', { spec: { Availability: 'pause' } });
  disks.oracle.expect('data', ['']);
  world.lose('n2');
  await run();
  expect(copies()).toEqual(['n1 replaced', 'n2 abandoned', 'n3 live']);
});

test('a move does not take an empty volume for the one that was deleted a moment ago', async () => {
  await scale(0);
  disks.remove('n1', 'data');
  disks.createEmpty('n1', 'data');
  await send('move', { node: 'n2' });
  expect([copies(), shown().LastTransfer?.Error]).toEqual([
    ['n1 missing'],
    expect.stringContaining('created again'),
  ]);
});

describe('the data that an unfinished move has received', () => {
  beforeEach(async () => {
    world.request('db', { Labels: { 'natswarm.volumes': 'prefer' } });
    await run(2);
    world.send('home.move', { id: 'data', node: 'n2' });
    for (const _ of range(0, 10)) if (home().transfer?.step !== 'copy') await run(1);
    expect(copies()).toEqual(['n1 live', 'n2 partial']);
  });

  test('is erased after a cancellation, because the source has it too', async () => {
    await send('cancel');
    expect(copies()).toEqual(['n1 live']);
  });

  test('is kept if the task has left for an empty volume meanwhile, which proves nothing', async () => {
    world.node('n2', { spec: { Availability: 'pause' } });
    world.node('n1', { spec: { Availability: 'drain' } });
    world.run(30_000);
    expect(copies()).toEqual(['n1 abandoned', 'n2 partial', 'n3 live']);
    world.lose('n1');
    await run();
    expect([copies(), home().transfer]).toEqual([
      ['n1 abandoned', 'n2 partial', 'n3 live'],
      undefined,
    ]);
  });
});
