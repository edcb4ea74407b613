import { expect, jest, test } from '@jest/globals';
import { reportUsage } from '../../../../actors/agent/usage.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../support/virtual-time.ts';
import { buildTask } from './builders.ts';

test('a service’s own figure is that of each task, or one task asks for that of the service', async () => {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const heard: unknown[] = [];
  hub.connect().subscribe(subjects.agents('usage'), ({ body }) => heard.push(body));
  const labelled = (id: string, serviceId: string, url: string, metric?: string) => ({
    ...buildTask(id),
    serviceId,
    serviceLabels: {
      'natswarm.scale.url': url,
      ...(metric !== undefined && { 'natswarm.scale.metric': metric }),
    },
  });
  const tasks = [
    labelled('t1', 'web', 'http://:80/load'),
    labelled('t2', 'web', 'http://:80/load'),
    labelled('t3', 'worker', 'http://queue/metrics', 'length'),
    labelled('t4', 'worker', 'http://queue/metrics', 'length'),
    labelled('t5', 'silent', 'http://:80/load'),
    buildTask('t6'),
  ];
  const answers: Readonly<Record<string, string>> = { t1: '5', t2: 'soon', t3: 'length 70\n' };
  const asked: string[] = [];
  const probe = async (id: string) => {
    asked.push(id);
    if (id === 't5') throw new Error('connect ECONNREFUSED');
    return { status: 200, text: answers[id] ?? '' };
  };
  const usage = () => Promise.reject(new Error('not to be called'));
  const scope = new AbortController();
  const ports = { clock, nodeId: 'n1', bus: hub.connect(), usage, probe, running: () => tasks };
  const ended = reportUsage(ports, scope.signal);
  await settleOn(clock, pauseOn(clock, 5_000));
  expect(heard).toEqual([
    {
      tasks: [
        { id: 't1', cpu: 0, memory: 0, load: 5 },
        { id: 't2', cpu: 0, memory: 0, loadError: 'not a number' },
        { id: 't3', cpu: 0, memory: 0, load: 70 },
        { id: 't5', cpu: 0, memory: 0, loadError: 'connect ECONNREFUSED' },
      ],
    },
  ]);
  expect(asked).toEqual(['t1', 't2', 't3', 't5']);
  scope.abort();
  await settleOn(clock, ended);
});

test('connections go with the reports, also the last time that there were some', async () => {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const heard: unknown[] = [];
  hub.connect().subscribe(subjects.agents('usage'), ({ body }) => heard.push(body));
  const many = Array.from({ length: 300 }, (_, n) => [`s${n}`, n] as const);
  const counts = [undefined, new Map([['web', 5]]), new Map(), new Map(many)];
  let onHeld: (id: string) => void = () => undefined;
  const off = jest.fn();
  const clients = {
    connections: () => Promise.resolve(counts.shift()),
    onHeld: (listener: typeof onHeld) => {
      onHeld = listener;
      return off;
    },
  };
  const scope = new AbortController();
  const usage = () => Promise.reject(new Error('not to be called'));
  const ports = { clock, nodeId: 'n1', bus: hub.connect(), usage, clients, running: () => [] };
  const ended = reportUsage(ports, scope.signal);
  await settleOn(clock, pauseOn(clock, 5_000));
  expect(heard).toEqual([]);
  onHeld('shop');
  await settleOn(clock, pauseOn(clock, 20_000));
  expect(heard.splice(0)).toEqual([
    { tasks: [], held: ['shop'] },
    { tasks: [], connections: [{ id: 'web', open: 5 }] },
    { tasks: [], connections: [{ id: 'web', open: 0 }] },
  ]);
  await settleOn(clock, pauseOn(clock, 10_000));
  const parts = heard as readonly { readonly connections: readonly object[] }[];
  expect(parts.map(({ connections }) => connections.length)).toEqual([256, 44]);
  scope.abort();
  await settleOn(clock, ended);
  expect(off).toHaveBeenCalledTimes(1);
});

test('what tasks use is read where their service scales or is placed by it', async () => {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const read = new Set<string>();
  const tasks = [
    { ...buildTask('t1'), serviceLabels: { 'natswarm.placement': 'use' } },
    { ...buildTask('t2'), serviceLabels: { 'natswarm.scale.cpu': '70%' } },
    { ...buildTask('t3'), serviceLabels: { 'natswarm.placement': 'pack' } },
  ];
  const usage = async ({ id }: { readonly id: string }) => {
    read.add(id);
    return { at: clock.now(), cpuMs: clock.now() / 2, memoryBytes: 1 };
  };
  const scope = new AbortController();
  const ports = { clock, nodeId: 'n1', bus: hub.connect(), usage, running: () => tasks };
  const ended = reportUsage(ports, scope.signal);
  await settleOn(clock, pauseOn(clock, 25_000));
  expect([...read]).toEqual(['t1', 't2']);
  expect(hub.bodies(subjects.agent('n1', 'usage')).at(-1)).toEqual({
    tasks: ['t1', 't2'].map((id) => ({ id, cpu: 0.5, memory: 1 })),
  });
  scope.abort();
  await settleOn(clock, ended);
});
