import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import type { VolumeSpec } from '../../../../../domain/model/volume.ts';
import { planVolume } from '../../../../../domain/orchestration/planners/plan-volume.ts';
import {
  type StepResult,
  stepDone,
  stepFailed,
  stepsOf,
  stepsToBegin,
} from '../../../../../domain/orchestration/planners/volume-steps.ts';
import { nodeDraft, taskDraft, World } from '../../interface/commands/helpers.ts';

const spec: VolumeSpec = {
  Name: 'disk',
  Labels: {},
  Driver: { Name: 'csi' },
  AccessMode: { Scope: 'multi', Sharing: 'all', MountVolume: {} },
  Availability: 'active',
};
const object = { id: 'v', spec, publications: [] };

const nodeWith = (id: string, NodeID?: string) =>
  nodeDraft(id, {
    description: {
      hostname: id,
      platform: { architecture: 'x86_64', os: 'linux' },
      resources: { nanoCpus: 1, memoryBytes: 1 },
      engine: { version: '28', labels: {}, plugins: [] },
      ...(NodeID !== undefined && { csi: [{ PluginName: 'csi:latest', NodeID }] }),
    },
  });

function build(Scope: 'single' | 'multi' = 'multi') {
  const given = { ...object, spec: { ...spec, AccessMode: { ...spec.AccessMode, Scope } } };
  const world = new World(
    { op: 'put', kind: 'node', object: nodeWith('n2', 'csi-n2') },
    { op: 'put', kind: 'volume', object: given },
  );
  const volume = () => world.store.get('volume', 'v');
  const plan = (): void => {
    world.apply(planVolume(world.store, 'v', 1));
    expect(planVolume(world.store, 'v', 2)).toEqual([]);
  };
  const steps = () => {
    const found = volume();
    return found === undefined ? [] : stepsOf(found);
  };
  /** Does the only step that is due. */
  const work = (result: StepResult = {}): string => {
    const [step, ...others] = steps();
    expect(others).toEqual([]);
    if (step === undefined) return '';
    const changes = stepDone(world.store, 'v', step, result);
    world.apply(changes);
    // the answer of an earlier leader's call
    expect(stepDone(world.store, 'v', step, result)).toEqual([]);
    return step.do;
  };
  const use = (id: string, nodeId: string): void => {
    const status = { state: 'running', at: 1, message: '' } as const;
    const volumes = [{ id: 'v', source: 'disk', target: '/data' }];
    world.apply([{ op: 'put', kind: 'task', object: taskDraft(id, { nodeId, status, volumes }) }]);
  };
  const end = (id: string): void => {
    const status = { state: 'complete', at: 1, message: '' } as const;
    world.apply([{ op: 'patch', kind: 'task', id, fields: { status } }]);
  };
  const states = () => volume()?.publications.map(({ state }) => state);
  return { world, volume, plan, steps, work, use, end, states };
}

test('a volume is created, comes to the nodes of its tasks, and leaves them step by step', () => {
  const { world, volume, plan, steps, work, use, end, states } = build();
  expect(work({ info: { VolumeID: 'x' } })).toBe('create');
  plan();
  expect(steps()).toEqual([]);
  use('t1', 'n1');
  plan();
  expect(work({ context: { device: 'sdb' } })).toBe('publish');
  expect(volume()?.publications).toEqual([
    { nodeId: 'n1', state: 'published', context: { device: 'sdb' } },
  ]);
  use('t2', 'n2');
  plan();
  expect(work()).toBe('publish');
  end('t1');
  plan();
  expect(states()).toEqual(['pending-node-unpublish', 'published']);
  // a task that comes back waits until the volume has left the node
  use('t3', 'n1');
  plan();
  expect([work(), work()]).toEqual(['leave', 'unpublish']);
  plan();
  expect(work()).toBe('publish');
  for (const id of ['t2', 't3']) end(id);
  plan();
  expect(() => world.run('volume.remove', { id: 'v' })).toThrow('volume is still in use');
});

test('a removed volume is deleted by its plugin first, and by force without it', () => {
  const { world, volume, work } = build();
  work({ info: { VolumeID: 'x' } });
  world.run('volume.remove', { id: 'v' });
  expect(volume()).toBeDefined();
  expect(work()).toBe('remove');
  expect(volume()).toBeUndefined();
  world.apply([{ op: 'put', kind: 'volume', object }]);
  world.run('volume.remove', { id: 'v', force: true });
  expect(volume()).toBeUndefined();
});

