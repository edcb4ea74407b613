import { expect, test } from '@jest/globals';
import { schedulerOf } from '../../../../actors/manager/leader/reconcile/scheduler.ts';
import { VolumeReconciler } from '../../../../actors/manager/leader/reconcile/volumes.ts';
import type { VolumeRequest, VolumeControllers } from '../../../../actors/manager/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { VolumeSpec } from '../../../../domain/model/volume.ts';
import { unknownUse } from '../../../../domain/orchestration/scheduler/real-use.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../support/virtual-time.ts';
import { nodeDraft, taskDraft, World } from '../../domain/interface/commands/helpers.ts';

const specOf = (Name: string, driver = 'csi'): VolumeSpec => ({
  Name,
  Labels: {},
  Driver: { Name: driver },
  AccessMode: { Scope: 'single', Sharing: 'all', MountVolume: {} },
  Secrets: [{ Key: 'token', Secret: 's1' }],
  Availability: 'active',
});

/** A leader with volumes whose plugin does as `run` says, and node n1, which has the plugin. */
function build(run: (step: string, ask: VolumeRequest) => Promise<object>) {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const csi = [{ PluginName: 'csi:latest', NodeID: 'csi-n1' }];
  const description = {
    hostname: 'h',
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 1, memoryBytes: 1 },
    engine: { version: '28', labels: {}, plugins: [] },
    csi,
  };
  const hush = { Name: 'token', Labels: {}, Data: Buffer.from('hush ü').toString('base64') };
  const world = new World(
    { op: 'put', kind: 'node', object: nodeDraft('n1', { description }) },
    { op: 'put', kind: 'secret', object: { id: 's1', spec: hush } },
  );
  const asked: string[] = [];
  const reported: unknown[] = [];
  const volumeControllers: VolumeControllers = {
    run: (step, ask) => {
      asked.push(`${step} ${ask.volume.spec.Name} ${ask.node} ${ask.secrets['token']}`);
      return run(step, ask);
    },
  };
  let isDue = false;
  const reconciler: VolumeReconciler = new VolumeReconciler({
    view: world.store,
    bus: hub.connect(),
    clock,
    now: () => clock.now(),
    mayServe: () => true,
    propose: async (decide) => {
      const { changes, result } = decide(world.store, world.ctx);
      if (changes.length > 0) {
        world.apply(changes);
        isDue = true;
      }
      return { result, index: world.store.index };
    },
    report: (event, fields) => void reported.push([event, fields]),
    volumeControllers,
    wake: () => {
      isDue = true;
    },
  });
  hub.connect().subscribe(subjects.node('n1', 'volume'), ({ body, reply }) => {
    asked.push(`leave ${JSON.stringify(body)}`);
    reply?.({ ok: true });
  });
  /** Plans as the leader does, for a while. */
  const settle = async (ms = 100): Promise<void> => {
    const end = clock.now() + ms;
    isDue = true;
    while (clock.now() < end) {
      if (isDue) {
        isDue = false;
        const { wakeAt } = await reconciler.plan();
        if (wakeAt !== undefined)
          clock.setTimeout(() => {
            isDue = true;
          }, wakeAt - clock.now());
      }
      await settleOn(clock, pauseOn(clock, 10));
    }
  };
  const create = (name: string, driver?: string): void =>
    world.apply([
      {
        op: 'put',
        kind: 'volume',
        object: { id: name, spec: specOf(name, driver), publications: [] },
      },
    ]);
  return { world, asked, reported, settle, create };
}

test('the plugins are asked for each step, and what they answer is in the state', async () => {
  const { world, asked, settle, create } = build(async (step) =>
    step === 'create' ? { info: { VolumeID: 'v' } } : { context: { device: 'sdb' } },
  );
  create('disk');
  await settle();
  const status = { state: 'preparing', at: 1, message: '' } as const;
  const volumes = [{ id: 'disk', source: 'disk', target: '/disk' }];
  const object = taskDraft('t1', { nodeId: 'n1', status, volumes });
  world.apply([{ op: 'put', kind: 'task', object }]);
  await settle();
  expect(world.store.get('volume', 'disk')?.publications).toEqual([
    { nodeId: 'n1', pluginNode: 'csi-n1', state: 'published', context: { device: 'sdb' } },
  ]);
  world.apply([{ op: 'delete', kind: 'task', id: 't1' }]);
  await settle();
  world.run('volume.remove', { id: 'disk' });
  await settle();
  expect(world.store.get('volume', 'disk')).toBeUndefined();
  expect(asked).toEqual([
    'create disk  hush ü',
    'publish disk csi-n1 hush ü',
    'leave {"id":"disk","volumeId":"v","driver":"csi"}',
    'unpublish disk csi-n1 hush ü',
    'remove disk  hush ü',
  ]);
});

