import { expect, test } from '@jest/globals';
import { InvariantError } from '../../../../domain/common/assert.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import type { Change } from '../../../../domain/store/changes.ts';
import { replicas, World } from '../orchestration/planners/world.ts';

const patch =
  (fields: Partial<Task>) =>
  (id: string): Change => ({
    op: 'patch',
    kind: 'task',
    id,
    fields,
  });

test.each<readonly [string, (id: string) => Change]>([
  ['a desired state that goes back', patch({ desired: 'ready' })],
  [
    'an observed state that goes back',
    patch({ status: { state: 'starting', at: 0, message: '' } }),
  ],
  ['another node', patch({ nodeId: 'n2' })],
  ['another slot', patch({ slot: 7 })],
  [
    'an older version of a service',
    () => ({ op: 'patch', kind: 'service', id: 'web', fields: { specVersion: 0 } }),
  ],
])('a leader does not write %s, and a replica applies what is in the log', (_, changeOf) => {
  const world = new World(2);
  world.create('web', replicas(1));
  world.run(1_000);
  const draft = world.store.clone();
  const tx = {
    index: draft.index + 1,
    at: world.now,
    changes: [changeOf(world.tasks('web')[0]?.id ?? '')],
  };
  expect(() => draft.extend(tx)).toThrow(InvariantError);
  expect(world.store.apply(tx)).toHaveLength(1);
});
