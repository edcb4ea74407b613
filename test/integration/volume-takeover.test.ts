// Which volumes a task takes over, on a real engine.

import { rmdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type Docker from 'dockerode';
import { containerName, type Task } from '../../domain/model/objects.ts';
import type { Mount } from '../../domain/model/spec.ts';
import { anonymousVolumeName } from '../../domain/spec/labels/volume.ts';
import { withPersistentVolumes } from '../../engine/docker-volumes.ts';
import { asBody, EngineClient } from '../../engine/engine-client.ts';
import { checkTaskVolumes } from '../../engine/task-volumes.ts';
import { type Engine, loadImages, SLEEP, startEngine } from '../support/engine.ts';

let engine: Engine;
let client: EngineClient;
beforeAll(async () => {
  engine = await startEngine();
  await loadImages(engine);
  client = new EngineClient(engine.socket);
});
afterAll(() => {
  client?.close();
  return engine?.stop();
});

const anonymous: readonly Mount[] = [{ Type: 'volume', Target: '/d' }];
const serviceLabels: Task['serviceLabels'] = { 'natswarm.volumes.anonymous': 'keep' };
const taskOf = (serviceId: string, slot = 1): Task =>
  ({ id: 'task', serviceId, serviceName: serviceId, slot, nodeId: 'node', serviceLabels }) as Task;
const kept = (task: Task): Promise<readonly Mount[]> =>
  withPersistentVolumes(client.docker, task, [], anonymous);

async function create(task: Task, Mounts: readonly Mount[], script = ''): Promise<string> {
  const Labels = {
    'com.docker.swarm.service.id': task.serviceId,
    'com.docker.swarm.task.name': containerName(task),
  };
  const HostConfig = { Mounts, NetworkMode: 'none' };
  const Entrypoint = ['sh', '-c', script];
  const body = asBody<Docker.ContainerCreateOptions>({
    Image: SLEEP,
    Entrypoint,
    Labels,
    HostConfig,
  });
  return (await client.docker.createContainer(body)).id;
}
const run = async (...args: Parameters<typeof create>): Promise<string> =>
  engine.mustDocker('start', '--attach', await create(...args));
const listKept = async (task: Task): Promise<string> => run(task, await kept(task), 'ls /d');

test('the data of the last container that ran is taken, also by a repeated attempt', async () => {
  const task = taskOf('repeated');
  await run(task, anonymous, 'touch /d/older');
  await run(task, anonymous, 'touch /d/newer');
  await run(taskOf('repeated', 11), anonymous, 'touch /d/other-slot');
  await create(task, anonymous);
  await kept(task);
  expect(await listKept(task)).toBe('newer');
});

test('a kept volume that has data is not replaced', async () => {
  const task = taskOf('filled');
  await run(task, await kept(task), 'touch /d/kept');
  await run(task, anonymous, 'touch /d/discarded');
  expect(await listKept(task)).toBe('kept');
});

test('an anonymous volume that a user has mounted by name is not taken', async () => {
  const task = taskOf('named');
  const Source = await engine.mustDocker('volume', 'create');
  await run(task, [{ Type: 'volume', Source, Target: '/d' }], 'touch /d/file');
  expect(await listKept(task)).toBe('');
});

test('a volume that cannot be renamed is passed from task to task', async () => {
  const task = taskOf('fixed');
  const name = await engine.mustDocker('volume', 'create', anonymousVolumeName(task, '/d'));
  const { Mountpoint } = await client.docker.getVolume(name).inspect();
  rmdirSync(Mountpoint);
  writeFileSync(Mountpoint, '');
  const first = await create(task, anonymous, 'touch /d/file');
  await engine.mustDocker('start', '--attach', first);
  expect(await listKept(task)).toBe('file');
  await engine.mustDocker('rm', '--volumes', first);
  expect(await listKept(task)).toBe('file');
});

test('a volume that is pruned between the check and the container’s creation does not start empty', async () => {
  // the engine fills a new volume from the image
  const mounts: readonly Mount[] = [{ Type: 'volume', Source: 'pruned', Target: '/bin' }];
  const task = {
    ...taskOf('pruned'),
    localVolumes: [{ name: 'pruned', isRequired: true }],
  } as Task;
  const attempt = async (meanwhile: readonly string[]): Promise<void> => {
    const { confirm } = await checkTaskVolumes(client.docker, task, mounts);
    await engine.mustDocker(...meanwhile);
    const container = client.docker.getContainer(await create(task, mounts));
    await confirm(() => container.remove());
    await container.remove();
  };
  await engine.mustDocker('volume', 'create', 'pruned');
  await attempt(['volume', 'ls']);
  await expect(attempt(['volume', 'rm', 'pruned'])).rejects.toThrow('volume pruned is missing');
  await expect(attempt(['volume', 'ls'])).rejects.toThrow('volume pruned is missing');
});
