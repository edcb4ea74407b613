import { expect, test } from '@jest/globals';
import { volumesHook } from '../../../../../actors/agent/hooks/volumes.ts';
import { EngineError } from '../../../../../actors/agent/ports/executor.ts';
import type { NodeVolumes } from '../../../../../actors/agent/ports/volumes.ts';
import { pauseOn, settleOn } from '../../../../support/virtual-time.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { taskDraft } from '../../../domain/interface/commands/helpers.ts';

const Mounts = [{ Type: 'cluster', Source: 'disk', Target: '/data' } as const];
const spec = { ContainerSpec: { Image: 'x', Mounts }, ForceUpdate: 0 };
const meta = { version: 1, createdAt: 0, updatedAt: 0 };
const volumes = [{ id: 'v', source: 'disk', target: '/data' }];
const task = { ...taskDraft('t1', { spec, volumes }), meta };
const root = { uid: 0, gid: 0 };
const host = { node: { Hostname: 'h1', Platform: { Architecture: 'x86_64', OS: 'linux' } }, root };

/** A leader that first answers as `refusals` say, and a plugin that first fails as `failures` say. */
function build(refusals: readonly string[], failures: readonly string[]) {
  const clock = new VirtualClock();
  const notes: string[] = [];
  let asked = 0;
  let mounts = 0;
  const request = async () => {
    const [message] = refusals.slice(asked++);
    return message === undefined
      ? { ok: true, data: '{"id":"v"}' }
      : { ok: false, error: { code: 'Unavailable', message } };
  };
  const node = {
    mount: async () => {
      const failure = failures[mounts++];
      if (failure !== undefined) throw new EngineError(failure, false);
      return '/disks/v';
    },
  } as Partial<NodeVolumes> as NodeVolumes;
  const note = (_: string, text: string): void => void notes.push(text);
  const hook = volumesHook({ nodeId: 'n1', bus: { request }, clock, note }, node);
  const scope = new AbortController();
  const settle = (ms: number): Promise<void> => settleOn(clock, pauseOn(clock, ms));
  return { hook, notes, scope, settle, mounts: () => mounts };
}

test('a task waits for its volume and its plugin, and says why', async () => {
  const h = build(['not attached', 'not attached'], ['no plugin', 'no plugin']);
  const parts = h.hook.prepare(task, host, h.scope.signal);
  await h.settle(10_000);
  expect(await parts).toEqual({
    files: [{ source: '/disks/v', target: '/data', isWritable: true }],
  });
  expect(h.notes).toEqual(['not attached', 'no plugin']);
});

test('a task that is stopped meanwhile does not mount it', async () => {
  const h = build(
    [],
    Array.from({ length: 100 }, () => 'no plugin'),
  );
  const parts = h.hook.prepare(task, host, h.scope.signal);
  await h.settle(5_000);
  const before = h.mounts();
  h.scope.abort();
  await expect(parts).rejects.toThrow('aborted');
  await h.settle(60_000);
  expect(h.mounts()).toBe(before);
});

test('the volume is mounted again before the container starts; a failure is the task’s', async () => {
  const h = build([], ['no plugin']);
  await expect(h.hook.starting(task, h.scope.signal)).rejects.toThrow('no plugin');
  await h.hook.starting(task, h.scope.signal);
  expect(h.mounts()).toBe(2);
  await h.hook.starting({ ...task, volumes: [] }, h.scope.signal);
  expect(h.mounts()).toBe(2);
});
