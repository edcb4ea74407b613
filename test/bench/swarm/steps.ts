import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiService } from '../../../domain/model/docker-api.ts';
import { residentBytes } from '../../support/daemon.ts';
import { SLEEP } from '../../support/engine.ts';
import type { Host } from '../../support/hosts.ts';
import { Client, isFailed, serverArgs } from '../../support/outages/client.ts';
import { nodeIdOf } from '../../support/swarm-hosts.ts';
import { range } from '../../support/tier.ts';
import { median, timed } from '../statistics.ts';
import { type Cluster, cpuMs, poll, programOf, sum } from './cluster.ts';
import { dns } from './dns.ts';

export type Rows = Record<string, number>;
type Progress = (line: string) => void;

/** Nine times the output of `seq 20`, with a header of 8 bytes per line. Swarm's response stalls with 1,000 lines per task. */
export const logBytes = 9 * (51 + 8 * 20);
const lineBytes = 100;
const bulkLines = 100e6 / lineBytes;

export async function medianOf(
  times: number,
  work: () => Promise<unknown>,
  cleanUp?: () => Promise<void>,
): Promise<number> {
  const all: number[] = [];
  while (all.length < times) {
    all.push(await timed(work));
    await cleanUp?.();
  }
  return median(all);
}

/** The time until so many bytes of a service's logs have arrived; NaN if they do not. */
export const logsMs = (
  cluster: Cluster,
  service: string,
  bytes: number,
  times: number,
  progress: Progress,
): Promise<number> =>
  medianOf(times, async () => {
    let received = 0;
    try {
      const response = await cluster.open('GET', `/services/${service}/logs?stdout=1`);
      for await (const { length } of response as AsyncIterable<Buffer>)
        if ((received += length) >= bytes) return;
    } catch (error) {
      progress(String(error));
    }
    throw new Error(`${received} of ${bytes} bytes arrived`);
  }).catch((error: unknown) => {
    progress(`service logs: ${String(error)}`);
    return Number.NaN;
  });

/** CPU in percent of a core, and memory in MB: the mean of the managers, and the worker. */
export async function idleUse(
  { hosts }: Cluster,
  ms: number,
  progress: Progress,
): Promise<Record<'cpu' | 'memory', readonly [number, number]>> {
  const before = hosts.all.map((host) => host.processes().map((pid) => ({ pid, cpu: cpuMs(pid) })));
  await sleep(ms);
  const used = before.map((all) =>
    all.map(({ pid, cpu }) => ({
      name: programOf(pid),
      cpu: (100 * Math.max(0, cpuMs(pid) - cpu)) / ms,
      memory: residentBytes([pid]) / 2 ** 20,
    })),
  );
  for (const all of used)
    progress(
      all
        .flatMap(({ name, cpu, memory }) =>
          memory > 20 ? `${name} ${cpu.toFixed(2)} % ${memory.toFixed(0)} MB` : [],
        )
        .join(', '),
    );
  const total = (what: 'cpu' | 'memory'): [number, number] => {
    const perHost = used.map((all) => sum(all.map((one) => one[what])));
    return [sum(perHost.slice(0, 3)) / 3, sum(perHost.slice(3))];
  };
  return { cpu: total('cpu'), memory: total('memory') };
}

/** Starts the service `web`, whose nine tasks print `logBytes` together. */
export async function startTalkers(cluster: Cluster): Promise<void> {
  await cluster.create('web', 9, { Command: ['sh', '-c', 'seq 20; exec start-sleep'] });
  await cluster.untilRunning(9);
  await sleep(1_000);
}

/** Deploys ten services on an overlay network, and waits until they run. */
export async function deployStack(cluster: Cluster, name: string, replicas = 1): Promise<void> {
  const file = `${cluster.hosts.dir}/stack.json`;
  // Swarm's virtual IPs need IPVS, which not every kernel has
  const service = { image: SLEEP, deploy: { replicas, endpoint_mode: 'dnsrr' } };
  const services = Object.fromEntries(range(0, 10).map((n) => [`s${n}`, service]));
  writeFileSync(file, JSON.stringify({ services }));
  await cluster
    .endpoint()
    .mustDocker('stack', 'deploy', '--detach', '--resolve-image=never', '-c', file, name);
  await cluster.untilRunning(10 * replicas);
}

