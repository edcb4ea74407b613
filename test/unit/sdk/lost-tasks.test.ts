import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { createActor, waitFor } from 'xstate';
import { type Swarm, serviceActor, succeeded, taskActor } from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';
import { until } from '../../support/engine.ts';

let cluster: TestSwarm;
let swarm: Swarm;
beforeEach(async () => {
  cluster = await TestSwarm.start({ nodes: 2 });
  swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
});
afterEach(() => cluster.close());

/** Starts a task on each node, and loses the second node. */
async function loseTask(Mode: object, Condition: string) {
  const TaskTemplate = { ContainerSpec: { Image: 'job:1' }, RestartPolicy: { Condition } };
  await swarm.request('service.create', { spec: { Name: 'job', TaskTemplate, Mode } });
  await untilRunning(2);
  const { items, index } = await swarm.list('task', { node: ['node-2'] });
  const task = createActor(taskActor, { input: { swarm, id: items[0]?.ID ?? '' } }).start();
  await waitFor(task, (state) => state.matches('running'));
  await cluster.loseNode('node-2');
  await expect(succeeded(task)).rejects.toMatchObject({ reason: 'lost' });
  expect(task.getSnapshot().value).toBe('lost');
  return { index, service: createActor(serviceActor, { input: { swarm, name: 'job' } }).start() };
}

async function untilRunning(count: number): Promise<void> {
  const running = async () =>
    (await swarm.list('task')).items.filter(({ Status }) => Status.State === 'running');
  await until(async () => (await running()).length === count, 5_000, 'running tasks');
}

const job = { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } };

test.each([
  [job, 'none'],
  [{ GlobalJob: {} }, 'on-failure'],
  [{ Replicated: { Replicas: 2 } }, 'none'],
])('%j with the restart condition %s is lost with its node', async (mode, condition) => {
  const { service, index } = await loseTask(mode, condition);
  await expect(succeeded(service)).rejects.toMatchObject({ reason: 'lost' });
  expect(service.getSnapshot().context.view?.lost).toBe(1);
  for await (const { data } of swarm.events({ after: index, types: ['natswarm.task.lost'] })) {
    expect(data).not.toHaveProperty('exitCode');
    break;
  }
});

test('a job whose lost task is replaced continues', async () => {
  const { service } = await loseTask(job, 'on-failure');
  await untilRunning(3);
  const { context } = await waitFor(service, (state) => state.context.view !== undefined);
  expect(context.outcome).toBe('pending');
  service.stop();
});

test.each(['node-1', 'node-2'])('%s can be lost before its first heartbeat', async (name) => {
  await cluster.loseNode(name);
  const down = (await swarm.list('node')).items.filter(({ Status }) => Status.State === 'down');
  expect(down).toMatchObject([{ Description: { Hostname: name } }]);
});
