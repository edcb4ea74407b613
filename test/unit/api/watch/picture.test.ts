// The lines that readers get, held against the state: after all changes a reader has what a new one gets.

import { expect, jest, test } from '@jest/globals';
import { Picture } from '../../../../api/watch/picture.ts';
import { type CellState, cellState, type Whole } from '../../../../api/watch/rows.ts';
import type { ServiceDetails } from '../../../../dashboard/model/protocol.ts';
import { slotRows } from '../../../../dashboard/ui/slots.ts';
import { fromWhole, toWhole, withChanges } from '../../../../dashboard/model/state.ts';
import { nodeRows, serviceRows } from '../../../../cmd/top/rows.ts';
import { createTemplate, dispatch, templateWorld } from './template-world.ts';
import {
  clusterOf,
  randomOf,
  replicas,
  seconds,
  World,
} from '../../domain/orchestration/planners/world.ts';

const atOnce = (): undefined => undefined;

interface Seen {
  readonly world: World;
  /** What a reader has after all changes. */
  readonly look: () => Promise<Whole>;
}

/** A reader that has seen the world from its beginning. */
async function reader(world: World): Promise<Seen> {
  const picture = new Picture(world.store);
  const head = { index: 0, at: 0 };
  await picture.update(world.store, atOnce);
  const rest = {
    stream: 's',
    swarm: { id: '', hostname: '', version: '' },
    troubles: [],
    notices: [],
    load: [],
  };
  let state = fromWhole(structuredClone({ kind: 'whole', ...head, ...rest, ...picture.whole }));
  world.onApplied = (applied) => picture.note(applied);
  return {
    world,
    look: async () => {
      const changes = await picture.update(world.store, atOnce);
      state = withChanges(state, structuredClone({ kind: 'changes', ...head, ...changes }));
      return toWhole(state);
    },
  };
}

/** `service.slot@node: state` of each cell, by names. */
const cellsIn = ({ cells, services, nodes }: Whole): readonly string[] =>
  cells.service
    .flatMap((service, cell) => {
      if (service < 0) return [];
      const node = nodes[cells.node[cell] ?? -1]?.name ?? 'none';
      return [
        `${services[service]?.name}.${cells.slot[cell]}@${node}: ${stateName(cells.state[cell])}`,
      ];
    })
    .sort();
const stateName = (state: CellState | undefined): string =>
  Object.entries(cellState).find(([, value]) => value === state)?.[0] ?? 'unknown';

const rowsIn = ({ services, nodes }: Whole) =>
  [...services, ...nodes].filter((row) => row !== null).sort((a, b) => (a.id < b.id ? -1 : 1));

test('a restart changes a cell and adds none, an update shows who runs what', async () => {
  const seen = await reader(new World(2));
  const { world } = seen;
  const UpdateConfig = { Parallelism: 1, Delay: 10 * seconds, FailureAction: 'pause' } as never;
  world.create('web', { ...replicas(2), UpdateConfig });
  world.run(10_000);
  expect(cellsIn(await seen.look())).toEqual(['web.1@n1: runs', 'web.2@n2: runs']);
  world.update('web', { image: 'next' });
  world.run(1);
  const updating = cellsIn(await seen.look());
  expect(updating).toHaveLength(2);
  expect(updating.filter((cell) => cell.endsWith(': next'))).toHaveLength(1);
  expect(updating.filter((cell) => cell.endsWith(': last'))).toHaveLength(1);
  world.run(60_000);
  expect(cellsIn(await seen.look()).every((cell) => cell.endsWith(': runs'))).toBe(true);
});

test('tasks of a node that is down are shown there as lost, until it is back', async () => {
  const seen = await reader(new World(2));
  const { world } = seen;
  world.create('web', replicas(2));
  world.create('all', { Mode: { Global: {} } });
  world.run(10_000);
  world.lose('n2');
  world.run(120_000);
  expect(cellsIn(await seen.look())).toEqual([
    'all.0@n1: runs',
    'all.0@n2: lost',
    'web.1@n1: runs',
    'web.2@n1: runs',
    'web.2@n2: lost',
  ]);
  world.back('n2');
  world.run(120_000);
  const after = cellsIn(await seen.look());
  expect(after.filter((cell) => cell.endsWith(': lost'))).toEqual([]);
});

