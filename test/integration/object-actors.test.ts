// The SDK's actors, `service.status` and concurrent changes, against a real manager.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { type AnyActorRef, createActor, waitFor } from 'xstate';
import { socketHost } from '../../client/daemon-request.ts';
import { Client } from '../../client/client.ts';
import { Maintenance, ManagerAccess } from '../../workflows/node/maintenance.ts';
import { untilRunning } from '../../workflows/recovery/services.ts';
import { type Swarm, serviceActor } from '../../sdk/mod.ts';
import { nodeActor, releaseActor, succeeded, taskActor } from '../../sdk/object-actors.ts';
import { readService, type SwarmReader } from '../../sdk/service-view.ts';
import { Programs } from '../support/bus-clients.ts';
import { loadImages, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;
let programs: Programs;
let swarm: Swarm;
const actors: AnyActorRef[] = [];

beforeAll(async () => {
  manager = await startManager('object-actors');
  await loadImages(manager.engine);
  programs = new Programs(manager);
  swarm = await programs.letIn('admin', 'admin');
});
afterEach(() => {
  for (const actor of actors.splice(0)) actor.stop();
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
});

const limit = { timeout: 60_000 };
const command = (...Command: string[]) => ({ TaskTemplate: { ContainerSpec: { Command } } });
const broken = command('/missing');
const spec = (Name: string, FailureAction = 'pause', Replicas = 1) => ({
  Name,
  TaskTemplate: {
    ContainerSpec: { Image: SLEEP, StopGracePeriod: 1e8 },
    RestartPolicy: { Delay: 1e8 },
  },
  Mode: { Replicated: { Replicas } },
  UpdateConfig: { Monitor: 5e8, FailureAction },
  RollbackConfig: { Monitor: 5e8 },
});

function started<Actor extends AnyActorRef>(actor: Actor): Actor {
  actors.push(actor);
  actor.start();
  return actor;
}

async function runningService(name: string, failureAction?: string, client = swarm) {
  await swarm.request('service.create', { spec: spec(name, failureAction) });
  const actor = started(createActor(serviceActor, { input: { swarm: client, name } }));
  await succeeded(actor);
  return actor;
}

test('a refused command rejects, also among others, and the service still converges', async () => {
  const web = await runningService('refused');
  web.send({ type: 'scale', replicas: -1 });
  web.send({ type: 'scale', replicas: 2 });
  await expect(succeeded(web)).rejects.toMatchObject({ code: 'InvalidArgument' });
  const { context } = await waitFor(web, (state) => state.matches('converged'), limit);
  expect(context).toMatchObject({ outcome: 'refused', view: { running: 2 } });
  for (const replicas of [3, 0, 1]) web.send({ type: 'scale', replicas });
  expect(await succeeded(web)).toMatchObject({ running: 1, desired: 1, reason: 'running' });
  web.send({ type: 'remove' });
  await succeeded(web);
  expect(web.getSnapshot().value).toBe('gone');
});

test('an update that is rolled back rejects, for a client with only that service', async () => {
  const web = await runningService(
    'undone',
    'rollback',
    await programs.letIn('own', 'service:undone'),
  );
  web.send({ type: 'patch', patch: broken });
  await expect(succeeded(web)).rejects.toMatchObject({ code: 'Aborted', reason: 'rolled-back' });
  const { context } = await waitFor(web, (state) => state.matches('converged'), limit);
  expect(context).toMatchObject({ outcome: 'rolled-back', view: { reason: 'rolled-back' } });
  web.send({ type: 'patch', patch: { TaskTemplate: { ForceUpdate: 1 } } });
  expect(await succeeded(web)).toMatchObject({ update: 'completed' });
});

test('a paused update rejects, and a requested rollback succeeds', async () => {
  const web = await runningService('paused');
  web.send({ type: 'patch', patch: broken });
  await expect(succeeded(web)).rejects.toMatchObject({ reason: 'paused' });
  expect(web.getSnapshot().value).toBe('stopped');
  web.send({ type: 'rollback' });
  expect(await succeeded(web)).toMatchObject({ reason: 'rolled-back', running: 1 });
});

const crashing = command('sh', '-c', 'sleep 1; exit 3');
const monitored = { UpdateConfig: { Monitor: 5e9 } };

test('tasks that crash are no success, even if a scale or a repetition has ended their update', async () => {
  const web = await runningService('erased');
  web.send({ type: 'patch', patch: { ...crashing, ...monitored } });
  await waitFor(web, ({ context }) => context.view?.reason === 'updating', limit);
  await swarm.service('erased').scale(2);
  await expect(succeeded(web)).rejects.toMatchObject({ code: 'Aborted' });
  web.send({ type: 'patch', patch: crashing });
  await expect(succeeded(web)).rejects.toMatchObject({ code: 'Aborted' });
  await swarm.request('service.create', { spec: { ...spec('new', 'pause', 0), ...monitored } });
  await swarm.service('new').patch(crashing);
  const fresh = started(createActor(serviceActor, { input: { swarm, name: 'new' } }));
  fresh.send({ type: 'scale', replicas: 1 });
  await expect(succeeded(fresh)).rejects.toMatchObject({ reason: 'restart-loop' });
  for (const name of ['erased', 'new']) await swarm.service(name).remove();
});

test('a change that another client overwrites is replaced, but other changes do not matter', async () => {
  const web = await runningService('overwritten');
  const during = async (patch: object, other: object): Promise<unknown> => {
    web.send({ type: 'patch', patch });
    await waitFor(web, ({ context }) => context.view?.reason === 'updating', limit);
    await swarm.service('overwritten').patch(other);
    return succeeded(web);
  };
  await during(command('sleep', '1001'), { Labels: { owner: 'us' } });
  await expect(during(command('sleep', '1002'), command('sleep', '1003'))).rejects.toMatchObject({
    reason: 'replaced',
  });
  web.send({ type: 'patch', patch: { Labels: { owner: 'actor' } } });
  await expect(
    during(command('sleep', '1004'), { Labels: { owner: 'them' } }),
  ).rejects.toMatchObject({
    reason: 'replaced',
  });
  const blind = await programs.letIn('blind', 'service.status', 'service.scale');
  const unsure = started(
    createActor(serviceActor, { input: { swarm: blind, name: 'overwritten' } }),
  );
  unsure.send({ type: 'scale', replicas: 1 });
  await expect(succeeded(unsure)).rejects.toMatchObject({ code: 'PermissionDenied' });
  expect(unsure.getSnapshot().context.outcome).toBe('unknown');
});

test('a misspelled field or command is refused, and a client without events gets its outcome', async () => {
  const deaf = await programs.letIn(
    'deaf',
    'service.get',
    'service.status',
    'service.scale',
    'service.patch',
  );
  const web = await runningService('typos', 'pause', deaf);
  for (const [event, text] of [
    [{ type: 'patch', patch: { Image: 'web:2' } }, 'fields: Image.'],
    [{ type: 'patch', patch: { TaskTemplate: { ContainerSpec: { Imgae: 'web:2' } } } }, '.Imgae.'],
    [{ type: 'scael', replicas: 3 }, 'did you mean'],
  ] as const) {
    web.send(event as never);
    await expect(succeeded(web)).rejects.toThrow(text);
  }
  web.send({
    type: 'patch',
    patch: { labels: { a: 'b', gone: null }, TaskTemplate: { ForceUpdate: 0 } },
  });
  web.send({ type: 'scale', replicas: 3 });
  expect(await succeeded(web)).toMatchObject({ running: 3 });
  web.send({ type: 'patch', patch: { labels: { A: 'c' } } });
  await succeeded(web);
  expect((await swarm.service('typos').get()).Spec.Labels).toEqual({ a: 'b', A: 'c' });
});

test('values that the managers rewrite are not taken for an overwrite', async () => {
  await swarm.request('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  await swarm.request('service.create', { spec: spec('rewritten', 'pause', 0) });
  const web = started(createActor(serviceActor, { input: { swarm, name: 'rewritten' } }));
  const TaskTemplate = { Networks: [{ Target: 'back' }], ContainerSpec: { Env: [], User: '' } };
  web.send({ type: 'patch', patch: { TaskTemplate, EndpointSpec: { Ports: [] } } });
  expect(await succeeded(web)).toMatchObject({ desired: 0 });
});

test('a task within a restart loop does not count, and a fix counts at once', async () => {
  const id = 'loop';
  await swarm.request('service.create', { spec: spec(id, 'continue', 0) });
  await swarm
    .service(id)
    .patch({ ...command('sh', '-c', 'sleep 1; exit 1'), Mode: { Replicated: { Replicas: 1 } } });
  for await (const { reason, running } of swarm.service(id).follow())
    if (reason === 'restart-loop' && running === 1) break;
  const host = socketHost(manager.daemon.socket);
  expect(await new Client(host).call('service.status', { id })).toMatchObject({
    Reason: 'restart-loop',
  });
  expect(await new Maintenance(new ManagerAccess(host), limit).unsettled()).toContain(id);
  expect(await untilRunning(new Client(host))).toContainEqual(
    expect.objectContaining({ name: id, problem: expect.stringContaining('non-zero exit') }),
  );
  // The permission `service.get` includes `service.status`.
  const reader: SwarmReader = await programs.letIn('old', 'service.get');
  expect((await readService(reader, id))?.view.reason).toBe('restart-loop');
  const web = started(createActor(serviceActor, { input: { swarm, name: id } }));
  await expect(succeeded(web)).rejects.toMatchObject({ reason: 'restart-loop' });
  web.send({ type: 'patch', patch: command('sleep', '1000') });
  expect(await succeeded(web)).toMatchObject({ reason: 'running', update: 'completed' });
  expect((await readService(reader, id))?.view.reason).toBe('running');
  expect(await new Maintenance(new ManagerAccess(host), limit).unsettled()).not.toContain(id);
}, 180_000);

test('`service.status` needs a permission for that service', async () => {
  await swarm.request('service.create', { spec: spec('private', 'pause', 0) });
  const other = await programs.letIn('other', 'service:another');
  const request = { id: 'private' };
  await expect(other.call('service.status', request)).rejects.toMatchObject({
    code: 'PermissionDenied',
  });
  expect(await swarm.call('service.status', request)).toMatchObject({
    Name: 'private',
    Reason: 'running',
  });
});

test('32 concurrent patches and 32 concurrent scalings all apply', async () => {
  await swarm.request('service.create', { spec: spec('busy', 'pause', 0) });
  const other = await programs.letIn('scaler', 'service:busy');
  const labels = Array.from({ length: 32 }, (_, n) => [`label${n}`, 'set'] as const);
  await Promise.all([
    ...labels.map(([key, value]) => swarm.service('busy').patch({ Labels: { [key]: value } })),
    ...labels.map(() => other.service('busy').scale(0)),
  ]);
  expect(await swarm.service('busy').get()).toMatchObject({
    Spec: { Labels: Object.fromEntries(labels) },
  });
});

test.each([
  ['true', 'complete', 'succeeded', 0],
  ['false', 'failed', 'failed', 1],
  ['nosuch', 'failed', 'failed', 127],
])('a task that runs `%s` ends as %s', async (program, value, outcome, exitCode) => {
  const TaskTemplate = {
    ContainerSpec: { Image: SLEEP, Command: [program] },
    RestartPolicy: { Condition: 'none' },
  };
  await swarm.request('service.create', { spec: { Name: program, TaskTemplate } });
  const tasks = async () => (await swarm.list('task', { service: [program] })).items;
  await until(async () => (await tasks()).length > 0, 10_000, 'a task');
  const task = started(
    createActor(taskActor, { input: { swarm, id: (await tasks())[0]?.ID ?? '' } }),
  );
  expect(await waitFor(task, ({ context }) => context.outcome !== 'pending', limit)).toMatchObject({
    value,
    context: { outcome, view: { exitCode } },
  });
});

test('a release succeeds, and the next one is rolled back', async () => {
  const deploy = async (more: object) => {
    const ContainerSpec = { Image: SLEEP, StopGracePeriod: 1e8, ...more };
    const Labels = { 'com.docker.stack.namespace': 'shop' };
    const services = [{ spec: { ...spec('shop_web'), Labels, TaskTemplate: { ContainerSpec } } }];
    const { ID: id } = await swarm
      .stack('shop')
      .deploy({ services, detach: true, rollbackOnFailure: true });
    return started(createActor(releaseActor, { input: { swarm, id } }));
  };
  expect(await succeeded(await deploy({}))).toMatchObject({ Number: 1, Outcome: 'succeeded' });
  const failing = await deploy({ Command: ['/missing'] });
  await expect(succeeded(failing)).rejects.toMatchObject({ reason: 'rolled-back' });
  expect(failing.getSnapshot().value).toBe('rolled-back');
}, 120_000);

test('a node is drained when its tasks have stopped', async () => {
  await runningService('drained');
  const name = (await swarm.list('node')).items[0]?.ID ?? '';
  const node = started(createActor(nodeActor, { input: { swarm, name } }));
  node.send({ type: 'drain' });
  expect(await succeeded(node)).toMatchObject({ availability: 'drain', remaining: 0 });
  expect(await swarm.call('service.status', { id: 'drained' })).toMatchObject({ Running: 0 });
  node.send({ type: 'remove' });
  await expect(succeeded(node)).rejects.toMatchObject({ code: 'FailedPrecondition' });
  node.send({ type: 'activate' });
  await succeeded(node);
  expect(node.getSnapshot().value).toBe('ready');
});
