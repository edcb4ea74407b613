import { beforeEach, describe, expect, test } from '@jest/globals';
import { Fault } from '../../../../../domain/common/errors.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { Labels } from '../../../../../domain/model/spec.ts';
import { anonymousVolumeName } from '../../../../../domain/spec/labels/volume.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import {
  isOrphanedVolume,
  tasksUsing,
} from '../../../../../domain/orchestration/volume-placement/claims.ts';
import { advanceTransfer } from '../../../../../domain/volumes/transfers/transfer.ts';
import {
  clusterOf,
  forever,
  replicas,
  type SpecPatch,
  specOf,
  type World,
} from '../planners/world.ts';

let world: World;
beforeEach(() => {
  world = clusterOf(3);
});

const shared = { 'natswarm.volumes.shared': 'true' };
const fromDb = { 'natswarm.volumes.from': 'db:ro' };
const everywhere = { Mode: { Global: {} } };
const on = (node: string): SpecPatch => ({
  task: { Placement: { Constraints: [`node.id==${node}`] } },
});

function create(name: string, labels: Labels, { task, ...patch }: SpecPatch = {}): void {
  const spec = specOf(name, {
    Labels: { 'natswarm.volumes.anonymous': 'keep' },
    ...patch,
    task: { ...task, ContainerSpec: { Image: 'app:1', Labels: labels, ...task?.ContainerSpec } },
  });
  world.send('service.create', { spec }, { newId: () => name });
  world.run(1_000);
}

const wanted = (name: string): Task[] => world.tasks(name).filter((one) => isWanted(one.desired));
const places = (): string[] => wanted('web').map(({ nodeId, status }) => status.err ?? nodeId);

/** From now on, the containers of `db` report an anonymous volume at /data. */
function declareVolume(): void {
  const container = { id: 'c', pid: 1, exitCode: 0, volumes: ['/data'] };
  world.onApplied = () => {
    const task = world.tasks('db').find((one) => one.runningAt && !one.status.container);
    if (task === undefined) return;
    const fields = { status: { ...task.status, container } };
    world.apply([{ op: 'patch', kind: 'task', id: task.id, fields }]);
  };
}

/** Starts `db`, whose image declares /data. */
function createDb(patch: SpecPatch): void {
  declareVolume();
  create('db', shared, patch);
}

const volume = 'db.1-data.db';
/** Without the empty spares that transfers leave. */
const copies = (): string[] =>
  world.store
    .get('home', volume)!
    .copies.filter((copy) => copy.volume === undefined)
    .map(({ nodeId, state, isPruned }) => `${nodeId} ${isPruned ? 'pruned' : state}`)
    .sort();
const running = (name: string): string[] =>
  world.tasks(name).flatMap(({ nodeId, status }) => (status.state === 'running' ? nodeId : []));
const mounting = (): string[] =>
  wanted('web').flatMap(({ nodeId, volumesFrom }) => (volumesFrom ? nodeId : []));

/** Completes a transfer, and checks that no task has the volume open during the final copy. */
function transfer(verb: string, body: object, id = volume): void {
  world.send(`home.${verb}`, { id, ...body });
  for (let i = 0; i < 10; i++) {
    const current = world.store.get('home', id)?.transfer;
    if (current === undefined) return;
    if (current.step === 'finish') expect(mounting()).toEqual([]);
    const done = { isDone: true, displaced: { isEmpty: true } };
    const reports = new Map([...world.store.list('home')].map((home) => [home.id, done]));
    world.apply(advanceTransfer(world.store, current, reports, world.now));
    world.run(10_000);
  }
  throw new Error('the transfer has not ended');
}