test('a volume that is removed while it is created is deleted, and one that never was is forgotten', async () => {
  let finish = (): void => undefined;
  const { world, asked, settle, create } = build((step, { volume }) =>
    volume.spec.Name === 'typo'
      ? Promise.reject(new Error('plugin "csii" not found'))
      : step === 'create'
        ? new Promise((resolve) => {
            finish = () => resolve({ info: { VolumeID: 'v' } });
          })
        : Promise.resolve({}),
  );
  create('disk');
  create('typo');
  await settle();
  for (const id of ['disk', 'typo']) world.run('volume.remove', { id });
  await settle();
  expect([...world.store.list('volume')].map(({ id }) => id)).toEqual(['disk']);
  finish();
  await settle();
  expect(world.store.count('volume')).toBe(0);
  expect(asked.at(-1)).toContain('remove disk');
});

test('a plugin that fails or does not respond is asked again later, and delays no other', async () => {
  let failures = 2;
  const { world, asked, reported, settle, create } = build(async (_step, { volume }) => {
    if (volume.spec.Driver.Name === 'mute') return new Promise(() => undefined);
    if (volume.spec.Name === 'late' && failures-- > 0) throw new Error('no space');
    return { info: { VolumeID: 'v' } };
  });
  create('stuck', 'mute');
  create('late');
  create('disk');
  await settle();
  const made = () => [...world.store.list('volume')].flatMap((one) => (one.info ? [one.id] : []));
  expect(made()).toEqual(['disk']);
  await settle(5_000);
  expect(made()).toEqual(['late', 'disk']);
  expect(asked.filter((one) => one.includes('late'))).toHaveLength(3);
  await settle(limits.volumeStepMs);
  expect(reported).toContainEqual([
    'volume_step_failed',
    { volume: 'stuck', driver: 'mute', step: 'create', error: 'no response within 15 s' },
  ]);
});

test('tasks that waited for a volume are scheduled when it exists', () => {
  const world = new World();
  const view = world.store;
  const scheduler = schedulerOf({
    view,
    realUse: unknownUse,
    now: () => 0,
    report: () => undefined,
    propose: () => Promise.reject(new Error('unused')),
  });
  const object = { id: 'v', spec: specOf('disk'), publications: [] };
  const changes = [{ op: 'put', kind: 'volume', object }] as const;
  expect(scheduler.observe(view.apply({ index: view.index + 1, at: 1, changes }))).toBe(true);
});

test('a node that returns is asked at once to unmount what it could not before', async () => {
  const { world, asked, settle, create } = build(async () => ({ info: { VolumeID: 'v' } }));
  create('disk');
  await settle();
  const volumes = [{ id: 'disk', source: 'disk', target: '/disk' }];
  world.apply([{ op: 'put', kind: 'task', object: taskDraft('t1', { nodeId: 'n1', volumes }) }]);
  await settle();
  const setState = (state: 'down' | 'ready'): void => {
    const status = { state, message: '', addr: '' };
    world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { status } }]);
  };
  setState('down');
  world.apply([{ op: 'delete', kind: 'task', id: 't1' }]);
  await settle(120_000);
  expect(asked.at(-1)).toMatch(/^publish/);
  setState('ready');
  await settle();
  expect(asked.at(-1)).toMatch(/^unpublish/);
});

test('a volume whose creation had no answer is not left behind in the storage', async () => {
  const stored = new Set<string>();
  let answers = false;
  const { world, settle, create } = build(async (step, { volume }) => {
    const { Name } = volume.spec;
    if (step === 'remove') stored.delete(volume.info?.VolumeID ?? '');
    else stored.add(Name);
    if (!answers) throw new Error('connection lost');
    return step === 'create' ? { info: { VolumeID: Name } } : {};
  });
  create('disk');
  await settle();
  expect([...stored]).toEqual(['disk']);
  answers = true;
  world.run('volume.remove', { id: 'disk' });
  await settle();
  expect([...stored]).toEqual([]);
  expect(world.store.count('volume')).toBe(0);
});
