import { expect, test } from '@jest/globals';
import { changedFields } from '../../../../api/clients/changed-fields.ts';
import type { Service } from '../../../../domain/model/objects.ts';
import { aCluster, aNode, aService, spec } from '../../../support/api.ts';

const updated = (before: Service, after: Service): readonly string[] =>
  changedFields({ kind: 'service', id: before.id, before, after });
const withContainer = (container: object, more: object = {}): Service =>
  aService({
    spec: spec({
      ...more,
      TaskTemplate: { ContainerSpec: { Image: 'natswarm-web:1', ...container } },
    }),
  });

test('fields of a service that changed are named, and their values are not', () => {
  const before = withContainer({ Env: ['PASSWORD=hush'] }, { Labels: { a: 'b' } });
  const after = withContainer(
    { Env: ['PASSWORD=hush2'], Args: ['--token=hush'] },
    { Labels: { a: 'hush' } },
  );
  expect([...updated(before, after)].toSorted()).toEqual(['Args', 'Env', 'Labels']);
  expect(updated(before, { ...before, meta: { ...before.meta, version: 9 } })).toEqual([]);
});

test('new and removed objects have none', () => {
  const service = aService();
  const [kind, id] = ['service', service.id] as const;
  expect(changedFields({ kind, id, before: undefined, after: service })).toEqual([]);
  expect(changedFields({ kind, id, before: service, after: undefined })).toEqual([]);
});

test('other kinds: a node, and the keys of the swarm', () => {
  const node = aNode();
  const drained = aNode({ spec: { ...node.spec, Availability: 'drain' } });
  expect(changedFields({ kind: 'node', id: node.id, before: node, after: drained })).toEqual([
    'Availability',
  ]);
  const before = aCluster();
  const rootCa = { ...before.rootCa, tokens: { worker: 'hush', manager: 'M' } };
  const after = { ...before, rootCa, unlockKey: 'hush' };
  expect(changedFields({ kind: 'cluster', id: before.id, before, after })).toEqual([
    'JoinTokens',
    'UnlockKey',
  ]);
});

test('a stored spec with any number of fields gives a bounded list', () => {
  const many = Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`f${i}`, i]));
  const odd = { ...aService(), spec: many } as unknown as Service;
  expect(updated(aService(), odd)).toHaveLength(20);
});
