import { expect, test } from '@jest/globals';
import {
  definitionOf,
  type OperationName,
  operationNames,
} from '../../../../../domain/interface/operations/mod.ts';
import {
  type Given,
  readRequest,
  type Transport,
} from '../../../../../domain/interface/operations/request.ts';

const read = (name: OperationName, transport: Transport, given: Given) =>
  readRequest(name, definitionOf(name), transport, given);

test.each<[OperationName, Transport, Given, string]>([
  [
    'service.rebalance',
    'bus',
    { force: true },
    'has no field "force"; its fields are: services, dryRun',
  ],
  ['service.rebalance', 'bus', { DryRun: true }, 'has no field "DryRun"; did you mean "dryRun"?'],
  ['secret.rotate', 'bus', { spec: {}, roll: false }, 'has no field "roll"'],
  ['image.push', 'bus', { image: 'a', node: 'n' }, 'did you mean "nodes"?'],
])('a new operation refuses unknown fields: %s on %s, %j', (name, transport, given, message) => {
  expect(() => read(name, transport, given)).toThrow(message);
});

test.each<[OperationName, Transport, Given, string]>([
  ['volume.prune', 'bus', { id: 'v', Node: 'n' }, 'node'],
  ['volume.restore', 'http', { id: 'v', snapshotId: 'a' }, 'snapshot'],
  ['volume.move', 'bus', { id: 'v', node: 'n', overwrit: true }, 'overwrite'],
  ['service.rebalance', 'http', { dry_run: true }, 'DryRun'],
  ['image.prune', 'http', { dryRun: true }, 'DryRun'],
  ['image.prune', 'http', { dry_run: true }, 'DryRun'],
  ['image.prune', 'http', { Node: ['n'] }, 'Nodes'],
  ['secret.rotate', 'http', { spec: {}, noroll: '1' }, 'noRoll'],
])('a destructive operation refuses a near miss: %s on %s, %j', (name, transport, given, meant) => {
  expect(() => read(name, transport, given)).toThrow(`did you mean "${meant}"?`);
});

test.each<[OperationName, Transport, Given, Given, string]>([
  [
    'service.scale',
    'bus',
    { id: 'a', replicas: 1, why: 1 },
    { id: 'a', replicas: 1 },
    '"why" was ignored',
  ],
  ['service.remove', 'bus', { id: 'a', ID: 'a' }, { id: 'a' }, '"ID" was ignored'],
  [
    'volume.prune',
    'bus',
    { id: 'v', node: 'n', Node: 'n' },
    { id: 'v', node: 'n' },
    '"Node" was ignored',
  ],
  ['volume.backup', 'bus', { id: 'v', Keep: 'x' }, { id: 'v' }, 'did you mean "keep"?'],
  [
    'service.rebalance',
    'http',
    { DryRun: true, Force: true },
    { dryRun: true },
    '"Force" was ignored',
  ],
  ['proxy.disable', 'bus', { by: 'client admin' }, {}, '"by" was ignored'],
])(
  'a released operation ignores other fields with a warning: %s on %s, %j',
  (name, transport, given, request, warning) => {
    expect(read(name, transport, given)).toEqual({
      request,
      warnings: [expect.stringContaining(warning)],
    });
  },
);

test('warnings are few and short, and a near miss is found behind any number of other fields', () => {
  const many = Object.fromEntries(
    Array.from({ length: 1_000 }, (_, n) => [`${'x'.repeat(999)}${n}`, 1]),
  );
  const { warnings } = read('volume.prune', 'bus', { id: 'v', ...many });
  expect(warnings).toHaveLength(8);
  expect(warnings.join('').length).toBeLessThan(1_000);
  expect(() => read('volume.prune', 'bus', { id: 'v', ...many, Node: 'n' })).toThrow('"Node"');
});

test('null is an unset field, but never widens a deletion', () => {
  expect(read('image.push', 'http', { Image: 'a', Pins: null }).request).toEqual({ image: 'a' });
  expect(read('image.prune', 'http', { DryRun: null })).toEqual({ request: {}, warnings: [] });
  expect(() => read('image.prune', 'http', { Nodes: null })).toThrow('needs "Nodes"');
  expect(() => read('image.prune', 'http', { DryRun: 'true' })).toThrow('needs "DryRun"');
  expect(() => read('volume.prune', 'bus', { id: 'v', node: null })).toThrow('needs "node"');
});

test('an error names the field and its meaning, and never its value', () => {
  const given = { id: 'ghcr.io', username: 'ci', password: ['hunter2'] };
  expect(() => read('registry.login', 'bus', given)).toThrow(
    /^registry.login needs "password": the password or access token \(string\)$/,
  );
});

test('no request has a field that names its sender', () => {
  const fields = operationNames.flatMap((name) => Object.keys(definitionOf(name).request));
  expect(
    fields.filter((field) => ['by', 'via', 'traceparent', 'idempotencyKey'].includes(field)),
  ).toEqual([]);
});

test('a destructive operation refuses a field in the wrong place, and another one warns', () => {
  const inQuery = (name: OperationName, given: Given, key: string) =>
    readRequest(name, definitionOf(name), 'http', given, [key]);
  const refusal = 'has no field "DryRun" in the query; did you mean "DryRun", outside it?';
  expect(() => inQuery('image.prune', {}, 'DryRun')).toThrow(refusal);
  expect(() => inQuery('service.rebalance', {}, 'DryRun')).toThrow(refusal);
  expect(inQuery('proxy.enable', {}, 'email').warnings).toEqual([
    expect.stringContaining('in the query was ignored'),
  ]);
  for (const transport of ['bus', 'http'] as const)
    expect(() => read('secret.rotate', transport, { spec: { Name: 'k', noRoll: true } })).toThrow(
      '"noRoll" in the spec',
    );
});
