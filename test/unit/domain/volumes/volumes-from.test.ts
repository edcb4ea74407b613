import { beforeEach, expect, test } from '@jest/globals';
import { Fault } from '../../../../domain/errors.ts';
import { proxyLevel } from '../../../../domain/format/levels.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import type { Labels } from '../../../../domain/model/spec.ts';
import { anonymousVolumeName } from '../../../../domain/spec/volume-labels.ts';
import { isWanted } from '../../../../domain/task-state.ts';
import { tasksUsing } from '../../../../domain/volumes/claims.ts';
import { clusterOf, replicas, type SpecPatch, specOf, type World } from '../orchestrate/world.ts';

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
    task: { ContainerSpec: { Image: 'app:1', Labels: labels }, ...task },
  });
  world.send('service.create', { spec }, { newId: () => name });
  world.run(1_000);
}

const wanted = (name: string): Task[] => world.tasks(name).filter((one) => isWanted(one.desired));
const places = (): string[] => wanted('web').map(({ nodeId, status }) => status.err ?? nodeId);

/** Starts `db`, whose image declares /data. */
function createDb(patch: SpecPatch): void {
  create('db', shared, patch);
  const container = { id: 'c', pid: 1, exitCode: 0, volumes: ['/data'] };
  for (const { id, status } of wanted('db'))
    world.apply([{ op: 'patch', kind: 'task', id, fields: { status: { ...status, container } } }]);
  world.run(1_000);
}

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
  expect(places()).toEqual([expect.stringContaining('the volumes of db are not on')]);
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

test('an older node, which would open the port on all addresses, gets no task', () => {
  const description = { ...world.store.node('n1')!.description!, featureLevel: proxyLevel };
  world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { description } }]);
  create('web', { 'natswarm.publish.bind-host-ports': '80:80/tcp=127.0.0.1' }, on('n1'));
  expect(places()).toEqual([expect.stringContaining('too old')]);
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
