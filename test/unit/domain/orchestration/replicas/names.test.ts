import { describe, expect, test } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { ClusterNames } from '../../../../../domain/orchestration/network/names.ts';
import { tableOf, tableRowOf } from '../../../../../domain/orchestration/network/table.ts';
import { touchedRows } from '../../../../../domain/orchestration/network/touched.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { clusterOf, replicas, specOf } from '../planners/world.ts';

/** db1 and db2 have one replica each, db3 has two, and all share the alias `db`. No task is healthy. */
function start(labels: Record<string, string>) {
  const world = clusterOf(3);
  const networkId = world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } }).id;
  const names = new ClusterNames();
  names.apply({ networkId, isWhole: true, put: tableOf(world.store, networkId), remove: [] });
  // as on a node, only the rows that a change has touched are updated
  world.onApplied = (applied) => {
    const remove = [...(touchedRows(world.store, applied).get(networkId) ?? [])];
    const put = remove.flatMap((key) => tableRowOf(world.store, networkId, key) ?? []);
    names.apply({ networkId, isWhole: false, put, remove });
  };
  for (const name of ['db1', 'db2', 'db3', 'web', 'other']) {
    const Aliases = name.startsWith('db') ? ['db'] : [];
    const quorum = name === 'other' ? { 'natswarm.quorum': 'other' } : {};
    const spec = specOf(name, {
      ...replicas(name === 'db3' ? 2 : 1),
      Labels: name.startsWith('db') ? labels : quorum,
      task: { Networks: [{ Target: 'back', Aliases }] },
    });
    world.send('service.create', { spec }, { newId: () => name });
  }
  world.run(1_000);
  const addressOf = (task: Task | undefined): string => task?.addresses?.[0]?.address ?? '';
  const nameOf = (address: string): string =>
    names.reverse(addressOf(world.tasks('web')[0]), address) ?? '';
  /** A task's address is shown as `service.slot`, and a virtual IP as the service's name. */
  const ask = (client: string, name: string): string =>
    (names.resolve(addressOf(world.tasks(client)[0]), name)?.addresses ?? [])
      .map((address) => /^\w+(?:\.\d)?/.exec(nameOf(address))?.[0])
      .join(' ');
  const serve = (id: string): void =>
    world.apply([patchOf('task', world.tasks(id)[0]?.id ?? '', { isServing: true })]);
  return { world, ask, serve };
}

const member = { 'natswarm.quorum': 'db' };

describe.each([member, { ...member, 'compose.natswarm.own-name': 'task' }])('with %j', (labels) => {
  test.each([
    ['db2', 'db2.1'],
    ['db2.back', 'db2.1'],
    ['db3', 'db3.1 db3.2'],
    ['tasks.db3', 'db3.1 db3.2'],
    ['db1', 'db1.1'],
    ['db', 'db1.1 db2.1 db3.1 db3.2'],
    ['web', 'web'],
    ['tasks.other', ''],
  ])('a starting member resolves %s to "%s"', (name, expected) =>
    expect(start(labels).ask('db1', name)).toBe(expected),
  );

  test.each(['web', 'other'])('%s gets the usual answers', (client) => {
    const { ask } = start(labels);
    expect([ask(client, 'db2'), ask(client, 'tasks.db3')]).toEqual(['db2', '']);
  });

  test('once a task is healthy, the name gives the virtual IP, and tasks.NAME still has all members', () => {
    const { ask, serve } = start(labels);
    serve('db3');
    expect([ask('db1', 'db3'), ask('db1', 'tasks.db3'), ask('web', 'tasks.db3')]).toEqual([
      'db3',
      'db3.2 db3.1',
      'db3.1',
    ]);
  });

  test('an unhealthy member is resolved by its peers only, until it recovers', () => {
    const { world, ask, serve } = start(labels);
    const answers = () => [ask('db1', 'db2'), ask('db1', 'tasks.db2'), ask('web', 'tasks.db2')];
    for (const id of ['db1', 'db2']) serve(id);
    world.reportHealth(world.tasks('db2')[0] as Task, false);
    expect(answers()).toEqual(['db2.1', 'db2.1', '']);
    world.reportHealth(world.tasks('db2')[0] as Task, true);
    expect(answers()).toEqual(['db2', 'db2.1', 'db2.1']);
  });

  test('a member on a lost node is left out', () => {
    const { world, ask } = start(labels);
    world.lose(world.tasks('db2')[0]?.nodeId ?? '');
    expect(ask('db1', 'tasks.db2')).toBe('');
  });
});

test('adding and removing the label changes the answers of running tasks', () => {
  const { world, ask } = start({});
  expect(ask('db1', 'tasks.db2')).toBe('');
  for (const id of ['db1', 'db2']) world.request(id, { Labels: member });
  expect(ask('db1', 'tasks.db2')).toBe('db2.1');
  world.request('db2', { Labels: {} });
  expect(ask('db1', 'tasks.db2')).toBe('');
});