async function loseWorker(cluster: Cluster): Promise<Rows> {
  const { hosts, system } = cluster;
  const worker = hosts.host(4);
  const workerId = await nodeIdOf(cluster.endpoint(worker));
  const client = await Client.start(system, hosts.host(2));
  // One replica per node: a replacement would compete with the tasks that are timed.
  const create =
    'service create --detach --no-resolve-image --name=web --replicas=4 --replicas-max-per-node=1';
  await cluster.endpoint().mustDocker(...create.split(' '), ...serverArgs(system));
  const usual = await cluster.create('usual', 8);
  // the other systems have no such setting
  const eager =
    system === 'natswarm'
      ? await cluster.create('eager', 8, {}, { 'natswarm.outage.grace': '0s' })
      : usual;
  for (const id of [usual, eager])
    await cluster.untilRunning(8, ({ ServiceID }) => ServiceID === id);
  await client.untilServed('web', 4);
  const stop = await client.send(40, 'web');
  // at any moment between two of Swarm's heartbeats
  await sleep(5_000 * Math.random());
  await hosts.cut(worker);
  const lostAt = Date.now();
  const replacedMs = async (id: string): Promise<number> => {
    await cluster.untilRunning(
      8,
      ({ ServiceID, NodeID }) => ServiceID === id && NodeID !== workerId,
    );
    return Date.now() - lostAt;
  };
  const [eagerMs] = await Promise.all([replacedMs(eager), worker.powerOff()]);
  const usualMs = usual === eager ? eagerMs : await replacedMs(usual);
  await client.untilServed('web', 3);
  const lastFailure = (await stop()).findLast(isFailed);
  return {
    'Node loss until requests stop failing, ms': Number(lastFailure?.sentAt) - lostAt,
    'Node loss until its tasks run elsewhere, ms': usualMs,
    'Node loss until its tasks run elsewhere, with a grace period of `0s`, ms': eagerMs,
  };
}

/** In this order: the first one creates the swarm, and the last one destroys it. */
export const steps: Readonly<
  Record<string, (cluster: Cluster, progress: Progress) => Promise<Rows>>
