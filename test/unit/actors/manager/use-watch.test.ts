import { expect, test } from '@jest/globals';
import { UseWatch } from '../../../../actors/manager/use-watch.ts';
import type { LogEntry } from '../../../../bus/log-entry.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { World } from '../../domain/orchestration/planners/world.ts';

function build() {
  const world = new World(2);
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const watch = new UseWatch({
    bus: hub.connect(),
    clock,
    replica: {
      store: world.store,
      watch: (watcher) => {
        world.onApplied = (applied) => watcher(applied, {} as LogEntry);
        return () => undefined;
      },
    },
  });
  const end = watch.start();
  const bus = hub.connect();
  const report = (node: string, verb: 'load' | 'usage', body: unknown): void => {
    bus.publish(subjects.agent(node, verb), body);
    clock.advance(10_000);
  };
  return { world, watch, report, end, clock };
}
const Labels = { 'natswarm.placement': 'use' };
const load = { cpu: 0.5, memory: 0.9, disk: 0 };

test('load is received only while a service is placed by it', () => {
  const { world, watch, report, end } = build();
  report('n1', 'load', load);
  expect(watch.node('n1')).toBeUndefined();
  world.create('web', { Labels });
  report('n1', 'load', load);
  expect(watch.node('n1')?.used).toBeGreaterThan(0.5);
  expect(watch.node('n2')).toBeUndefined();
  world.update('web', { Labels: {} });
  expect(watch.node('n1')).toBeUndefined();
  world.update('web', { Labels });
  report('n1', 'load', load);
  expect(watch.node('n1')).toBeDefined();
  end();
  expect(watch.node('n1')).toBeUndefined();
});

test('a node reports its own load and that of its own tasks; anything else is ignored', () => {
  const { world, watch, report, clock } = build();
  world.create('web', { Labels });
  world.settle();
  const [task] = world.tasks('web');
  const { id = '', nodeId = '' } = task ?? {};
  const other = nodeId === 'n1' ? 'n2' : 'n1';
  const tasks = [{ id, cpu: 2, memory: 5 }];
  report(other, 'usage', { tasks });
  for (const body of [null, 7, { tasks: 'all' }, { tasks: [{ id, cpu: -1, memory: 0 }] }])
    report(nodeId, 'usage', body);
  for (const body of [null, {}, { cpu: 2, memory: 0, disk: 0 }, { cpu: Number.NaN }])
    report(nodeId, 'load', body);
  report('unknown', 'load', load);
  expect([watch.task(id), watch.node(nodeId), watch.node('unknown')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  report(nodeId, 'usage', { tasks });
  expect(watch.task(id)).toEqual({ nanoCpus: 2e9, memoryBytes: 5 });
  clock.advance(60_000);
  expect(watch.task(id)).toBeUndefined();
});
