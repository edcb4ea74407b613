import { expect, test } from '@jest/globals';
import type { NodeDescription, Task } from '../../../../../domain/model/objects.ts';
import { ClusterNames, type Resolved } from '../../../../../domain/orchestration/network/names.ts';
import { tableOf } from '../../../../../domain/orchestration/network/table.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { put } from './state.ts';

const named = (Hostname: string, slot: number, more: Partial<Task> = {}): Change =>
  put.task(`t${slot}`, 'n1', [], {
    slot,
    spec: { ContainerSpec: { Image: 'i', Hostname }, ForceUpdate: 0 },
    addresses: [{ networkId: 'net', address: `10.1.0.${slot}` }],
    ...more,
  });

/** What a container on another node gets. */
function resolve(name: string, ...tasks: readonly Change[]): Resolved | undefined {
  const store = new Store();
  const changes = [
    put.cluster(),
    put.network('net', 1),
    put.node('n1', { description: { hostname: 'node-1' } as NodeDescription }),
    put.node('n2'),
    put.service('s1', ['net']),
    put.task('client', 'n2', ['net'], { serviceId: 's2' }),
    ...tasks,
  ];
  store.apply({ index: 1, at: 0, changes });
  const names = new ClusterNames();
  names.apply({ networkId: 'net', isWhole: true, put: tableOf(store, 'net'), remove: [] });
  return names.resolve('10.0.7.7', name);
}

test.each(['db-2', 'DB-2', 'db-2.net'])(
  '%s resolves to its task before that is healthy',
  (name) => {
    const tasks = [1, 2].map((slot) => named('Db-{{.Task.Slot}}', slot));
    expect(resolve(name, ...tasks)).toEqual({ addresses: ['10.1.0.2'] });
  },
);

test('a shared hostname resolves to the serving tasks, and never to one that is replaced', () => {
  const tasks = [
    named('db', 1, { isServing: true }),
    named('db', 2),
    named('db', 3, { isServing: true }),
  ];
  expect(resolve('db', ...tasks)?.addresses).toEqual(['10.1.0.1', '10.1.0.3']);
  const replaced = named('db', 1, { isServing: true, desired: 'shutdown' });
  expect(resolve('db', replaced, named('db', 2))?.addresses).toEqual(['10.1.0.2']);
});

test('a hostname does not take the name of a service', () => {
  expect(resolve('s1', named('s1', 1))?.addresses).toEqual(['10.9.9.9']);
});

test.each([
  ['git.example.org', 'git.example.org'],
  ['{{.Node.Hostname}}', 'node-1'],
])('%s yields to an external name', (hostname, name) => {
  expect(resolve(name, named(hostname, 1))).toEqual({ addresses: ['10.1.0.1'], yields: true });
});

test.each(['{{.Nothing}}', 'a b', 'a'.repeat(254), '{{printf "%9999d" 1}}'])(
  'an unusable hostname gives no name: %#',
  (hostname) => {
    expect(resolve(hostname, named(hostname, 1))).toBeUndefined();
    expect(resolve('web.1.t1', named(hostname, 1))?.addresses).toEqual(['10.1.0.1']);
  },
);
