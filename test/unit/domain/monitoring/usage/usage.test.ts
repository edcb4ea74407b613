import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { sumsByService } from '../../../../../domain/monitoring/usage/node-sums.ts';
import {
  startedTasks,
  type UsageFilter,
  usageOverview,
} from '../../../../../domain/monitoring/usage/overview.ts';
import { aNode, aService, aTask, FakeSwarm, nodeId, spec } from '../../../../support/api.ts';

const used = (memory: number) => ({ cpu: 0.25, memory });
const inState = (state: Task['status']['state']) => ({ status: { ...aTask().status, state } });
const dispatch = { template: 'mail', order: 1, stage: 'active' } as never;
const job = (name: string) => aService({ id: name, spec: spec({ Name: name }), dispatch });
const { store } = new FakeSwarm({
  node: [aNode(), aNode({ id: 'silent', description: undefined as never })],
  service: [
    aService(),
    job('mail-1'),
    job('mail-2'),
    aService({ id: 'g', spec: spec({ Name: 'agent', Mode: { Global: {} } }) }),
  ],
  task: [
    aTask({ id: 'web1' }),
    aTask({ id: 'web2', slot: 2, nodeId: 'silent' }),
    aTask({ id: 'replaced', nodeId: 'silent', desired: 'shutdown' }),
    aTask({ id: 'failed', ...inState('failed') }),
    aTask({ id: 'starting', slot: 3, ...inState('starting') }),
    aTask({ id: 'agent', serviceId: 'g', serviceName: 'agent', slot: 0, nodeId: 'silent' }),
    ...['mail-1', 'mail-2'].map((id) => aTask({ id, serviceId: id, serviceName: id, slot: 0 })),
  ],
});
const reported = {
  web1: 10,
  starting: 5,
  'mail-1': 20,
  'mail-2': 30,
  failed: 1e9,
  web2: 1e9,
  other: 1e9,
};
const usages = new Map([
  [nodeId, new Map(Object.entries(reported).map(([id, memory]) => [id, used(memory)]))],
]);
const overviewOf = (filter: UsageFilter) =>
  usageOverview(store, startedTasks(store, filter), usages);

test('sums count jobs under their template, and a node’s claims about other tasks are ignored', () => {
  const { services, tasks, silentNodes } = overviewOf({});
  expect(services).toEqual([
    { name: 'mail', used: { cpu: 0.5, memory: 50 }, unknownTasks: 0 },
    { name: 'web', used: { cpu: 0.5, memory: 15 }, unknownTasks: 1 },
    { name: 'agent', unknownTasks: 1 },
  ]);
  expect(tasks.map((task) => [task.name, task.used?.memory])).toEqual([
    ['mail-2.host1', 30],
    ['mail-1.host1', 20],
    ['web.1', 10],
    ['web.3', 5],
    ['agent.silent', undefined],
    ['web.2', undefined],
  ]);
  expect(silentNodes).toEqual(['silent']);
});

test('a filter selects the tasks of a template, or of a node', () => {
  expect(overviewOf({ service: 'mail' })).toMatchObject({
    tasks: [{ id: 'mail-2' }, { id: 'mail-1' }],
    silentNodes: [],
  });
  expect(overviewOf({ nodeId: 'silent' }).tasks.map(({ id }) => id)).toEqual(['agent', 'web2']);
});

const measured = (serviceName: string, memory: number, serviceLabels = {}) => ({
  task: aTask({ serviceName, serviceLabels }),
  used: used(memory),
});

test('a node sums by service, and dispatched jobs by template', () => {
  const ofJob = { 'natswarm.job.template': 'mail' };
  const ofStack = { 'com.docker.stack.namespace': 'shop' };
  expect(
    sumsByService([
      measured('mail-1', 1, ofJob),
      measured('mail-2', 2, ofJob),
      measured('shop_web', 9, ofStack),
    ]),
  ).toEqual([
    { name: 'shop_web', stack: 'shop', tasks: 1, used: used(9) },
    { name: 'mail', stack: '', tasks: 2, used: { cpu: 0.5, memory: 3 } },
  ]);
});

test('a node’s series and their labels are bounded, and still add up', () => {
  const many = Array.from({ length: limits.serviceSeriesMax + 2 }, (_, i) =>
    measured(`s${i}`, i + 1),
  );
  const sums = sumsByService(many);
  expect(sums).toHaveLength(limits.serviceSeriesMax + 1);
  expect(sums.at(-1)).toMatchObject({ name: '(other)', tasks: 2, used: { memory: 3 } });
  const [forged] = sumsByService([measured('a', 1, { 'natswarm.job.template': 'x'.repeat(1e5) })]);
  expect(forged?.name).toHaveLength(limits.serviceSeriesNameMax);
});