const createSecret = (): unknown =>
  world.send('secret.create', {
    spec: { Name: 'restic', Data: btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x') },
  });
const withPolicy = (policy: string): SpecPatch => ({
  Labels: { 'natswarm.volumes': policy, 'natswarm.volumes.anonymous': 'keep' },
});
const withNamed = (policy: string): SpecPatch => ({
  ...withPolicy(policy),
  task: {
    ContainerSpec: { Image: 'app:1', Mounts: [{ Type: 'volume', Source: 'named', Target: '/n' }] },
  },
});

/** `db` exits, and is not restarted. */
function exiting(patch: SpecPatch): SpecPatch {
  world.fate = ({ serviceName }) =>
    serviceName === 'db' ? { runsMs: 500, ends: 'complete' } : forever;
  return { ...patch, task: { ...patch.task, RestartPolicy: { Condition: 'none' } } };
}

describe.each<[string, () => SpecPatch, SpecPatch]>([
  ['has exited', () => exiting({}), {}],
  ['runs', () => ({}), {}],
  ['has exited and has a named volume', () => exiting(withNamed('pinned')), withNamed('pinned')],
  ['has exited, and a user with the policy any', () => exiting({}), withPolicy('any')],
])('with a source that %s', (_, source, web) => {
  beforeEach(() => {
    createDb(source());
    create('web', fromDb, web);
    createSecret();
  });

  test('tasks follow a move, and stay there through updates', () => {
    transfer('move', { node: 'n3' });
    expect(running('web')).toEqual(['n3']);
    for (const name of ['db', 'web']) {
      world.request(name, { image: 'app:2' });
      world.run(30_000);
      expect([running('web'), copies()]).toEqual([['n3'], ['n1 moved', 'n3 live']]);
    }
  });

  test('tasks wait while the home is drained, until the volume is moved', () => {
    world.node('n1', { spec: { Availability: 'drain' } });
    world.run(600_000);
    expect([running('web'), running('db'), copies()]).toEqual([[], [], ['n1 live']]);
    transfer('move', { node: 'n2' });
    expect(running('web')).toEqual(['n2']);
  });

  test('tasks wait for a lost home, and continue when it is back', () => {
    world.lose('n1');
    world.run(600_000);
    expect([places(), copies()]).toEqual([[expect.stringContaining('is down')], ['n1 live']]);
    world.back('n1');
    world.run(10_000);
    expect(places()).toEqual(['n1']);
  });

  test('tasks follow a restore, and do not return to the former home', () => {
    world.lose('n1');
    for (const { id } of [...world.store.list('home')].toReversed())
      transfer('restore', { node: 'n3', secret: 'restic' }, id);
    world.back('n1');
    world.run(30_000);
    expect([running('web'), copies()]).toEqual([['n3'], ['n1 replaced', 'n3 live']]);
  });

  test('tasks start on another node once a lost volume is released', () => {
    world.lose('n1');
    for (const { id } of world.store.list('home')) world.send('home.release', { id });
    world.run(30_000);
    expect([places(), copies()]).toEqual([['n2'], ['n1 replaced', 'n2 live']]);
  });

  test('a backup with --stop stops them until it has ended', () => {
    const report = world.report.bind(world);
    let runningDuringBackup: readonly string[] | undefined;
    let rounds = 0;
    // the backup reads the files while its task is starting, so that state lasts for some rounds
    world.report = (task, state) => {
      if (!task.serviceName.endsWith('backup') || state !== 'running') report(task, state);
      else if (++rounds === 30) {
        runningDuringBackup = [...running('web'), ...running('db')];
        report(task, 'complete');
      }
    };
    world.send('home.backup', { id: volume, secret: 'restic', method: 'stop' });
    world.run(10_000);
    expect(runningDuringBackup).toEqual([]);
    expect(running('web')).toEqual(['n1']);
  });

  test('a prune keeps the copy in use, also after the removal of the source', () => {
    transfer('move', { node: 'n3' });
    world.send('service.remove', { id: 'db' });
    world.run(10_000);
    world.send('home.prune', { id: volume });
    expect(copies()).toEqual(['n1 pruned', 'n3 live']);
    world.send('service.remove', { id: 'web' });
    world.run(10_000);
    expect(isOrphanedVolume(world.store, world.store.get('home', volume)!)).toBe(true);
  });
});

test('a moved named volume counts more than the node on which the source has exited', () => {
  create('db', shared, exiting(withNamed('prefer')));
  create('web', fromDb, withNamed('prefer'));
  transfer('move', { node: 'n3' }, 'named');
  expect(running('web')).toEqual(['n3']);
});

test('replicas that must be apart wait rather than split the volume', () => {
  createDb({});
  create('web', fromDb, { ...replicas(2), task: { Placement: { MaxReplicas: 1 } } });
  expect([running('web'), copies()]).toEqual([['n1'], ['n1 live']]);
});

test('a volume that the source gains gets no home on the node of a task that does not mount it', () => {
  create('db', shared, on('n2'));
  create('web', fromDb, on('n1'));
  declareVolume();
  world.request('db', { image: 'app:2' });
  world.run(30_000);
  expect(copies()).toEqual(['n2 live']);
});

test('after a move, a global service mounts the volume only on its new home', () => {
  createDb(exiting({}));
  create('web', fromDb, everywhere);
  expect(mounting()).toEqual(['n1']);
  transfer('move', { node: 'n3' });
  expect([mounting(), running('web').sort()]).toEqual([['n3'], ['n1', 'n2', 'n3']]);
});

test("all replicas mount the source's anonymous volumes on its node, and count as their users", () => {
  createDb(on('n2'));
  create('web', fromDb, replicas(3));
  const Source = anonymousVolumeName(wanted('db')[0]!, '/data');
  expect(places()).toEqual(['n2', 'n2', 'n2']);
  for (const { volumesFrom } of wanted('web'))
    expect(volumesFrom).toEqual([{ Type: 'volume', Source, Target: '/data', ReadOnly: true }]);
  expect(tasksUsing(world.store, Source, 'n2')).toHaveLength(4);
});

test('a task waits for its source, and then prefers its node', () => {
  create('web', fromDb, replicas(2));
  expect(places()).toEqual(Array(2).fill('waiting for service db to run'));
  create('db', shared, on('n3'));
  expect(places()).toEqual(['n3', 'n3']);
});

test('a task waits for a source that does not share its volumes yet', () => {
  create('db', {});
  create('web', fromDb);
  expect(places()).toEqual([expect.stringContaining('natswarm.volumes.shared=true')]);
});

test('a task waits rather than run without the anonymous volumes', () => {
  createDb(on('n2'));
  create('web', fromDb, on('n1'));
  expect(places()).toEqual([
    expect.stringContaining(`${volume} is on node n2, which does not fit`),
  ]);
});

test('a source without anonymous volumes may run on another node', () => {
  create('db', shared, on('n2'));
  create('web', fromDb, on('n1'));
  expect(places()).toEqual(['n1']);
});

test("a global service stays on its nodes, and gets the volumes on the source's node", () => {
  createDb(on('n2'));
  create('web', fromDb, everywhere);
  const mounts = wanted('web').map((one) => [
    one.nodeId,
    one.status.state,
    one.volumesFrom?.length,
  ]);
  expect(new Set(mounts)).toEqual(
    new Set([
      ['n1', 'running', undefined],
      ['n2', 'running', 1],
      ['n3', 'running', undefined],
    ]),
  );
});

test('a global source is used on a node that the constraints allow', () => {
  createDb(everywhere);
  create('web', fromDb, on('n2'));
  expect(wanted('web')).toMatchObject([{ nodeId: 'n2', volumesFrom: [{ Target: '/data' }] }]);
});

test.each<Labels>([
  { 'natswarm.volumes.from': 'web' },
  { 'natswarm.volumes.from': 'db:rx' },
  { 'natswarm.volumes.from': 'a,'.repeat(100) },
  { 'natswarm.volumes.shared': 'yes' },
  { 'natswarm.security-opt': 'systempaths=unconfined' },
  { 'natswarm.security-opt': 'label=colour:red' },
  { 'natswarm.publish.bind-host-ports': '80=127.0.0.1' },
  { 'natswarm.publish.bind-host-ports': '80:80/tcp=eth0' },
])('the container label %j is refused', (labels) => {
  expect(() => create('web', labels)).toThrow(Fault);
});
