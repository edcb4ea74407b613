import { expect, test } from '@jest/globals';
import { predecessorsOf } from '../../../../../../actors/manager/leader/reconcile/predecessors.ts';
import {
  predecessorServicesMax,
  type StorageRequest,
  storageRequestFrom,
} from '../../../../../../bus/storage-bodies.ts';
import { clusterOf, specOf } from '../../../../domain/orchestration/planners/world.ts';

const term = { generation: 1, epoch: 1 };

/** A swarm with the service `db`, whose only node responds to the leader's first request with `reply`. */
function swarmWith(reply: () => object) {
  const world = clusterOf(1);
  const task = { ContainerSpec: { Image: 'db:1', StopGracePeriod: 60e9 } };
  world.send('service.create', { spec: specOf('db', { task }) }, { newId: () => 'db' });
  const requests: (StorageRequest | undefined)[] = [];
  const request = async (_subject: string, body: unknown): Promise<object> => {
    const read = storageRequestFrom(body);
    requests.push(read);
    return { ok: true, ...(read?.ask === 'predecessors' ? reply() : { isDone: true }) };
  };
  const now = (): number => world.now;
  const { plan, observe } = predecessorsOf({ view: world.store, now, term, bus: { request } });
  world.onApplied = observe;
  return { world, requests, plan };
}

test("only the containers of this swarm's services are stopped, once each time that the node becomes ready", async () => {
  const { world, requests, plan } = swarmWith(() => ({ services: ['other', 'db'] }));
  await plan();
  await plan();
  const stops = [{ serviceId: 'db', StopGracePeriod: 60e9 }];
  expect(requests).toEqual([{ ask: 'predecessors' }, { ask: 'stop-predecessors', term, stops }]);
  world.lose('n1');
  world.back('n1');
  await plan();
  expect(requests).toHaveLength(4);
});

test('a node of an earlier version gets one request', async () => {
  const error = { code: 'InvalidArgument', message: 'not a request about local volumes' };
  const { requests, plan } = swarmWith(() => ({ ok: false, error }));
  expect(await plan()).not.toHaveProperty('wakeAt');
  expect(requests).toHaveLength(1);
});

test('a response with too many services stops nothing, and the request is repeated after a pause', async () => {
  const services = Array<string>(predecessorServicesMax + 1).fill('db');
  const { world, requests, plan } = swarmWith(() => ({ services }));
  await plan();
  expect(await plan()).toMatchObject({ wakeAt: world.now + 1_000 });
  world.run(1_000);
  expect(await plan()).toMatchObject({ wakeAt: world.now + 2_000 });
  expect(requests).toEqual([{ ask: 'predecessors' }, { ask: 'predecessors' }]);
});

test('passes are at least a second apart, whenever the next retry is due', async () => {
  const { world, plan } = swarmWith(() => ({ services: 'invalid' }));
  await plan();
  world.run(990);
  expect(await plan()).toMatchObject({ wakeAt: world.now + 1_000 });
});
