// The lease of a `natswarm run`, on real managers and agents that lose their leader.

import { afterEach, expect, test } from '@jest/globals';
import { limits } from '../../domain/common/limits.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

let cluster: Cluster;
afterEach(() => cluster.end());

async function send(name: string, body: object): Promise<void> {
  let outcome: unknown;
  void cluster.command(name, body).then((one) => (outcome = one));
  await cluster.run(60_000, () => outcome !== undefined);
  expect(outcome).toMatchObject({ kind: 'acknowledged' });
}

const runs = (): readonly string[] =>
  [...cluster.audit.store.list('service')].flatMap(({ id, attendance }) => (attendance ? id : []));
const tasksOf = (id: string) => [...cluster.audit.store.tasksOfService(id)];

/** Lets time pass while a client renews the run's lease. Its requests fail while there is no leader. */
async function attend(id: string, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= limits.runAttendMs) {
    void cluster.command('container.attend', { id, start: true });
    await cluster.run(limits.runAttendMs);
  }
}

test.each([1, 2])(
  'after the loss of %i of 3 managers, only the run of a dead client is removed',
  async (lost) => {
    cluster = new Cluster({ ...drawOptions(1), nodes: 4, managers: 3 }, { checks: [] });
    await boot(cluster);
    await cluster.run(10_000);
    const Placement = { Constraints: ['node.role==worker'] };
    const TaskTemplate = { ContainerSpec: { Image: 'steady:1' }, Placement };
    await send('service.create', { spec: { Name: 'web', TaskTemplate } });
    const request = {
      id: cluster.audit.store.serviceByName('web')?.id,
      command: ['sh'],
      attach: true,
    };
    await send('container.run', request);
    await send('container.run', request);
    const [live = '', dead = ''] = runs();
    await attend(live, 12_000);
    const [task] = tasksOf(live);
    expect([task?.status.state, tasksOf(dead)[0]?.status.state]).toEqual(['running', 'ready']);

    const leaderFirst = cluster.managers.toSorted(
      (a, b) => Number(b.isLeading) - Number(a.isLeading),
    );
    const victims = leaderFirst.slice(0, lost);
    for (const host of victims) host.kill();
    await attend(live, 120_000);
    for (const host of victims) host.start();
    await attend(live, 90_000);
    expect([runs(), tasksOf(dead)]).toEqual([[live], []]);
    expect(tasksOf(live)).toMatchObject([{ id: task?.id, status: { state: 'running' } }]);

    await cluster.run(60_000);
    expect([runs(), tasksOf(live)]).toEqual([[], []]);
  },
);
