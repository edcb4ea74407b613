// Nodes and swarms that are older than the last release. test/cluster/upgrade-releases.test.ts has the released programs.

import { describe, expect, test } from '@jest/globals';
import { helloReplyFrom } from '../../bus/protocol.ts';
import { subjects } from '../../bus/subjects.ts';
import { floorLevel, levelOf, newestLevel } from '../../domain/store/format/levels.ts';
import type { Node } from '../../domain/model/objects.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { type Change, patchNode, patchOf } from '../../domain/store/changes.ts';
import { Calm } from './calm.ts';
import type { SimHost } from './world/daemon.ts';

const oldLevel = floorLevel - 2;
const minute = 60_000;

async function swarm(managers: number): Promise<Calm> {
  const calm = new Calm(1, managers, [1, 5]);
  await calm.start();
  calm.mayBeDown = true;
  return calm;
}

const workerOf = ({ cluster }: Calm): SimHost => cluster.hosts.at(-1) as SimHost;
const nodeOf = ({ cluster }: Calm, { id }: SimHost): Node => cluster.audit.store.node(id) as Node;

function install(host: SimHost, featureLevel: number): void {
  host.kill();
  host.featureLevel = featureLevel;
  host.start();
}

const problemsOf = ({ cluster }: Calm): readonly string[] =>
  problems({ view: cluster.audit.store }, cluster.wallNow())
    .filter(({ severity }) => severity !== 'notice')
    .map(({ name, what, why }) => `${name} ${what}. ${why}`);

describe('a worker below the floor', () => {
  test('keeps its tasks through leader changes, asks for an upgrade, and returns with it', async () => {
    const calm = await swarm(3);
    const { cluster } = calm;
    const worker = workerOf(calm);
    install(worker, oldLevel);
    for (let round = 0; round < 3; round++) {
      await cluster.run(4 * minute);
      install(cluster.leader as SimHost, newestLevel);
    }
    await cluster.run(minute);
    expect(nodeOf(calm, worker).status.state).toBe('down');
    expect(problemsOf(calm)).toEqual([
      expect.stringMatching(/needs an upgrade.*upgrade this node/),
    ]);
    install(worker, newestLevel);
    await calm.isWell();
    expect(problemsOf(calm)).toEqual([]);
    expect(nodeOf(calm, worker).refusedAt).toBeUndefined();
  });

  test('keeps its tasks while the only manager is off for longer than the stop grace', async () => {
    const calm = await swarm(1);
    const [manager, worker] = [calm.cluster.leader as SimHost, workerOf(calm)];
    install(worker, oldLevel);
    await calm.cluster.run(minute);
    manager.kill();
    await calm.cluster.run(20 * minute);
    manager.start();
    await calm.cluster.run(2 * minute);
    install(worker, floorLevel);
    await calm.isWell();
  });

  test('costs one record a minute, however often it asks', async () => {
    const calm = await swarm(1);
    const { cluster } = calm;
    install(workerOf(calm), oldLevel);
    await cluster.run(minute);
    const before = cluster.audit.store.index;
    await cluster.run(10 * minute);
    expect(cluster.audit.store.index - before).toBeLessThanOrEqual(10);
  });
});

test('the reply to a hello has the level of the leader', async () => {
  const calm = await swarm(1);
  const worker = workerOf(calm);
  const { description } = nodeOf(calm, worker);
  const hello = { session: 'another', description, featureLevel: floorLevel };
  const reply = worker.agentBus?.request(subjects.agent(worker.id, 'hello'), hello, 1_000);
  await calm.cluster.run(1_000);
  expect(helloReplyFrom(await reply)).toMatchObject({ ok: true, featureLevel: newestLevel });
});

describe('a swarm below the floor', () => {
  /** Stores the levels of an old release, and hides the managers' own from each other until the returned function is called. */
  async function age({ cluster }: Calm): Promise<() => void> {
    const view = cluster.audit.store;
    const changes: readonly Change[] = [
      patchOf('cluster', view.cluster()?.id ?? '', { featureLevel: oldLevel }),
      ...[...view.list('node')].flatMap(({ id, manager }) =>
        manager ? patchNode(id, { manager: { ...manager, featureLevel: oldLevel } }) : [],
      ),
    ];
    void cluster.leader?.manager?.propose(() => ({ changes, result: undefined }));
    await cluster.run(1_000);
    let isHidden = true;
    for (const { managerBus: bus } of cluster.managers) {
      if (bus === undefined) continue;
      const request = bus.request.bind(bus);
      bus.request = async (subject, body, timeoutMs) => {
        const reply = await request(subject, body, timeoutMs);
        const isVote = isHidden && subject.endsWith('canvass');
        return isVote ? { ...(reply as object), featureLevel: undefined } : reply;
      };
    }
    return () => (isHidden = false);
  }

  test('a follower refuses commands with the remedy', async () => {
    const calm = await swarm(3);
    await age(calm);
    const follower = calm.cluster.managers.find(({ isLeading }) => !isLeading);
    const outcome = follower?.command('service.remove', { id: 'some' });
    await calm.cluster.run(1_000);
    expect(await outcome).toMatchObject({
      message: expect.stringMatching(`feature level ${oldLevel}.*natswarm node upgrade`),
    });
  });

  test('not even a named successor leads before a majority is upgraded, and its first record raises the level', async () => {
    const calm = await swarm(3);
    const { cluster } = calm;
    const upgrade = await age(calm);
    const { store } = cluster.audit;
    const leader = cluster.leader as SimHost;
    leader.stop();
    await cluster.run(20_000);
    expect(cluster.leader).toBeUndefined();
    expect(levelOf(store.cluster())).toBe(oldLevel);
    const last = store.index;
    upgrade();
    await cluster.run(5_000, () => store.index > last);
    expect([store.index, levelOf(store.cluster())]).toEqual([last + 1, floorLevel]);
    leader.start();
    await calm.isWell();
  });
});
