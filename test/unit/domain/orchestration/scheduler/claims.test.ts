import { expect, test } from '@jest/globals';
import type { DiscreteOrNamedResource } from '../../../../../domain/model/spec.ts';
import { Cluster } from './cluster.ts';

const named = (Value: string): DiscreteOrNamedResource => ({
  NamedResourceSpec: { Kind: 'gpu', Value },
});
const some = (Kind: string, Value: number): DiscreteOrNamedResource => ({
  DiscreteResourceSpec: { Kind, Value },
});
const resources = {
  nanoCpus: 8e9,
  memoryBytes: 16e9,
  generic: [named('a'), named('b'), named('c'), some('licence', 4)],
};

test('each named resource of a node goes to one task, and again when that has stopped', () => {
  const cluster = new Cluster();
  cluster.node('n', { description: { resources } });
  const reserving = (...GenericResources: DiscreteOrNamedResource[]) => ({
    spec: {
      ContainerSpec: { Image: 'x' },
      ForceUpdate: 0,
      Resources: { Reservations: { GenericResources } },
    },
  });
  const has = (id: string) => cluster.store.task(id)?.generic;
  const [one, two] = [1, 2].map(() => cluster.task('s', reserving(some('gpu', 1)))) as [
    string,
    string,
  ];
  cluster.pass();
  expect([has(one), has(two)]).toEqual([[named('a')], [named('b')]]);
  const three = cluster.task('t', reserving(some('gpu', 2), some('licence', 3)));
  cluster.pass();
  expect(cluster.err(three)).toBe('no suitable node (insufficient resources on 1 node)');
  cluster.end(one, 'complete');
  cluster.pass();
  expect(has(three)).toEqual([named('a'), named('c'), some('licence', 3)]);
  const plain = cluster.task('u');
  cluster.pass();
  expect(has(plain)).toBeUndefined();
});
