// A state that is restored from before a move finds the move's target, although no mark names it.

import { beforeEach, expect, test } from '@jest/globals';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { replicas } from '../planners/world.ts';
import {
  backUpState,
  disks,
  home,
  newSwarm,
  nodesOf,
  problemKinds,
  run,
  send,
  start,
  waitOf,
  world,
} from './marked-moves.ts';

beforeEach(newSwarm);

const advice = (node: string, id = 'data'): string =>
  `use the copy of its data on ${node}, which may be newer, with "natswarm volume adopt ${id} --node ${node}". Only if that data is lost, run "natswarm volume restore`;
const copies = (): readonly string[] => home().copies.map((one) => `${one.nodeId} ${one.state}`);

async function restoreAfterPrune(id = 'data', move: object = { node: 'n2' }): Promise<void> {
  const restoreState = backUpState();
  await send('move', { id, ...move });
  await send('prune', { id });
  await restoreState();
}

test('the task and the problem first advise the target of a move whose source was pruned', async () => {
  await start();
  await restoreAfterPrune();
  expect(copies()).toEqual(['n1 missing', 'n2 found']);
  expect(waitOf()).toContain(`is missing on its node n1: ${advice('n2')}`);
  expect(problemKinds()).toEqual(['volume-unavailable']);
  expect(JSON.stringify(problems({ view: world.store }, world.now))).toContain('data --node n2');
  await expect(send('prune')).rejects.toThrow(advice('n2'));
  await send('adopt', { node: 'n2' });
  expect([nodesOf(), copies(), problemKinds()]).toEqual([['n2'], ['n2 live'], []]);
});

test('the same holds for a kept anonymous volume', async () => {
  world.imageVolumes = () => ['/var/lib/postgresql/data'];
  await start({ task: { ContainerSpec: { Image: 'postgres:17' } } });
  const [{ id } = { id: '' }] = world.store.list('home');
  expect(home(id).anonymousOf).toBeDefined();
  await restoreAfterPrune(id);
  expect(waitOf()).toContain(advice('n2', id));
  await send('adopt', { id, node: 'n2' });
  expect(nodesOf()).toEqual(['n2']);
});

test('the target is found while the source is down, and after its removal', async () => {
  await start();
  const restoreState = backUpState();
  await send('move', { node: 'n2' });
  world.lose('n1');
  await restoreState();
  expect(waitOf()).toContain(`bring it back, ${advice('n2')}`);
  world.send('node.remove', { id: 'n1', force: true });
  await run();
  expect(waitOf()).toContain(`which was removed: ${advice('n2')}`);
});

test('the target comes before the source’s server that has joined again', async () => {
  await start();
  const restoreState = backUpState();
  await send('move', { node: 'n2' });
  await send('prune');
  world.lose('n1');
  await restoreState();
  world.addNode('n4', {}, 'n1');
  await run();
  expect(waitOf()).toContain(`which is down: bring it back, ${advice('n2')}`);
});

test('a target that was down is found when it returns', async () => {
  await start();
  const restoreState = backUpState();
  await send('move', { node: 'n2' });
  await send('prune');
  world.lose('n2');
  await restoreState();
  expect(copies()).toEqual(['n1 missing']);
  world.back('n2');
  await run();
  expect(waitOf()).toContain(advice('n2'));
});

test('a copy that a second move has left is not advised', async () => {
  await start();
  const restoreState = backUpState();
  await send('move', { node: 'n3' });
  await send('prune');
  await send('move', { node: 'n2' });
  await restoreState();
  expect(waitOf()).toContain(advice('n2'));
});

test('the adoption leaves the other home of a split volume alone', async () => {
  disks.oracle.allowSplit('data');
  await start(replicas(2));
  await restoreAfterPrune('data', { from: 'n1', node: 'n3' });
  expect(waitOf()).toContain(advice('n3'));
  await send('adopt', { node: 'n3' });
  expect(nodesOf()).toEqual(['n2', 'n3']);
});

test('a volume with other data is listed only when the home is gone, and is not called a copy of its data', async () => {
  await start();
  disks.on('n3').data.set('data', 'other');
  world.lose('n1');
  await run();
  expect(copies()).toEqual(['n1 live']);
  world.send('node.remove', { id: 'n1', force: true });
  await run();
  expect(copies()).toEqual(['n1 live', 'n3 found']);
  expect(waitOf()).not.toContain('may be newer');
});
