// Pull failures and a leader change while a release fetches its image.

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { releaseView } from '../../api/view/release.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { Release } from '../../domain/model/release.ts';
import { numberedReleasesOf } from '../../domain/releases/history.ts';
import { replicas } from '../unit/domain/orchestration/planners/world.ts';
import { service } from '../unit/domain/releases/world.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const image = 'steady:2';
/** These nodes share no images, so the search among them times out before the first pull. */
const searchMs = limits.imageSearchMs / 2;
let cluster: Cluster;

const release = (): Release => numberedReleasesOf(cluster.audit.store, 'shop').at(-1) as Release;
const finish = (): Promise<unknown> => cluster.run(300_000, () => release().outcome !== 'running');
const runningOn = (): readonly string[] =>
  [...cluster.audit.store.list('task')].flatMap(({ status, nodeId, spec }) =>
    status.state === 'running' && spec.ContainerSpec.Image === image ? nodeId : [],
  );

async function send(name: string, body: object): Promise<void> {
  let kind = '';
  void cluster.command(name, body).then((outcome) => (kind = outcome.kind));
  await cluster.run(60_000, () => kind !== '');
  expect(kind).toBe('acknowledged');
}

const submit = (name: string): Promise<void> =>
  send('release.submit', { id: 'shop', services: [service('web', name, {}, replicas(3))] });

function failPulls(nodes: number, forMs: number): void {
  for (const { engine } of cluster.hosts.slice(0, nodes)) {
    engine.missingImages.add(image);
    cluster.clock.setTimeout(() => engine.missingImages.delete(image), forMs);
  }
}

beforeEach(async () => {
  const options = { ...drawOptions(1), nodes: 3, managers: 3, clockSkewMs: 0, engineCallMs: 20 };
  cluster = new Cluster({ ...options, busLatencyMs: [1, 5], logDelayMs: [1, 5] }, { checks: [] });
  await boot(cluster);
  await submit('steady:1');
  await finish();
});
afterEach(() => cluster.end());

test('replicas stay spread if two of three nodes cannot pull for 5 s', async () => {
  failPulls(2, 5_000);
  await submit(image);
  await finish();
  expect(new Set(runningOn()).size).toBe(3);
  expect(releaseView(release()).Warnings).toBeUndefined();
});

test('if they keep failing, the release soon continues, and warns of the lost spread', async () => {
  failPulls(2, 600_000);
  await submit(image);
  await cluster.run(searchMs + 12_000);
  expect(releaseView(release()).Warnings).toEqual([expect.stringContaining('1 node instead of 3')]);
  await finish();
  expect([release().outcome, new Set(runningOn()).size]).toEqual(['succeeded', 1]);
});

test('an image that no node can get fails the release without a retry', async () => {
  failPulls(3, 600_000);
  await submit(image);
  await cluster.run(searchMs + 1_500);
  expect(release().outcome).toBe('failed');
});

describe('a job template that only one node may run', () => {
  async function submitWhilePullsFail(forMs: number): Promise<void> {
    const host = cluster.hosts.find((one) => one !== cluster.leader) as SimHost;
    host.engine.missingImages.add(image);
    cluster.clock.setTimeout(() => host.engine.missingImages.delete(image), forMs);
    const spec = {
      Name: 'shop_render',
      Labels: { 'natswarm.job.parameters': '' },
      Mode: { ReplicatedJob: {} },
      TaskTemplate: {
        ContainerSpec: { Image: image },
        Placement: { Constraints: [`node.id==${host.id}`] },
      },
    };
    await send('release.submit', { id: 'shop', services: [{ spec }] });
  }

  test('is deployed if that node cannot pull for 5 s', async () => {
    await submitWhilePullsFail(searchMs + 5_000);
    await finish();
    expect(release().outcome).toBe('succeeded');
  });

  test.each([false, true])(
    'fails the release if the retries fail too; leader change: %s',
    async (isLeaderLost) => {
      await submitWhilePullsFail(600_000);
      await cluster.run(searchMs + 3_000);
      expect(release().fetch?.progress).toMatchObject([{ state: 'waiting' }]);
      if (isLeaderLost) cluster.leader?.kill();
      await cluster.run(isLeaderLost ? 60_000 : 12_000);
      expect(release()).toMatchObject({ outcome: 'failed', isUnapplied: true });
    },
  );
});

test('a new leader keeps a scale that was set during the fetch', async () => {
  failPulls(2, 5_000);
  await submit(image);
  const { id, meta, spec } = cluster.audit.store.serviceByName('shop_web') as Service;
  await send('service.update', { id, version: meta.version, spec: { ...spec, ...replicas(4) } });
  expect(release().isUnapplied).toBe(true);
  const { leader } = cluster;
  leader?.kill();
  cluster.clock.setTimeout(() => leader?.start(), 8_000);
  await finish();
  expect([release().outcome, runningOn().length]).toEqual(['succeeded', 4]);
});
