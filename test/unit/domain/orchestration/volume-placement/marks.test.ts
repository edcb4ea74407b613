// A move marks its source, and a state that is restored from before the move does not start pinned tasks there.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { localVolumeView } from '../../../../../api/view/local-volume.ts';
import { storageRequestFrom, storageReplies } from '../../../../../bus/storage-bodies.ts';
import { readAs } from '../../../../../bus/wire.ts';
import { latestTime } from '../../../../../domain/model/volume-home.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { replicas } from '../planners/world.ts';
import {
  adopt,
  backUpState,
  contentOn,
  create,
  disks,
  expectLiveOnSource,
  home,
  markOn,
  mounting,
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
  waitOf,
  world,
} from './marked-moves.ts';

beforeEach(newSwarm);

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
    const backup = { secret: 'restic', method: 'live' };
    await expect(send('backup', backup)).rejects.toThrow('adopt data --node n2');
    await send('backup', { ...backup, schedule: '* * * * *' });
    expect(disks.repositories.texts()).toEqual([]);
  });

  test('the list of volumes warns of the outdated copy until a user has chosen', async () => {
    await start();
    await restoreAfterMove();
    expect(localVolumeView(world.store, home()).Warnings).toEqual([waitOf()]);
    await send('adopt', { node: 'n2' });
    expect(localVolumeView(world.store, home()).Warnings.join()).not.toContain('was moved');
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
    storageRequestFrom({ ask: 'mark', term: { generation: 1, epoch: 1 }, volume: 'data', mark })
      ?.ask,
    readAs(storageReplies.measure, { sizes: [1], contents: [{ mark }] })?.contents,
  ];
  expect(read(good)).toEqual(['mark', [{ mark: good }]]);
  expect(read({ ...good, ...damage })).toEqual([undefined, [{ mark: undefined }]]);
});
