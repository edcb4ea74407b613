import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

/** What one command or task costs. It follows from the seed: it is the same on every machine. */
export interface Work {
  /** Records of the state log, and their bytes. */
  readonly records: number;
  readonly bytes: number;
  /** On the bus, answers included. */
  readonly messages: number;
  /** Timers that were due, deliveries included: each is a turn of some event loop. */
  readonly turns: number;
}

const workers = 10;
const clients = 32;
const parts = 10;
const lookMs = 10;
const limitMs = 600_000;

/** One manager and ten workers, without faults. */
export async function quietCluster(): Promise<Cluster> {
  const cluster = new Cluster(
    {
      ...drawOptions(1),
      nodes: workers + 1,
      managers: 1,
      historyLimit: 5,
      heartbeatPeriodMs: 5_000,
      busLatencyMs: [0.1, 0.1],
      logDelayMs: [0.5, 0.5],
      engineCallMs: 2,
    },
    { checks: [] },
  );
  await boot(cluster);
  await cluster.run(5_000);
  return cluster;
}

/** Does `count` pieces of work in ten parts, after a warm-up of half as many. */
export async function workOf(
  cluster: Cluster,
  count: number,
  act: (cluster: Cluster, count: number) => Promise<unknown>,
): Promise<Work> {
  const { log, network } = cluster;
  await until(cluster, act(cluster, count / 2));
  const [first, messages] = [log.last + 1, network.messages];
  let turns = 0;
  for (let part = 0; part < parts; part++)
    turns += await until(cluster, act(cluster, count / parts));
  const records = log.slice(first, log.last);
  const bytes = records.reduce((sum, { data }) => sum + data.length, 0);
  return {
    records: records.length / count,
    bytes: bytes / count,
    messages: (network.messages - messages) / count,
    turns: turns / count,
  };
}

/** Runs the cluster until this has ended; resolves with the number of turns. */
async function until(cluster: Cluster, act: Promise<unknown>): Promise<number> {
  let [turns, isOver] = [0, false];
  const acted = act.finally(() => (isOver = true));
  await Promise.all([
    acted,
    cluster.run(limitMs, () => {
      turns += 1;
      return isOver;
    }),
  ]);
  return turns;
}

/** Each of 32 clients changes a label of its own service, one command after the other. */
export async function updates(cluster: Cluster, count: number): Promise<void> {
  let next = 0;
  const client = async (name: string): Promise<void> => {
    if (cluster.view().serviceByName(name) === undefined)
      await must(cluster, 'service.create', { spec: specOf(name, 0, 'new') });
    while (next < count) {
      next += 1;
      const { id, meta } = cluster.view().serviceByName(name) ?? {};
      const spec = specOf(name, 0, String(meta?.version));
      await must(cluster, 'service.update', { id, version: meta?.version, spec });
    }
  };
  await Promise.all(Array.from({ length: clients }, (_, n) => client(`client-${n}`)));
}

/** From the creation of a service until all of its tasks run. */
export async function tasks(cluster: Cluster, count: number): Promise<void> {
  const name = `many-${cluster.view().count('service')}`;
  await must(cluster, 'service.create', { spec: specOf(name, count, 'new') });
  const { id = '' } = cluster.view().serviceByName(name) ?? {};
  const areRunning = (): boolean => {
    const states = [...cluster.view().tasksOfService(id)].map(({ status }) => status.state);
    return states.filter((state) => state === 'running').length === count;
  };
  while (!areRunning())
    await new Promise<void>((resolve) => {
      cluster.clock.setTimeout(resolve, lookMs);
    });
}

async function must(cluster: Cluster, name: string, body: object): Promise<void> {
  const outcome = await cluster.command(name, body);
  if (outcome.kind !== 'acknowledged') throw new Error(`${name}: ${outcome.message}`);
}

const specOf = (name: string, replicas: number, label: string): object => ({
  Name: name,
  Labels: { round: label },
  TaskTemplate: { ContainerSpec: { Image: 'steady:1', Env: ['A=1'] } },
  Mode: { Replicated: { Replicas: replicas } },
});
