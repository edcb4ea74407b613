// Releases whose leader is killed, and the size of a long history.

import { expect, test } from '@jest/globals';
import { fetchingOf, numberedReleasesOf, unfinishedOf } from '../../domain/releases/history.ts';
import { ofKinds } from '../../domain/store/kinds/table.ts';
import { hasWholeSweeps, range } from '../support/tier.ts';
import { file, service, Shop, withFiles } from '../unit/domain/releases/world.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

const isSettled = ({ audit: { store } }: Cluster): boolean =>
  !fetchingOf(store, 'shop') && !unfinishedOf(store, 'shop');

const outcomes: Readonly<Record<string, string>> = {
  'steady:5': 'succeeded',
  'broken:5': 'rolled-back',
  'steady:missing': 'failed',
};

async function submit(cluster: Cluster, services: readonly object[], key: string): Promise<void> {
  const body = {
    id: 'shop',
    services,
    key,
    prune: true,
    rollbackOnFailure: true,
    timeoutMs: 90_000,
  };
  let kind = '';
  void cluster.command('release.submit', body).then((outcome) => (kind = outcome.kind));
  // the client is gone once it has a response
  await cluster.run(60_000, () => kind !== '');
  await cluster.run(900_000, () => isSettled(cluster));
}

async function startCluster(): Promise<Cluster> {
  const options = { ...drawOptions(1), nodes: 4, managers: 3, clockSkewMs: 0, engineCallMs: 20 };
  const cluster = new Cluster(
    { ...options, busLatencyMs: [1, 5], logDelayMs: [1, 5] },
    { checks: [] },
  );
  await boot(cluster);
  return cluster;
}

/** Kills the leader when the log has grown by `step` records. Resolves with whether the deploy had so many. */
async function killedAt(step: number, image: string): Promise<boolean> {
  const cluster = await startCluster();
  for (const { engine } of cluster.hosts) engine.missingImages.add('steady:missing');
  await submit(
    cluster,
    [service('web', 'steady:1'), service('api', 'steady:2'), service('old', 'steady:3')],
    'a',
  );
  const { audit, clock } = cluster;
  const at = audit.last + step;
  let isKilled = false;
  const look = (): void => {
    const { leader } = cluster;
    if (audit.last < at || leader === undefined) return void clock.setTimeout(look, 2);
    isKilled = true;
    leader.kill();
    clock.setTimeout(() => leader.start(), 8_000);
  };
  clock.setTimeout(look, 0);
  await submit(
    cluster,
    [service('web', 'steady:4'), service('api', image), service('new', 'steady:6')],
    'b',
  );
  const wasKilled = isKilled;
  await cluster.run(30_000);
  await cluster.run(900_000, () => isSettled(cluster));
  const running = [...audit.store.list('task')].filter(({ status }) => status.state === 'running');
  const { outcome } = numberedReleasesOf(audit.store, 'shop')[1] ?? {};
  // a leader that is killed before the first record may never have got the request
  expect(outcome ?? (step === 0 && 'unsubmitted')).toMatch(
    new RegExp(`${outcomes[image]}|unsubmitted`),
  );
  expect({ step, images: running.map(({ spec }) => spec.ContainerSpec.Image).toSorted() }).toEqual({
    step,
    images: (outcome === 'succeeded' ? [4, 5, 6] : [1, 2, 3]).map((n) => `steady:${n}`),
  });
  expect(audit.store.count('service')).toBe(3);
  if (outcome === 'failed') expect(audit.store.count('task')).toBe(3);
  cluster.end();
  return wasKilled;
}

test.each(['steady:5', 'broken:5'])(
  'a deploy of %s ends as exactly one release, whenever the leader is killed',
  async (image) => {
    let step = 0;
    while (await killedAt(step, image)) step += hasWholeSweeps ? 1 : 11;
    expect(step).toBeGreaterThan(10);
  },
  600_000,
);

test('a missing image replaces no task, whenever the leader is killed', async () => {
  let step = 0;
  while (await killedAt(step, 'steady:missing')) step += 1;
  expect(step).toBeGreaterThan(1);
}, 600_000);

test('a release fails whole if another service takes one of its names during the fetch', async () => {
  const cluster = await startCluster();
  await submit(cluster, [service('web', 'steady:1')], 'a');
  const { store } = cluster.audit;
  const [web, api] = [service('web', 'steady:2'), service('api', 'steady:3')];
  for (const { engine } of cluster.hosts) engine.hang();
  void cluster.command('release.submit', { id: 'shop', services: [web, api] });
  await cluster.run(60_000, () => !isSettled(cluster));
  void cluster.command('service.create', api);
  await cluster.run(60_000, () => store.count('service') === 2);
  for (const { engine } of cluster.hosts) engine.resume();
  await cluster.run(60_000, () => isSettled(cluster));
  expect(numberedReleasesOf(store, 'shop')[1]).toMatchObject({
    outcome: 'failed',
    failure: { what: 'was refused' },
  });
  expect(store.serviceByName('shop_web')?.spec.TaskTemplate.ContainerSpec.Image).toBe('steady:1');
  cluster.end();
});

test('the state after many deploys of 50 services is no larger than after 20', () => {
  const shop = new Shop();
  const sizeAfter = (from: number, to: number) => {
    for (const n of range(from, to)) {
      const version = String(n).padStart(4, '0');
      const services = range(0, 50).map((i) => service(`s${i}`, `web:${version}`, withFiles));
      shop.deploy(services, { secrets: [file('key', version)], configs: [file('page', version)] });
    }
    const counts = ofKinds((kind) => shop.store.count(kind));
    // larger version numbers take more bytes
    const text = JSON.stringify(shop.store.dump(), (_, value: unknown) =>
      typeof value === 'number' ? 0 : value,
    );
    return { counts, characters: text.length };
  };
  const early = sizeAfter(0, 20);
  expect(sizeAfter(20, hasWholeSweeps ? 1_000 : 40)).toEqual(early);
}, 900_000);
