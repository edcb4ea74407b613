// Deploys and rollbacks of a stack whose unchanged service `api` has lost a node.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import type { Release } from '../../domain/model/release.ts';
import { fetchingOf, releasesOf, unfinishedOf } from '../../domain/releases/history.ts';
import { replicas } from '../unit/domain/orchestration/planners/world.ts';
import { service } from '../unit/domain/releases/world.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

let cluster: Cluster;

const placed = (name: string, Image: string, Placement: object, spec: object): object =>
  service(name, Image, {}, { ...spec, TaskTemplate: { ContainerSpec: { Image }, Placement } });

/** `api` needs both workers, and `web` runs on a manager. Its update outlasts the grace period of a dead node. */
const stack = (web: string): readonly object[] => [
  placed('web', web, { Constraints: ['node.role==manager'] }, { UpdateConfig: { Monitor: 20e9 } }),
  placed('api', 'steady:api', { Constraints: ['node.role==worker'], MaxReplicas: 1 }, replicas(2)),
];

const runningImages = (): readonly string[] =>
  cluster.hosts
    .flatMap(({ engine }) => [...engine.all()])
    .flatMap(({ state, task }) => (state === 'running' ? task.spec.ContainerSpec.Image : []))
    .toSorted();

async function send(name: string, body: object): Promise<void> {
  let kind = '';
  const request = { id: 'shop', timeoutMs: 60_000, ...body };
  void cluster.command(name, request).then((outcome) => (kind = outcome.kind));
  await cluster.run(60_000, () => kind !== '');
  expect(kind).toBe('acknowledged');
}

async function finish(name: string, body: object): Promise<Release> {
  const { store } = cluster.audit;
  await send(name, body);
  await cluster.run(300_000, () => !fetchingOf(store, 'shop') && !unfinishedOf(store, 'shop'));
  return releasesOf(store, 'shop').at(-1) as Release;
}

const deploy = (web: string, flags: object = {}): Promise<Release> =>
  finish('release.submit', { services: stack(web), ...flags });

function powerOffWorker(): void {
  const worker = cluster.hosts.at(-1);
  worker?.kill();
  worker?.engine.powerOff();
}

beforeEach(async () => {
  const options = { ...drawOptions(1), nodes: 5, managers: 3, clockSkewMs: 0, engineCallMs: 20 };
  cluster = new Cluster(
    { ...options, heartbeatPeriodMs: 5_000, busLatencyMs: [1, 5], logDelayMs: [1, 5] },
    { checks: [] },
  );
  await boot(cluster);
  await deploy('steady:1');
});
afterEach(() => cluster.end());

test('a fix stays if a node died just before the deploy, and the leader changes later', async () => {
  powerOffWorker();
  const killLeader = (): void => {
    const { leader } = cluster;
    leader?.kill();
    cluster.clock.setTimeout(() => leader?.start(), 8_000);
  };
  cluster.clock.setTimeout(killLeader, 45_000);
  const release = await deploy('steady:2', { rollbackOnFailure: true });
  expect(runningImages()).toEqual(['steady:2', 'steady:api']);
  expect(release).toMatchObject({ outcome: 'failed', failure: { isExcused: true } });
});

test('the rollback after an unchanged deploy changes nothing while a replica is unscheduled', async () => {
  await deploy('steady:2');
  powerOffWorker();
  await cluster.run(40_000);
  expect(await deploy('steady:2', { timeoutMs: 10_000 })).toMatchObject({ outcome: 'failed' });
  await finish('release.rollback', { timeoutMs: 20_000 });
  expect(runningImages()).toEqual(['steady:2', 'steady:api']);
});
