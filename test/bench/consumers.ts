import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { until } from '../support/engine.ts';
import { startHosts } from '../support/hosts.ts';
import { type PlainNats, startPlainNats } from '../support/plain-nats.ts';
import { swarmOfManagers } from '../support/swarm-hosts.ts';
import { median, quantile, timed } from './statistics.ts';

const rounds = 5;
/** Each has one event, and all of them stay in the managers' memory. */
const count = 8_000;
const commands = 1_000;
const consumers = 10;
const idleMs = 10_000;

const sdk = new URL('../../sdk/mod.js', import.meta.url).href;

/** Consumers with empty handlers in a process of their own. Resolves when it holds all of them. */
async function startProgram(
  identity: string,
  names: readonly string[],
): Promise<() => Promise<void>> {
  const program = `
    import { Swarm } from '${sdk}';
    const swarm = await Swarm.connect('${identity}');
    const hold = (name) => new Promise((held) =>
      swarm.consume(name, { onRole: (role) => role === 'holder' && held() }, () => {}));
    await Promise.all(${JSON.stringify(names)}.map(hold));
    process.stdout.write('ready');`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(child.stdout, 'data');
  return async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  };
}

/** Three managers, and three plain JetStream servers with a stream of three replicas. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(3);
  let plain: PlainNats | undefined;
  let swarm: Swarm | undefined;
  try {
    await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
    await hosts.startDaemons();
    await swarmOfManagers(hosts.all);
    const identity = await letIn(hosts.host(1).daemon.socket, hosts.dir, 'bench', 'services');
    swarm = await Swarm.connect(identity);
    progress('takeover');
    const takeoverMs = await takeover(swarm, identity);
    progress('idle consumers');
    const idleRecords = await idle(swarm, identity);
    progress('command latency');
    const ofLatency = await latency(swarm, identity);
    progress('throughput');
    const stream = { name: 'EVENTS', subjects: ['natswarm.>'], num_replicas: 3 };
    plain = await startPlainNats(hosts.dir, '127.0.0.1', stream);
    return { takeoverMs, idleRecords, ...ofLatency, ...(await throughput(swarm, plain)) };
  } finally {
    await swarm?.close();
    await plain?.stop();
    await hosts.down();
  }
}

/** The longest time from the kill of the holder until the standby holds the lease. */
async function takeover(swarm: Swarm, identity: string): Promise<number> {
  const times: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const kill = await startProgram(identity, ['takeover']);
    const end = new AbortController();
    const onRole = (role: string): void => {
      if (role === 'holder') end.abort();
    };
    const standby = swarm.consume('takeover', { onRole, signal: end.signal }, () => undefined);
    // each round kills at another moment between two renewals
    await sleep(1_000 + (round * 1_000) / rounds);
    times.push(await timed(() => Promise.all([kill(), once(end.signal, 'abort')])));
    await standby;
  }
  await swarm.call('consumer.remove', { id: 'takeover' });
  return Math.max(...times);
}

async function withConsumers<T>(swarm: Swarm, identity: string, act: () => Promise<T>): Promise<T> {
  const names = Array.from({ length: consumers }, (_, n) => `c${n}`);
  const kill = await startProgram(identity, names);
  try {
    return await act();
  } finally {
    await kill();
    const isFree = async () => (await swarm.call('consumer.list', {})).every((one) => !one.Holder);
    await until(isFree, 30_000, 'the leases to expire');
    for (const id of names) await swarm.call('consumer.remove', { id });
  }
}

const idle = (swarm: Swarm, identity: string): Promise<number> =>
  withConsumers(swarm, identity, async () => {
    const { index } = await swarm.list('service');
    await sleep(idleMs);
    return (await swarm.list('service')).index - index;
  });

const create = (swarm: Swarm, Name: string, Replicas: number): Promise<unknown> => {
  const Placement = { Constraints: ['node.labels.is==nowhere'] };
  const TaskTemplate = { ContainerSpec: { Image: 'none' }, Placement };
  return swarm.call('service.create', {
    spec: { Name, TaskTemplate, Mode: { Replicated: { Replicas } } },
  });
};

/** Commands one after the other, each of which is an event for every consumer. */
async function latency(swarm: Swarm, identity: string): Promise<Record<string, number>> {
  await create(swarm, 'patched', 0);
  let patches = 0;
  const p99 = async (): Promise<number> => {
    const times: number[] = [];
    for (let n = 0; n < commands; n++)
      times.push(
        await timed(() => swarm.service('patched').patch({ Labels: { n: `${patches++}` } })),
      );
    return quantile(times, 0.99);
  };
  // the first round warms the managers up
  await p99();
  const [alone, beside]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    alone.push(await p99());
    beside.push(await withConsumers(swarm, identity, p99));
  }
  const [aloneP99Ms, p99Ms] = [median(alone), median(beside)];
  return { aloneP99Ms, p99Ms, p99Ratio: p99Ms / aloneP99Ms };
}

/** Each side reads a backlog of the same messages with a new durable consumer, until its last acknowledgement is confirmed. */
async function throughput(swarm: Swarm, { bus }: PlainNats): Promise<Record<string, number>> {
  const { index: after } = await swarm.list('service');
  await create(swarm, 'many', count);
  const types = ['natswarm.task.pending'] as const;
  const stream = jetstream(bus);
  const stored: Promise<unknown>[] = [];
  for await (const event of swarm.events({ after, types }))
    if (
      stored.push(stream.publish(event.type, JSON.stringify(event), { timeout: 60_000 })) === count
    )
      break;
  await Promise.all(stored);
  const manager = await jetstreamManager(bus);
  const own = async (name: string): Promise<void> => {
    const end = new AbortController();
    let left = count;
    await swarm.consume(name, { after, types, signal: end.signal }, () => --left || end.abort());
  };
  const pulled = async (durable_name: string): Promise<void> => {
    await manager.consumers.add('EVENTS', { durable_name, ack_policy: 'explicit' });
    let left = count;
    const consumer = await stream.consumers.get('EVENTS', durable_name);
    for await (const message of await consumer.consume({ max_messages: 500 })) {
      message.json();
      if (--left === 0) {
        await message.ackAck();
        return;
      }
      message.ack();
    }
  };
  await until(
    async () => (await manager.streams.info('EVENTS')).state.messages === count,
    60_000,
    'the stream',
  );
  const [ownMs, plainMs]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    ownMs.push(await timed(() => own(`round${round}`)));
    plainMs.push(await timed(() => pulled(`round${round}`)));
  }
  const [eventsPerS, plainPerS] = [ownMs, plainMs].map((ms) => (count * 1_000) / median(ms)) as [
    number,
    number,
  ];
  return { eventsPerS, plainPerS, throughputRatio: eventsPerS / plainPerS };
}
