// A stale mark would strand a healthy database, so each way back to a marked copy must clear it.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { directoryName } from '../../../../../domain/orchestration/volume-placement/directories.ts';
import { replicas } from '../planners/world.ts';
import {
  adopt,
  backUpState,
  contentOn,
  disks,
  expectLiveOnSource,
  home,
  markOn,
  moveUntil,
  newSwarm,
  nodesOf,
  policy,
  problemKinds,
  restoreAfterMove,
  run,
  send,
  start,
  update,
  world,
} from './marked-moves.ts';

beforeEach(newSwarm);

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
