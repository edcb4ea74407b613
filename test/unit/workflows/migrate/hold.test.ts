import { expect, test } from '@jest/globals';
import type { FoundSwarm } from '../../../../workflows/migrate/found.ts';
import type { ApiMount, ApiService } from '../../../../domain/model/docker-api.ts';
import { holdsOf } from '../../../../workflows/migrate/hold.ts';
import { node, service, swarm } from './found.ts';

const volume: ApiMount = { Type: 'volume', Source: 'db', Target: '/data' };
const on = (
  one: ApiService,
  names: readonly string[],
  given: Partial<FoundSwarm> = {},
): FoundSwarm =>
  swarm({
    services: [one],
    tasks: names.map((name) => ({ ServiceID: one.ID, NodeID: `id-${name}` })),
    ...given,
  });
const constraints = (found: FoundSwarm, once?: readonly string[]) =>
  holdsOf(found, once).map((hold) => hold.constraints);

test.each<[string, ApiMount, boolean]>([
  ['a volume', volume, true],
  ['a volume without a type', { Source: 'db', Target: '/data' }, true],
  ['a folder of the host', { Type: 'bind', Source: '/srv/db', Target: '/data' }, true],
  ['what is only read', { ...volume, ReadOnly: true }, false],
  ['a volume without a name', { Type: 'volume', Target: '/data' }, false],
  ['memory', { Type: 'tmpfs', Target: '/data' }, false],
  ['a socket', { Type: 'bind', Source: '/run/docker.sock', Target: '/run/docker.sock' }, false],
])('%s keeps a service on its node: %j', (_, mount, isKept) => {
  const db = service('db', { Mounts: [mount] });
  expect(constraints(on(db, ['h2']))).toEqual(isKept ? [['node.hostname==h2']] : []);
});

test('with several tasks it keeps off the nodes that have none', () => {
  const db = service('db', { Mounts: [volume] });
  expect(constraints(on(db, ['h1', 'h3']))).toEqual([['node.hostname!=h2']]);
  expect(constraints(on(db, ['h1', 'h2', 'h3']))).toEqual([]);
});

test('what is kept already gets nothing more', () => {
  const db = (constraint: string) =>
    service('db', { Mounts: [volume] }, {}, { Placement: { Constraints: [constraint] } });
  const nodes = [
    node('h1'),
    node('h2', { Spec: { Role: 'worker', Availability: 'active', Labels: { disk: 'big' } } }),
  ];
  for (const constraint of ['node.hostname == h2', 'node.id==id-h2', 'node.labels.disk==big'])
    expect(constraints(on(db(constraint), ['h2'], { nodes }))).toEqual([]);
  expect(constraints(on(db('node.role==worker'), ['h2'], { nodes }))).toEqual([
    ['node.hostname==h2'],
  ]);
});

test('without a role constraint, global services and those that do not run are not kept', () => {
  const container = { Mounts: [volume] };
  for (const Mode of [{ Global: {} }, { GlobalJob: {} }])
    expect(constraints(on(service('db', container, { Mode }), ['h2']))).toEqual([]);
  expect(constraints(on(service('db', container), []))).toEqual([]);
});

test('an unfinished job stays with its data', () => {
  const job = service('job', { Mounts: [volume] }, { Mode: { ReplicatedJob: {} } });
  expect(constraints(on(job, ['h2']))).toEqual([['node.hostname==h2']]);
});

test('others are kept when they are named', () => {
  expect(constraints(on(service('cron'), ['h2']), ['cron'])).toEqual([['node.hostname==h2']]);
});

test('a node that is gone counts for nothing', () => {
  const db = service('db', { Mounts: [volume] });
  const gone = node('h1', { Status: { State: 'down' } });
  expect(constraints(on(db, ['h2'], { nodes: [gone, node('h2')] }))).toEqual([]);
});
