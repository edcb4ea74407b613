import { expect, test } from '@jest/globals';
import { limits } from '../../domain/common/limits.ts';
import type { Outcome } from './check/acknowledged.ts';
import type { RecordCheck } from './check/audit.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

async function buildCluster(nodes: number, check: RecordCheck, managers = 1): Promise<Cluster> {
  const cluster = new Cluster({ ...drawOptions(1), nodes, managers }, { checks: [check] });
  await boot(cluster);
  await cluster.run(5_000);
  return cluster;
}

async function send(cluster: Cluster, name: string, body: object): Promise<Outcome> {
  const outcome = cluster.command(name, body);
  await cluster.run(5_000);
  return outcome;
}

const runningOn = (cluster: Cluster): readonly string[] =>
  [...cluster.audit.store.list('task')]
    .filter(({ status }) => status.state === 'running')
    .map(({ nodeId }) => nodeId);

test('a leader enforces constraints of which the last one did not live to see the end', async () => {
  let killed = false;
  const cluster = await buildCluster(3, ({ applied }) => {
    if (killed || !applied.some((c) => c.kind === 'node' && c.after?.spec.Labels['zone'] === 'a'))
      return;
    killed = true;
    cluster.hosts[0]?.kill();
  });
  const spec = {
    Name: 'placed',
    TaskTemplate: {
      ContainerSpec: { Image: 'steady:1' },
      Placement: { Constraints: ['node.labels.zone!=a', 'node.role==worker'] },
    },
    Mode: { Replicated: { Replicas: 1 } },
  };
  await send(cluster, 'service.create', { spec });
  const [before] = runningOn(cluster);
  const node = cluster.audit.store.node(before ?? '');
  const body = {
    id: node?.id,
    version: node?.meta.version,
    spec: { ...node?.spec, Labels: { zone: 'a' } },
  };
  expect(await send(cluster, 'node.update', body)).toMatchObject({ kind: 'unknown' });
  expect(killed).toBe(true);
  expect(runningOn(cluster)).toEqual([before]);
  cluster.hosts[0]?.start();
  await cluster.run(60_000);
  const after = runningOn(cluster);
  expect(after).toHaveLength(1);
  expect(after).not.toEqual([before]);
});

test('a manager that comes back is shown as reachable when it follows the leader, and once', async () => {
  const shown: (string | undefined)[] = [];
  const cluster = await buildCluster(
    3,
    ({ applied }) => {
      for (const { kind, before, after } of applied)
        if (kind === 'node' && before?.manager?.reachability !== after?.manager?.reachability)
          shown.push(after?.manager?.reachability);
    },
    3,
  );
  const follower = cluster.hosts.find(({ isLeading }) => !isLeading);
  shown.length = 0;
  for (let round = 0; round < 5; round++) {
    follower?.kill();
    await cluster.run(600 + round * 200);
    follower?.start();
    await cluster.run(10_000);
  }
  expect(shown).toEqual(Array.from({ length: 5 }, () => ['unreachable', 'reachable']).flat());
});

test('a new leader starts the actors of many services and nodes in slices, and all of them', async () => {
  const [nodes, services] = [40, 100];
  const cluster = await buildCluster(nodes, () => undefined);
  const TaskTemplate = { ContainerSpec: { Image: 'steady:1' } };
  const made = Array.from({ length: services }, (_, n) =>
    cluster.command('service.create', { spec: { Name: `s${n}`, TaskTemplate } }),
  );
  await cluster.run(10_000);
  await Promise.all(made);
  const [manager] = cluster.hosts;
  const actors = (kind: string): number =>
    manager?.registry.tree().filter(({ address }) => address.includes(`leader/${kind}/`)).length ??
    0;
  const before = [actors('services'), actors('nodes')];
  expect(before[0]).toBe(services);
  manager?.kill();
  manager?.start();
  for (let ms = 0; ms < 30_000 && actors('services') === 0; ms++) await cluster.run(1);
  expect(actors('services')).toBeLessThanOrEqual(2 * limits.actorStartsPerTurn);
  expect(actors('nodes')).toBeLessThanOrEqual(2 * limits.actorStartsPerTurn);
  await cluster.run(30_000);
  expect([actors('services'), actors('nodes')]).toEqual(before);
  expect(runningOn(cluster)).toHaveLength(services);
});
