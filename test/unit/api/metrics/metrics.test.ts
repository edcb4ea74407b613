import { expect, test } from '@jest/globals';
import type { GaugeInput } from '../../../../api/metrics/gauges.ts';
import { Metrics } from '../../../../api/metrics/metrics.ts';
import { countState } from '../../../../api/metrics/state.ts';
import { stopwatches } from '../../../../lib/stopwatch.ts';
import { aNode, aService, aTask, FakeSwarm, spec } from '../../../support/api.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { dispatch, templateWorld } from '../watch/template-world.ts';

const threeReplicas = spec({
  Name: 'web',
  TaskTemplate: { ContainerSpec: { Image: 'natswarm-web:1' } },
  Mode: { Replicated: { Replicas: 3 } },
});

const swarm = new FakeSwarm({
  service: [
    aService({ spec: threeReplicas, updateStatus: { state: 'paused', message: '' } }),
    aService({
      id: 'done',
      spec: spec({ ...threeReplicas, Name: 'done', Mode: { ReplicatedJob: {} } }),
    }),
  ],
  task: [
    aTask({ status: { state: 'running', at: 0, message: '' } }),
    aTask({ id: 'b', slot: 2, status: { state: 'pending', at: 0, message: '' } }),
  ],
  node: [aNode(), aNode({ id: 'lost', status: { state: 'down', message: '', addr: '' } })],
});
const shown = (more: Partial<GaugeInput> = {}): GaugeInput => ({
  local: swarm.local(),
  version: '1.2.3',
  nodeMetrics: {
    disk: { free: 5, size: 10 },
    certificates: { endsAt: 1_500, renewBy: 1_400, rootEndsAt: 2_500 },
    leaderChanges: 3,
    busConnections: 12,
    queues: { commands: 4, statuses: 0 },
  },
  manager: { hasLeader: true, isLeader: true },
  state: { index: 7, clusterId: 'c', ...countState(swarm.store, 60_000) },
  ...more,
});
const linesOf = async (of: GaugeInput): Promise<readonly string[]> =>
  (await new Metrics(stopwatches).render(of, false)).text
    .split('\n')
    .filter((line) => !line.startsWith('#'));

test('a manager shows what its services lack, and states that nothing is in as 0', async () => {
  expect(await linesOf(shown())).toEqual(
    expect.arrayContaining([
      'natswarm_info{version="1.2.3"} 1',
      'swarm_manager_leader 1',
      'swarm_manager_nodes{state="down"} 1',
      'swarm_manager_nodes{state="disconnected"} 0',
      'swarm_manager_tasks_total{state="running"} 1',
      'swarm_manager_tasks_total{state="failed"} 0',
      'natswarm_services_short 1',
      'natswarm_tasks_missing 2',
      'natswarm_service_updates{state="paused"} 1',
      'natswarm_troubles{kind="update-stopped"} 1',
      'natswarm_troubles{kind="node-down"} 1',
      'natswarm_troubles{kind="tasks-failing"} 0',
      'natswarm_disk_free_bytes 5',
      'natswarm_certificate_end_seconds 1.5',
      'natswarm_leader_changes 3',
      'natswarm_bus_connections 12',
      'natswarm_queue_length{queue="commands"} 4',
      'natswarm_queue_length{queue="statuses"} 0',
    ]),
  );
});

test('a manager without a leader, a worker, and a node without a swarm show what they know', async () => {
  const { state: _, ...headless } = shown({ manager: { hasLeader: false, isLeader: false } });
  expect(await linesOf(headless)).toContain('natswarm_leader_known 0');
  const { manager: __, ...worker } = headless;
  const lines = await linesOf({ ...worker, nodeMetrics: {} });
  expect(lines.some((line) => line.startsWith('swarm_manager_'))).toBe(false);
  expect(lines).toContain('natswarm_node_active 1');
});

test('durations count from the first answer on, of what fails, too', async () => {
  const metrics = new Metrics(stopwatches);
  const clock = new VirtualClock();
  await stopwatches.append.time(clock, () => Promise.resolve());
  await expect(
    stopwatches.append.time(clock, () => Promise.reject(new Error('x'))),
  ).rejects.toThrow('x');
  await stopwatches.plan.time(clock, () => Promise.resolve(), 'services');
  const { text, type } = await metrics.render(shown(), true);
  expect(type).toMatch(/^application\/openmetrics-text/);
  expect(text).toContain('swarm_raft_transaction_latency_seconds_count 2');
  expect(text).toContain('natswarm_plan_seconds_count{reconciler="services"} 1');
  expect(text.endsWith('# EOF\n')).toBe(true);
});

test('dispatched jobs appear in no label, and queued or failed ones raise no metric that an alert rule watches', () => {
  const world = templateWorld();
  for (const key of ['good', 'bad', 'a', 'b', 'queued']) dispatch(world, key);
  world.run(300_000);
  const state = countState(world.store, world.now);
  expect(state.volumes).toMatchObject([{ Copies: [{ Users: ['render'] }] }]);
  expect(state).toMatchObject({ shortServices: 0, tasks: { pending: 0, running: 2, failed: 1 } });
  expect(Object.entries(state.problems).filter(([, count]) => count > 0)).toEqual([]);
});

test('a node has usage series only for the services that it has measured', async () => {
  const usageIn = async (figures: GaugeInput['nodeMetrics']): Promise<readonly string[]> =>
    (await linesOf(shown({ nodeMetrics: figures }))).filter((line) =>
      /_cores|_memory_bytes\{|_measured/.test(line),
    );
  const sum = { name: 'web', stack: 'a"}\nb', tasks: 2, used: { cpu: 0.5, memory: 100 } };
  const labels = String.raw`{service="web",stack="a\"}\nb"}`;
  expect(await usageIn({ services: [sum] })).toEqual([
    `natswarm_service_cpu_cores${labels} 0.5`,
    `natswarm_service_memory_bytes${labels} 100`,
    `natswarm_service_measured_tasks${labels} 2`,
  ]);
  expect(await usageIn({})).toEqual([]);
});