> = {
  async form(cluster) {
    const [first, ...others] = cluster.hosts.all as [Host, ...Host[]];
    const ms = await timed(async () => {
      await cluster.endpoint().mustDocker('swarm', 'init', `--advertise-addr=${first.ip}`);
      const { JoinTokens } = await cluster.get<{ JoinTokens: Record<string, string> }>('/swarm');
      for (const [i, host] of others.entries())
        await cluster
          .endpoint(host)
          .mustDocker(
            'swarm',
            'join',
            `--token=${JoinTokens[i < 2 ? 'Manager' : 'Worker']}`,
            `${first.ip}:2377`,
          );
      await poll(
        async () =>
          (await cluster.send('GET', '/nodes')).match(/"(ready|reachable)"/g)?.length === 7,
      );
    });
    return { '`swarm init` and three joins, ms': ms };
  },

  async idle(cluster, progress) {
    // V8 compiles and collects for about a minute after the joins, which is not the cost of rest.
    await sleep(120_000);
    const { cpu, memory } = await idleUse(cluster, 20_000, progress);
    return {
      'Idle CPU, manager host, % of a core': cpu[0],
      'Idle CPU, worker host, % of a core': cpu[1],
      'Resident memory, manager host, MB': memory[0],
      'Resident memory, worker host, MB': memory[1],
    };
  },

  async api(cluster) {
    for (const n of range(0, 300)) await cluster.create(`s${n}`, 0);
    const { agent } = cluster;
    const rows: Rows = {
      '3,200 service updates, 32 in flight, ms': await timed(() =>
        Promise.all(range(0, 32).map((n) => medianOf(100, () => cluster.update(`s${n}`)))),
      ),
      'List 300 services with status, ms': await medianOf(100, () =>
        cluster.get('/services?status=true'),
      ),
      'One update (GET and POST), open connection, ms': await medianOf(200, () =>
        cluster.update('s0'),
      ),
    };
    cluster.agent = false;
    rows['One update, new connection, ms'] = await medianOf(200, () => cluster.update('s0'));
    cluster.agent = agent;
    await cluster.clear();
    return rows;
  },

  async tasks(cluster, progress) {
    const start = (count: number) => () =>
      cluster.create('web', count).then(() => cluster.untilRunning(count));
    const rows = {
      'Create until one task runs, ms': await medianOf(5, start(1), () => cluster.clear()),
      'Create until 30 tasks run, ms': await medianOf(1, start(30), () => cluster.clear()),
    };
    await startTalkers(cluster);
    const logs = await logsMs(cluster, 'web', logBytes, 5, progress);
    const TaskTemplate = { ContainerSpec: { Image: SLEEP } };
    const rolling = await timed(async () => {
      await cluster.update('web', { TaskTemplate, UpdateConfig: { Parallelism: 1, Monitor: 1e6 } });
      await poll(
        async () =>
          (await cluster.get<ApiService>('/services/web')).UpdateStatus?.State === 'completed',
      );
    });
    await cluster.clear();
    return {
      ...rows,
      'Rolling update of 9 tasks, ms': rolling,
      '`service logs` of 9 tasks, ms': logs,
    };
  },

  async logs(cluster, progress) {
    const script = `yes ${'x'.repeat(lineBytes - 1)} | head -n ${bulkLines}; echo end; exec start-sleep`;
    const worker = cluster.hosts.host(4);
    await cluster.send('POST', '/services/create', {
      Name: 'bulk',
      TaskTemplate: {
        ContainerSpec: { Image: SLEEP, Command: ['sh', '-c', script] },
        // without a driver, natswarm would rotate the log
        LogDriver: { Name: 'json-file' },
        Placement: { Constraints: ['node.role==worker'] },
      },
    });
    await cluster.untilRunning(1);
    const id = await worker.engine.mustDocker('ps', '-q');
    // the engine stores the output some time after the container has written it
    await poll(async () => (await worker.engine.mustDocker('logs', '--tail=1', id)) === 'end');
    const pids = cluster.hosts.all.flatMap((host) => host.processes());
    const before = pids.map(cpuMs);
    const ms = await logsMs(cluster, 'bulk', bulkLines * (lineBytes + 8), 1, progress);
    const used = pids.map((pid, i) => [programOf(pid), cpuMs(pid) - Number(before[i])] as const);
    progress(
      used.flatMap(([name, cpu]) => (cpu > 200 ? `${name} ${cpu.toFixed(0)} ms` : [])).join(', '),
    );
    await cluster.clear();
    return { '`service logs` of 100 MB, ms': ms };
  },

  async deploy(cluster, progress) {
    const ms = await timed(() => deployStack(cluster, 'shop'));
    await sleep(3_000);
    const { cpu } = await idleUse(cluster, 12_000, progress);
    await cluster.clear();
    return {
      'Deploy ten services on an overlay network, ms': ms,
      'Idle CPU with an overlay network, worker host, % of a core': cpu[1],
    };
  },

  dns,

  async losses(cluster) {
    const { hosts } = cluster;
    const nodeLoss = await loseWorker(cluster);
    const isLeader = await cluster
      .endpoint()
      .mustDocker('node', 'inspect', '--format={{.ManagerStatus.Leader}}', 'self');
    if (isLeader !== 'true') throw new Error('the leader has changed during the benchmark');
    cluster.via = hosts.host(2);
    const write = (): Promise<boolean> =>
      cluster
        .send('POST', '/configs/create', { Name: `c${performance.now()}`, Data: 'MA==' }, 250)
        .then(
          () => true,
          () => false,
        );
    await hosts.cut(hosts.host(1));
    const [leader] = await Promise.all([timed(() => poll(write)), hosts.host(1).powerOff()]);
    return {
      ...nodeLoss,
      'Leader loss until the next write, ms': leader,
    };
  },
};