test('a task that no node takes waits, one that breaks at once has failed', async () => {
  const seen = await reader(new World(1));
  const { world } = seen;
  world.create('large', {
    task: { Resources: { Reservations: { MemoryBytes: 1e15 } } },
  });
  world.fate = () => ({ fails: 'starting' });
  world.create('broken', { task: { RestartPolicy: { Delay: 5e9 } } });
  world.run(7_000);
  expect(cellsIn(await seen.look())).toEqual(['broken.1@n1: failed', 'large.1@none: waits']);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'after any changes a reader has what a new one gets (seed %i)',
  async (seed) => {
    const random = randomOf(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
    const seen = await reader(new World(3));
    const { world } = seen;
    world.create('web', replicas(3));
    world.create('all', { Mode: { Global: {} } });
    const acts = [
      () => world.update('web', replicas(pick([0, 2, 5]))),
      () => world.update(pick(['web', 'all']), { image: `app:${pick([1, 2, 3])}` }),
      () => world.node(pick(['n1', 'n2']), { state: pick(['down', 'ready', 'unknown']) }),
      () => world.node('n3', { spec: { Availability: pick(['active', 'drain']) } }),
      () => world.store.service('more') ?? world.create('more', replicas(pick([1, 4]))),
      () => {
        if (world.store.service('more'))
          world.apply([{ op: 'delete', kind: 'service', id: 'more' }]);
      },
    ];
    for (let step = 0; step < 40; step++) {
      pick(acts)();
      world.run(pick([0, 100, 5_000, 60_000]));
      if (random() < 0.6) await seen.look();
    }
    const whole = await seen.look();
    const fresh = await (await reader(world)).look();
    expect(cellsIn(whole)).toEqual(cellsIn(fresh));
    expect(rowsIn(whole)).toEqual(rowsIn(fresh));
    expect(cellsIn(whole).length).toBeGreaterThan(0);
  },
);

test('a template has one row with the counts of its jobs, which stays until the template and its jobs are gone', async () => {
  const { world, look } = await reader(templateWorld());
  const top = async (): Promise<readonly string[]> =>
    serviceRows(fromWhole(await look())).map(
      ({ cells }) => `${cells[0]} ${cells[1]} ${cells.at(-1)}`,
    );
  const remove = (id = ''): void => world.apply([{ op: 'delete', kind: 'service', id }]);
  expect(await top()).toEqual(['render 0/0 template: no jobs']);

  const jobs = ['good', 'bad', 'a', 'b', 'c', 'd'].map((key) => dispatch(world, key));
  expect(await top()).toEqual(['render 0/0 template: 6 queued']);
  world.send('service.cancel', { id: jobs.at(-1) });
  world.run(1_000);
  const counts = '2 running, 1 queued, 1 failed, 1 succeeded, 1 cancelled';
  expect(await top()).toEqual([`render 2/2 template: ${counts}`]);
  // Earlier clients read only these fields.
  expect((await look()).services).toMatchObject([{ mode: 'replicated-job', wanted: 2, done: 1 }]);

  remove(world.store.serviceByName('render')?.id);
  expect(await top()).toEqual([`render 2/2 removed template: ${counts}`]);
  expect(cellsIn(await look())).toEqual(['render.3@n1: runs', 'render.4@n1: runs']);

  const template = createTemplate(world);
  expect(await top()).toEqual([`render 2/2 template: ${counts}`]);
  for (const id of [template, ...jobs]) remove(id);
  expect(await top()).toEqual([]);
  expect(cellsIn(await look())).toEqual([]);
});

test('each row of a job shows the task that Docker lists under that name', async () => {
  const { world, look } = await reader(clusterOf(1));
  world.create('job', { Mode: { ReplicatedJob: { MaxConcurrent: 3, TotalCompletions: 3 } } });
  world.run(1_000);
  const tasks = world
    .tasks('job')
    .map(({ id, slot, nodeId }) => ({ id, slot, node: nodeId, createdAt: 0, image: 'app:1' }));
  const rows = slotRows(fromWhole(await look()), 0, { tasks } as unknown as ServiceDetails);
  const slotOf = (id?: string) => tasks.find((task) => task.id === id)?.slot;
  expect(rows.map(({ name, task }) => [name, slotOf(task)])).toEqual([
    ['job.n1', 0],
    ['job.1', 1],
    ['job.2', 2],
  ]);
});

test('an ordinary job that becomes a template still has one row', async () => {
  const { world, look } = await reader(new World(1));
  world.create('job', { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } });
  await look();
  world.update('job', { Labels: { 'natswarm.job.parameters': '' } });
  expect((await look()).services).toMatchObject([{ id: 'job', jobs: { running: 0 } }]);
});

test('with 3,000 jobs, an update sends one row and reads no tasks of finished jobs', async () => {
  const world = templateWorld();
  const first = dispatch(world, 'good');
  world.run(1_000);
  const job = world.service(first);
  for (let i = 2; i < 3_000; i++) {
    const object = { ...job, id: `job${i}`, spec: { ...job.spec, Name: `render-${i}` } };
    world.apply([{ op: 'put', kind: 'service', object }]);
  }
  const picture = new Picture(world.store);
  await picture.update(world.store, atOnce);
  world.onApplied = (applied) => picture.note(applied);
  dispatch(world, 'last');
  const reads = jest.spyOn(world.store, 'tasksOfService');
  const { services } = await picture.update(world.store, atOnce);
  expect(services).toMatchObject([[0, { jobs: { queued: 1, succeeded: 2_999 } }]]);
  expect(reads).toHaveBeenCalledTimes(1);
});

test('a node counts its tasks that are stopping, but not those that were lost with it', async () => {
  const { world, look } = await reader(new World(2));
  const states = async () => nodeRows(fromWhole(await look())).map(({ cells }) => cells[1]);
  world.stopMs = () => 45_000;
  world.create('db', replicas(2));
  world.run(1_000);
  expect(await states()).toEqual(['ready', 'ready']);
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(44_000);
  expect(await states()).toEqual(['ready, drain, 1 stopping', 'ready']);
  world.run(2_000);
  expect(await states()).toEqual(['ready, drain', 'ready']);
  world.update('db', replicas(0));
  world.run(1_000);
  expect(await states()).toEqual(['ready, drain', 'ready, 2 stopping']);
  world.lose('n2');
  expect(await states()).toEqual(['ready, drain', 'down']);
});
