// Deploys and paused updates, through the bus of the testing swarm.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { createActor, waitFor } from 'xstate';
import { releaseActor, serviceActor, type Swarm, succeeded } from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';
import { until } from '../../support/engine.ts';

let cluster: TestSwarm;
let swarm: Swarm;
beforeEach(async () => {
  cluster = await TestSwarm.start({ nodes: 2 });
  swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
  cluster.failImage('web:bad');
});
afterEach(() => cluster.close());

const specOf = (Name: string, Image: string) => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image } },
  UpdateConfig: { Parallelism: 1, Monitor: 1e8 },
  RollbackConfig: { Parallelism: 1, Monitor: 1e8 },
  Mode: { Replicated: { Replicas: 3 } },
});

async function stateOf(name: string): Promise<readonly unknown[]> {
  const { UpdateStatus, Spec, PreviousSpec } = await swarm.service(name).get();
  const [image, previous] = [Spec, PreviousSpec].map(
    (one) => one?.TaskTemplate?.ContainerSpec?.Image,
  );
  return [UpdateStatus?.State, image, previous, Spec.Mode?.Replicated?.Replicas];
}
const untilState = (state: string): Promise<void> =>
  until(async () => (await stateOf('web'))[0] === state, 10_000, state);

test('a stack is deployed, fails to update, and is rolled back', async () => {
  const stack = swarm.stack('shop');
  const services = (image: string) => [{ spec: specOf('shop_web', image) }];
  const { ID: id } = await stack.deploy({ services: services('web:1'), detach: true });
  const release = createActor(releaseActor, { input: { swarm, id } }).start();
  expect(await succeeded(release)).toMatchObject({ Outcome: 'succeeded' });
  release.stop();
  const failure = await stack.deploy({ services: services('web:bad') }).catch(String);
  expect(failure).toMatch(/ended as failed; shop_web: update paused/);
  expect(await stack.rollback()).toMatchObject({ Outcome: 'succeeded' });
  expect((await stateOf('shop_web'))[1]).toBe('web:1');
}, 60_000);

async function updateToBad(): Promise<void> {
  await swarm.call('service.create', { spec: specOf('web', 'web:1') });
  await until(
    async () => (await swarm.call('service.status', { id: 'web' })).Running === 3,
    10_000,
    'the tasks',
  );
  await swarm.service('web').patch({ TaskTemplate: { ContainerSpec: { Image: 'web:bad' } } });
}

test.each([3, 2, 5])(
  'a scale to %i leaves an update paused, and a rollback restores the good version',
  async (replicas) => {
    const scaler = await cluster.connect({ name: 'scaler', allow: ['service.scale:web'] });
    await updateToBad();
    await untilState('paused');
    await scaler.service('web').scale(replicas);
    expect(await stateOf('web')).toEqual(['paused', 'web:bad', 'web:1', replicas]);
    await swarm.service('web').rollback();
    await untilState('rollback_completed');
    expect(await stateOf('web')).toEqual(['rollback_completed', 'web:1', 'web:bad', replicas]);
  },
);

test('a scale just after an update keeps its previous spec', async () => {
  await updateToBad();
  await swarm.service('web').scale(4);
  await untilState('paused');
  expect(await stateOf('web')).toEqual(['paused', 'web:bad', 'web:1', 4]);
});

test('a patch of only the replicas leaves an update paused, like a scale', async () => {
  await updateToBad();
  await untilState('paused');
  await swarm.service('web').patch({ Mode: { Replicated: { Replicas: 4 } } });
  expect(await stateOf('web')).toEqual(['paused', 'web:bad', 'web:1', 4]);
});

test('without an update, a rollback undoes a scale', async () => {
  await swarm.call('service.create', { spec: specOf('web', 'web:1') });
  await swarm.service('web').scale(5);
  await swarm.service('web').rollback();
  expect((await stateOf('web'))[3]).toBe(3);
});

test('actors share one event stream, and a reader that changes its events affects nobody else', async () => {
  const spec = { ...specOf('web', 'web:1'), Mode: { Replicated: { Replicas: 0 } } };
  await swarm.call('service.create', { spec });
  const { index: after } = await swarm.list('service');
  const [first, second] = [swarm.events({ after }), swarm.events({ after })];
  const events = jest.spyOn(swarm, 'events');
  const actors = [1, 2, 3].map(() =>
    createActor(serviceActor, { input: { swarm, name: 'web' } }).start(),
  );
  await Promise.all(actors.map((actor) => succeeded(actor)));
  const [changed, kept] = [
    first.next().then(({ value }) => Object.assign(value?.data ?? {}, { name: 'other' })),
    second.next(),
  ];
  await swarm.service('web').scale(1);
  await changed;
  expect((await kept).value?.data).toMatchObject({ name: 'web' });
  for (const actor of actors) await waitFor(actor, ({ context }) => context.view?.desired === 1);
  for (const actor of actors) actor.stop();
  expect(events).toHaveBeenCalledTimes(1);
});
