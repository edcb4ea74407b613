// Which managers get in, and which get the state, by what the state says of them.

import { expect, test } from '@jest/globals';
import { ManagerJoinHandler } from '../../../../../../actors/node/membership/join/join-handler.ts';
import type { Node } from '../../../../../../domain/model/objects.ts';
import { Store } from '../../../../../../domain/store/store.ts';
import { aCluster, aNode } from '../../../../../support/api.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

type Own = ConstructorParameters<typeof ManagerJoinHandler>[0];
const checkpoint = { seq: 7, hash: 'h', data: new Uint8Array() };
/** The tools below read every certificate as the node's. */
const certificate = new Uint8Array();
const told = { addr: '1:2377', bus: '1:7946', route: '1:7947' };

function handlerFor(role: Node['role'], wanted: Node['role']): ManagerJoinHandler {
  const node = aNode({ role, pins: ['p'], spec: { ...aNode().spec, Role: wanted } });
  const store = Store.load(7, { cluster: [aCluster()], node: [node], service: [], task: [] });
  const own = {
    manager: {
      generation: 2,
      view: () => store,
      command: () => Promise.resolve({ result: undefined, index: 8 }),
      snapshot: () => checkpoint,
    },
    ports: {
      clock: new VirtualClock(),
      certificateTools: () => ({ holder: () => ({ nodeId: node.id, pin: 'p', role: 'manager' }) }),
    },
  } as unknown as Own;
  const startCheck = { handle: () => Promise.reject(new Error('no start here')) };
  return new ManagerJoinHandler(own, startCheck, () => undefined, new AbortController().signal);
}

test('a manager gets in, and gets the state of the generation', async () => {
  const handler = handlerFor('manager', 'manager');
  await handler.enroll(certificate, told);
  expect(handler.checkpoint(certificate, 2)).toBe(checkpoint);
  expect(() => handler.checkpoint(certificate, 3)).toThrow('in generation 2');
});

test('one that is to go is not let in anew, and gets the state: it counts until it is let go', async () => {
  const handler = handlerFor('manager', 'worker');
  await expect(handler.enroll(certificate, told)).rejects.toThrow('is not to be a manager');
  expect(handler.checkpoint(certificate, 2)).toBe(checkpoint);
});

test('a worker gets nothing, though it is to become a manager', () => {
  const handler = handlerFor('worker', 'manager');
  expect(() => handler.checkpoint(certificate, 2)).toThrow('is not to be a manager');
  expect(() => handler.offer(certificate)).toThrow('is not to be a manager');
});