test('a volume whose node is gone is detached without it, by the plugin’s ID of the node', () => {
  const { world, volume, plan, steps, work, use } = build();
  work({ info: { VolumeID: 'x' } });
  use('t1', 'n2');
  plan();
  work();
  world.apply([{ op: 'delete', kind: 'node', id: 'n2' }]);
  plan();
  expect(steps()).toEqual([{ do: 'unpublish', nodeId: 'n2' }]);
  expect(volume()?.publications[0]?.pluginNode).toBe('csi-n2');
  expect(work()).toBe('unpublish');
});

test('a volume for one node leaves it before it comes to another one', () => {
  const { plan, work, use, end, states } = build('single');
  work({ info: { VolumeID: 'x' } });
  use('t1', 'n1');
  plan();
  work();
  end('t1');
  use('t2', 'n2');
  plan();
  expect(states()).toEqual(['pending-node-unpublish']);
  expect(work()).toBe('leave');
  plan();
  expect(work()).toBe('unpublish');
  plan();
  expect(work()).toBe('publish');
});

test('a node that is down is not asked to unmount, and the controller has one call at a time', () => {
  const { world, volume, plan, steps, work, use, end } = build();
  const due = (running = []) => stepsToBegin(world.store, volume() as never, running);
  work({ info: { VolumeID: 'x' } });
  for (const id of ['n1', 'n2']) use(id, id);
  plan();
  expect(steps()).toHaveLength(2);
  expect(due()).toEqual([{ do: 'publish', nodeId: 'n1' }]);
  expect(due([{ do: 'publish', nodeId: 'n1' }] as never)).toEqual([]);
  for (const step of steps()) world.apply(stepDone(world.store, 'v', step, {}));
  for (const id of ['n1', 'n2']) end(id);
  plan();
  expect(due()).toHaveLength(2);
  const status = { state: 'down', message: '', addr: '' } as const;
  world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { status } }]);
  expect(due()).toEqual([{ do: 'leave', nodeId: 'n2' }]);
});

test('a node that its plugin knows by a new ID is attached by that one', () => {
  const { world, volume, plan, work, use } = build();
  work({ info: { VolumeID: 'x' } });
  use('t1', 'n1');
  plan();
  const rename = (NodeID: string): void => {
    const { description } = nodeWith('n1', NodeID);
    if (description === undefined) return;
    world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { description } }]);
    plan();
  };
  rename('first');
  expect(volume()?.publications[0]?.pluginNode).toBe('first');
  rename('second');
  expect(work()).toBe('unpublish');
  plan();
  expect(volume()?.publications).toEqual([
    { nodeId: 'n1', state: 'pending-publish', pluginNode: 'second' },
  ]);
});

test('tasks of a drained volume are rejected', () => {
  const { world, volume, plan, work, use } = build();
  work({ info: { VolumeID: 'x' } });
  use('t1', 'n1');
  world.run('volume.update', {
    id: 'v',
    version: volume()?.meta.version,
    spec: { Spec: { Availability: 'drain' } },
  });
  world.apply(planVolume(world.store, 'v', 1));
  expect(world.store.task('t1')?.status).toMatchObject({
    state: 'rejected',
    err: 'attached to volume which is being drained',
  });
  plan();
});

test('why a step fails is in the state until it succeeds or is no longer due', () => {
  const { world, volume, plan, work, use, end } = build();
  const fail = (text: string): number => {
    const [step] = stepsOf(volume() as never);
    const changes = step === undefined ? [] : stepFailed(world.store, 'v', step, text);
    world.apply(changes);
    return changes.length;
  };
  expect(fail('no space')).toBe(1);
  expect(fail('no space')).toBe(0);
  expect(volume()?.error).toBe('no space');
  work({ info: { VolumeID: 'x' } });
  expect(volume()?.error).toBeUndefined();
  use('t1', 'n1');
  plan();
  expect(fail('x'.repeat(5_000))).toBe(1);
  expect(volume()?.publications[0]?.error).toHaveLength(limits.pluginErrorLengthMax);
  end('t1');
  plan();
  expect(volume()?.publications[0]).toEqual({
    nodeId: 'n1',
    state: 'pending-controller-unpublish',
  });
});
