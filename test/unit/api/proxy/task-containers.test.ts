import { expect, test } from '@jest/globals';
import {
  mayReferToTask,
  taskInSlot,
  taskOfContainer,
} from '../../../../api/proxy/task-containers.ts';
import { containerName, type Task } from '../../../../domain/model/objects.ts';
import { patchOf } from '../../../../domain/store/changes.ts';
import { clusterOf, replicas, type World } from '../../domain/orchestration/planners/world.ts';

const containerId = 'c'.repeat(64);

function failWithContainer(world: World, { id, status }: Task): void {
  const container = { id: containerId, pid: 0, exitCode: 1 };
  world.apply([patchOf('task', id, { status: { ...status, state: 'failed', container } })]);
}

function twoReplicas(): [World, Task, Task] {
  const world = clusterOf(2);
  world.create('web', replicas(2));
  world.settle();
  return [world, ...(world.tasks('web') as [Task, Task])];
}

test("a kept task is found by its container's name or ID, but never as a slot's present task", () => {
  const [world, task] = twoReplicas();
  world.fate = () => ({ fails: 'starting' });
  failWithContainer(world, task);
  world.run(60_000);
  world.update('web', replicas(0));
  world.settle();
  const { store } = world;
  expect(taskOfContainer(store, containerName(task))?.id).toBe(task.id);
  expect(taskOfContainer(store, containerId)?.id).toBe(task.id);
  expect(taskInSlot(store, 'web.1', task.id)?.id).toBe(task.id);
  expect(taskInSlot(store, 'web.1')).toBeUndefined();
  for (const word of [`web.2.${task.id}`, `db.1.${task.id}`, task.id, containerId.slice(0, 12)])
    expect(taskOfContainer(store, word)).toBeUndefined();
});

test('a task is found by its name in logs, which has only the start of its ID', () => {
  const [world, { id, slot }] = twoReplicas();
  const long = id.padEnd(25, 'x');
  const { meta: _, ...task } = world.store.task(id) as Task;
  world.apply([{ op: 'put', kind: 'task', object: { ...task, id: long } }]);
  const label = `web.${slot}.${long.slice(0, 12)}`;
  for (const word of [label, `${label}@h1.example.org`]) {
    expect(mayReferToTask(`/containers/${word}/json`)).toBe(true);
    expect(taskOfContainer(world.store, word)?.id).toBe(long);
  }
  expect(taskOfContainer(world.store, label.replace(`.${slot}.`, '.9.'))).toBeUndefined();
});

test("a node that reports the ID of another node's container cannot supply its log", () => {
  const [world, ...tasks] = twoReplicas();
  for (const task of tasks) failWithContainer(world, task);
  expect(() => taskOfContainer(world.store, containerId)).toThrow(/several nodes/);
});

test('of the requests with a container ID, only those for logs may go to another node', () => {
  const paths = ['/logs', '/json', '/kill', ''].map((end) => `/containers/${containerId}${end}`);
  expect(paths.map(mayReferToTask)).toEqual([true, false, false, false]);
});
