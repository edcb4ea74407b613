import { afterEach, beforeEach, expect, test } from '@jest/globals';
import {
  type AnyActorRef,
  createActor,
  fromPromise,
  type Snapshot,
  toPromise,
  waitFor,
} from 'xstate';
import {
  dispatchInput,
  jobActor,
  type Swarm,
  SwarmError,
  serviceActor,
  succeeded,
} from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';

let cluster: TestSwarm;
let swarm: Swarm;
beforeEach(async () => {
  cluster = await TestSwarm.start({ nodes: 2 });
  swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
});
afterEach(() => cluster.close());

function persisted(actor: AnyActorRef): Snapshot<unknown> {
  const text = JSON.stringify(actor.getPersistedSnapshot());
  actor.stop();
  return JSON.parse(text) as Snapshot<unknown>;
}
const start = (snapshot?: Snapshot<unknown>) =>
  createActor(serviceActor, {
    input: { swarm, name: 'web' },
    ...(snapshot && { snapshot }),
  }).start();

async function idleService() {
  const TaskTemplate = { ContainerSpec: { Image: 'web:1' } };
  const Mode = { Replicated: { Replicas: 0 } };
  await swarm.request('service.create', { spec: { Name: 'web', TaskTemplate, Mode } });
  const actor = start();
  await succeeded(actor);
  return actor;
}

test('a restored actor keeps a refusal, and sends commands through the new connection', async () => {
  const first = await idleService();
  first.send({ type: 'scale', replicas: -1 });
  const refusal = await succeeded(first).catch((error: unknown) => error);
  const snapshot = persisted(first);
  await swarm.close();
  const next = await cluster.connect({ name: 'next', allow: ['admin'] });
  await next.service('web').scale(1);
  const actor = start(next.restore(snapshot));
  await waitFor(actor, ({ context }) => context.view?.desired === 1);
  await expect(succeeded(actor)).rejects.toBeInstanceOf(SwarmError);
  await expect(succeeded(actor)).rejects.toEqual(refusal);
  actor.send({ type: 'remove' });
  await succeeded(actor);
});

test('a restored actor notices that its change was overwritten meanwhile', async () => {
  const first = await idleService();
  first.send({ type: 'scale', replicas: 1 });
  await waitFor(first, ({ context }) => context.view?.desired === 1);
  const snapshot = persisted(first);
  await swarm.service('web').scale(0);
  await expect(succeeded(start(swarm.restore(snapshot)))).rejects.toMatchObject({
    reason: 'replaced',
  });
});

test('a command that had no response in the snapshot has an unknown outcome', async () => {
  const first = await idleService();
  first.send({ type: 'scale', replicas: 0 });
  const snapshot = first.getPersistedSnapshot();
  await succeeded(first);
  for (const actor of [start(snapshot), start(swarm.restore(structuredClone(snapshot)))]) {
    await expect(succeeded(actor)).rejects.toMatchObject({ code: 'Unavailable' });
    expect(actor.getSnapshot().context.outcome).toBe('unknown');
  }
});

test('without `restore`, the actor fails and names it', async () => {
  const snapshot = persisted(await idleService());
  const actor = createActor(serviceActor, { input: { swarm, name: 'web' }, snapshot });
  const ended = toPromise(actor);
  actor.start();
  await expect(ended).rejects.toThrow('swarm.restore(snapshot)');
});

test('a promise actor gets its connection back', async () => {
  const logic = fromPromise<unknown, { swarm: Swarm }>(({ input }) =>
    input.swarm.request('client.self'),
  );
  const snapshot = swarm.restore(persisted(createActor(logic, { input: { swarm } })));
  const actor = createActor(logic, { input: { swarm }, snapshot }).start();
  expect(await toPromise(actor)).toMatchObject({ Name: 'admin' });
});

test('the connections of several clients are not mixed up', async () => {
  const other = await cluster.connect({ name: 'other', allow: ['read'] });
  const [first, second] = other.restore(swarm.restore(structuredClone([swarm, other])));
  expect(first).toBe(swarm);
  expect(second).toBe(other);
});

test('a restored job actor attaches to its job', async () => {
  const spec = { TaskTemplate: { ContainerSpec: { Image: 'render:1' } } };
  const input = { swarm, name: 'render', spec };
  const first = createActor(jobActor, { input }).start();
  const snapshot = JSON.parse(JSON.stringify(first.getPersistedSnapshot())) as Snapshot<unknown>;
  await cluster.failJob('render', { exitCode: 3 });
  first.stop();
  const resultOf = (from: Snapshot<unknown>) =>
    toPromise(createActor(jobActor, { input, snapshot: from }).start());
  await expect(resultOf(snapshot)).rejects.toThrow('swarm.restore(snapshot)');
  expect(await resultOf(swarm.restore(snapshot))).toMatchObject({ outcome: 'failed', exitCode: 3 });
});

test('a restored job actor attaches to the job that it dispatched', async () => {
  const spec = {
    Name: 'render',
    Labels: { 'natswarm.job.parameters': 'FILE' },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: 'render:1' } },
  };
  await swarm.call('service.create', { spec });
  const input = dispatchInput({ swarm, template: 'render', key: 7, env: { FILE: 'a' } });
  const first = createActor(jobActor, { input }).start();
  const stored = JSON.parse(JSON.stringify(first.getPersistedSnapshot())) as Snapshot<unknown>;
  await cluster.failJob('render', { key: 7, exitCode: 3 });
  first.stop();
  const restored = createActor(jobActor, { input, snapshot: swarm.restore(stored) }).start();
  expect(await toPromise(restored)).toMatchObject({ outcome: 'failed', exitCode: 3 });
});
