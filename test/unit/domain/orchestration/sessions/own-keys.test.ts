import { expect, test } from '@jest/globals';
import { nodeReady } from '../../../../../domain/orchestration/sessions/node-status.ts';
import { withOwnKey } from '../../../../../domain/orchestration/sessions/own-keys.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { World } from '../planners/world.ts';

test('a node that names the key of another is told so, and the first one keeps it', () => {
  const world = new World(2);
  const node = (id: string) => world.store.node(id);
  const say = (id: string, wireguardKey: string): void => {
    const said = { ...(node(id)?.description as NodeDescription), wireguardKey };
    const hello = () =>
      withOwnKey(world.store, id, said, (own) => nodeReady(world.store, id, own, world.now));
    world.apply(hello());
    expect(hello()).toEqual([]);
  };
  say('n1', 'one');
  say('n2', 'one');
  expect(node('n1')).toMatchObject({
    description: { wireguardKey: 'one' },
    status: { message: '' },
  });
  expect(node('n2')?.description?.wireguardKey).toBeUndefined();
  expect(node('n2')?.status).toMatchObject({
    state: 'ready',
    message: expect.stringContaining('is that of node n1'),
  });
  // keys change every 30 days
  say('n1', 'another');
  say('n2', 'two');
  expect(node('n2')).toMatchObject({
    description: { wireguardKey: 'two' },
    status: { message: '' },
  });
});
