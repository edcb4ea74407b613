// Sequences that once lost data, judged by the oracle of the combination test.

import { beforeEach, expect, test } from '@jest/globals';
import { range } from '../support/tier.ts';
import { replicas } from '../unit/domain/orchestration/planners/world.ts';
import { Scenario } from './combination/scenario.ts';
import { listedCopies, volumeCommands } from './combination/volume-steps.ts';

const id = 'data-1';
let scenario: Scenario;

const copies = (): string[] =>
  listedCopies(scenario, id)
    .map(({ NodeID, State }) => `${NodeID} ${State}`)
    .sort();
const running = (): string[] =>
  scenario.world
    .tasks('web')
    .flatMap(({ status, desired, nodeId }) =>
      status.state === 'running' && desired === 'running' ? nodeId : [],
    );

async function scale(count: number): Promise<void> {
  scenario.world.request('web', replicas(count));
  await scenario.run(10_000);
}

/** Moves the volume until the step is next; to the end without one. */
async function move(node: string, step?: string): Promise<void> {
  const present = () => scenario.world.store.get('home', id)?.transfer?.step;
  volumeCommands.move(scenario, id, node);
  for (const _ of range(0, 20)) if (present() !== step) await scenario.run(4_000);
  expect(present()).toBe(step);
}

beforeEach(async () => {
  const plain = { canaries: 0, hasCheck: false, hasJob: false, hasWindow: false };
  scenario = new Scenario(1, { ...plain, autoscales: false, isGlobal: false, policy: 'pinned' });
  await scale(1);
  expect(copies()).toEqual(['n2 live']);
});

test('the first pass of a move survives the source, and can be adopted', async () => {
  await move('n3', 'stop');
  scenario.destroy('n2');
  await scenario.run(60_000);
  expect(copies()).toEqual(['n2 live', 'n3 staged']);
  volumeCommands.adopt(scenario, id, listedCopies(scenario, id)[1]!);
  await scenario.run(30_000);
  expect([running(), copies()]).toEqual([['n3'], ['n2 replaced', 'n3 live']]);
});

test('a retained copy survives a move back that loses its source', async () => {
  await move('n3');
  await move('n2', 'copy');
  scenario.destroy('n3');
  await scenario.run(60_000);
  expect(copies()).toContain('n2 moved');
});

test('a prune keeps the old copy if the home was deleted a moment ago', async () => {
  await move('n3');
  await scale(0);
  scenario.disks.remove('n3', id);
  volumeCommands.prune(scenario, id, false);
  await scenario.run(10_000);
  expect(copies()).toEqual(['n2 moved', 'n3 missing']);
  expect(() => volumeCommands.prune(scenario, id, true)).toThrow('missing on node n3');
});

test('a task keeps waiting for a deleted volume after a failed restore', async () => {
  await scale(0);
  scenario.disks.remove('n2', id);
  await scale(1);
  volumeCommands.restore(scenario, id, 'n2', 'bad');
  await scenario.run(60_000);
  expect([running(), copies()]).toEqual([[], ['n2 missing']]);
});
