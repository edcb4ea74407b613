// Without this route, the CLI of 0.6 takes the swarm for an old one, and silently omits labels.

import { expect, test } from '@jest/globals';
import { floorLevel, newestLevel } from '../../../domain/store/format/levels.ts';
import type { Node } from '../../../domain/model/objects.ts';
import { aNode, ask, FakeSwarm, startFront } from '../../support/api.ts';

const worker = (id: string, state: Node['status']['state'], featureLevel: number): Node =>
  aNode({
    id,
    status: { state, message: '', addr: '' },
    description: { ...aNode().description!, featureLevel },
  });

test('the common level is the lowest one of the swarm and its ready nodes', async () => {
  const node = [aNode(), worker('last', 'ready', floorLevel), worker('held', 'down', 22)];
  const front = await startFront(new FakeSwarm({ node }));
  try {
    const { text } = await ask(front.socket, 'GET', '/natswarm/level');
    expect(JSON.parse(text)).toMatchObject({ Level: newestLevel, CommonLevel: floorLevel });
  } finally {
    await front.stop();
  }
});
