// `Calm` fails a run when a task is replaced, and when a node is down unless that is allowed.

import { expect, test } from '@jest/globals';
import { subjects } from '../../bus/subjects.ts';
import { SimProcess } from '../../simulation/process.ts';
import { Calm } from './calm.ts';
import type { SimHost } from './world/daemon.ts';

async function started(managers: number): Promise<Calm> {
  const calm = new Calm(managers, managers, [1, 5]);
  await calm.start();
  return calm;
}

/** Each returns how to end it. */
const disturbances = {
  cut({ cluster }: Calm, { id, isManager, agentBus }: SimHost): () => void {
    if (isManager) return cluster.servers.stop(id);
    agentBus?.setReachable(false);
    return () => agentBus?.setReachable(true);
  },
  pause: (_: Calm, host: SimHost) => host.freeze(false),
  kill(_: Calm, host: SimHost): () => void {
    host.kill();
    return () => host.start();
  },
};

test.each(Object.entries(disturbances))(
  'a %s of 10 s replaces no task, on any node',
  async (_, disturb) => {
    const calm = await started(3);
    calm.mayBeDown = true;
    for (const host of calm.cluster.hosts.slice(0, 4)) {
      const end = disturb(calm, host);
      await calm.cluster.run(10_000);
      end();
      await calm.isWell();
    }
  },
);

test('a slow engine gets no node declared down, with a new connection or a new leader', async () => {
  const calm = await started(3);
  calm.describeMs = 30_000;
  for (const { agentBus } of calm.cluster.hosts) agentBus?.bounce(100);
  await calm.isWell();
  void calm.cluster.leader?.manager?.handOver(undefined);
  await calm.isWell();
});

test('a slow disk of the leader gets no node declared down, although its hellos time out', async () => {
  const calm = await started(1);
  const { cluster } = calm;
  calm.writeMs = 7_000;
  // hellos queue behind other writes
  for (let n = 0; n < 10; n++) {
    void cluster.command('config.create', { spec: { Name: `c${n}`, Data: 'MA==' } });
    if (n === 1) for (const { agentBus } of cluster.hosts) agentBus?.bounce(100);
    await cluster.run(6_000);
  }
  expect(cluster.traced().join()).toContain('hello_unanswered');
  calm.writeMs = 0;
  await calm.isWell();
});

test('a leader whose server was paused waits for heartbeats that TCP has yet to repeat', async () => {
  const calm = await started(1);
  const { cluster } = calm;
  const [leader, ...workers] = cluster.hosts as [SimHost, ...SimHost[]];
  const [resume, ...delayed] = [leader, ...workers].map((host) => host.freeze(false));
  await cluster.run(20_000);
  resume?.();
  await cluster.run(4_000);
  for (const arrive of delayed) arrive();
  await calm.isWell();
});

test.each(['pause', 'kill'] as const)(
  'a grace period does not end unobserved during a %s of the leader',
  async (name) => {
    const calm = await started(1);
    const { cluster } = calm;
    const [leader, worker] = cluster.hosts as [SimHost, SimHost];
    calm.mayBeDown = true;
    const reconnect = disturbances.cut(calm, worker);
    await cluster.run(5_000);
    expect(cluster.audit.store.node(worker.id)?.status.state).toBe('down');
    const resume = disturbances[name](calm, leader);
    await cluster.run(90_000);
    resume();
    await cluster.run(2_000);
    reconnect();
    await calm.isWell();
  },
);

test('heartbeats without a hello delay the end of a grace period, but not for ever', async () => {
  const calm = await started(1);
  const { cluster } = calm;
  const worker = cluster.hosts[1] as SimHost;
  const bus = cluster.network.connect(new SimProcess(cluster.clock));
  const beat = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      bus.publish(subjects.agent(worker.id, 'beat'), { session: 'old', seq: 0 });
      await cluster.run(1_000);
    }
  };
  calm.mayBeDown = true;
  worker.kill();
  await cluster.run(12_000);
  await beat(10);
  await expect(beat(10)).rejects.toThrow('is made or replaced');
});
