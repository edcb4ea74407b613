import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import { faultOf } from '../../spec/helpers.ts';
import { World } from './helpers.ts';

const world = new World();
for (const id of ['c1', 'c2'])
  world.apply([
    { op: 'put', kind: 'client', object: { id, spec: { Name: id, Labels: {}, Allow: [] } } },
  ]);
const keep = (client: string, name: string, state: string): void =>
  void world.run('actor.keep', { client, name, state });
const kept = (id: string): string | undefined => world.store.get('actor', id)?.state;

test('a state is kept for each client and actor, and goes with its client', () => {
  keep('c1', 'a', '{"n":1}');
  keep('c1', 'a', '{"n":2}');
  keep('c2', 'a', '{"n":3}');
  expect([kept('c1/a'), kept('c2/a')]).toEqual(['{"n":2}', '{"n":3}']);
  keep('c2', 'a', '');
  expect(kept('c2/a')).toBeUndefined();
  world.run('client.remove', { id: 'c1' });
  expect(world.store.count('actor')).toBe(0);
  expect(faultOf(() => keep('c1', 'a', '{}'))).toContain('NotFound');
  for (const name of ['', 'a.b', 'x'.repeat(64)])
    expect(faultOf(() => keep('c2', name, '{}'))).toContain('InvalidArgument');
});

test('of so many actors, and so long a text', () => {
  for (let n = 0; n < limits.actorsPersistedMax; n++) keep('c2', `a${n}`, '{}');
  expect(faultOf(() => keep('c2', 'more', '{}'))).toContain('ResourceExhausted');
  keep('c2', 'a0', '"'.padEnd(limits.commandTextLengthMax, 'x'));
  expect(faultOf(() => keep('c2', 'a0', 'x'.repeat(limits.commandTextLengthMax + 1)))).toContain(
    'InvalidArgument',
  );
});
