import { expect, test } from '@jest/globals';
import type { Mount } from '../../../domain/model/spec.ts';
import type { EngineClient } from '../../../engine/engine-client.ts';
import { Predecessors } from '../../../engine/predecessors.ts';
import { taskOf } from './builders.ts';

const task = taskOf();
const data: Mount = { Type: 'volume', Source: 'data', Target: '/data' };

const container = (
  Id: string,
  {
    node = 'former',
    id = task.serviceId,
    name = task.serviceName,
    ...fields
  }: Record<string, unknown> = {},
): object => ({
  Id,
  Names: [`/${Id}`],
  State: 'running',
  Mounts: [{ Name: 'data', Source: '/volumes/data', RW: true }],
  Labels: {
    'com.docker.swarm.node.id': node,
    'com.docker.swarm.service.id': id,
    'com.docker.swarm.service.name': name,
  },
  ...fields,
});

/** An engine that can only list and stop containers. */
function hostWith(containers: readonly object[], NodeID = '') {
  const calls: string[] = [];
  const stopped: string[] = [];
  const engine = {
    send: async ({ path }: { readonly path: string }) => {
      calls.push(path);
      return path === '/info' ? { Swarm: { NodeID } } : containers;
    },
    docker: {
      getContainer: (id: string) => ({
        stop: async ({ t }: { readonly t: number }) => stopped.push(`${id} ${t}`),
      }),
    },
  };
  const predecessors = new Predecessors(engine as unknown as EngineClient);
  const clear = (mount = data): Promise<void> =>
    predecessors.clearFor(task, [mount], new AbortController().signal);
  return { calls, stopped, clear };
}

test("only the running containers of the task's service under another node ID are stopped, with its grace period", async () => {
  const { stopped, clear } = hostWith([
    container('old'),
    container('frozen', { State: 'paused' }),
    container('ended', { State: 'exited' }),
    container('sibling', { node: task.nodeId }),
    container('unrelated', { id: 'other', name: 'other' }),
  ]);
  await clear();
  expect(stopped).toEqual(['old 10', 'frozen 10']);
});

test.each([
  ['another swarm', container('old', { id: 'other' })],
  ["Docker's own swarm mode", container('old', { node: 'engine' })],
])('a container of %s is not stopped, and keeps the task from its data', async (_, old) => {
  const { stopped, clear } = hostWith([old], 'engine');
  await expect(clear()).rejects.toMatchObject({
    message: expect.stringContaining('still writes to data: run "docker stop old"'),
    retryable: false,
  });
  await clear({ ...data, Source: 'other' });
  await clear({ ...data, ReadOnly: true });
  expect(stopped).toEqual([]);
});

test("a directory counts as data, unless it is the system's", async () => {
  const Mounts = ['/srv/db', '/var/run/docker.sock'].map((Source) => ({ Source, RW: true }));
  const { clear } = hostWith([container('old', { id: 'other', Mounts })]);
  const bind = (Source: string): Mount => ({ Type: 'bind', Source, Target: '/x' });
  await clear(bind('/var/run/docker.sock'));
  await expect(clear(bind('/srv/db/'))).rejects.toThrow('still writes to /srv/db');
});

test('a host without containers of other node IDs is searched once', async () => {
  const { calls, clear } = hostWith([container('sibling', { node: task.nodeId })]);
  await clear();
  await clear();
  expect(calls).toEqual(['/containers/json']);
});
