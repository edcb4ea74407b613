import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import type { NatsConnection } from 'nats';
import { within } from '../../lib/async.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import type { Daemon } from '../support/daemon.ts';
import { withManager } from '../support/one-manager.ts';
import { listen, type SubscribersOrder } from './events-subscribers.ts';
import { median, quantile } from './statistics.ts';

/** Services that are made one after the other, each with so many tasks; each is removed when ten more are there. */
const services = 50;
const tasksOfService = 50;
const tasks = services * tasksOfService;
const stepMs = 250;
const subscribers = 100;
/** A client may have 8. */
const connectionsOfClient = 8;
const rounds = 3;
const patienceMs = 60_000;

interface Round {
  /** How long each command took. */
  readonly commandsMs: readonly number[];
  readonly eventsPerS: number;
  /** From the time of the record in the cluster's log to the event at the first subscriber. */
  readonly lagsMs: readonly number[];
}

/** 2,500 tasks are made, for which there is no node, and removed, 400 changes a second: before one subscriber, and before 100. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  return withManager('events', async ({ daemon, dir }) => {
    const identities: string[] = [];
    for (let client = 0; identities.length < subscribers; client++) {
      const identity = await letIn(daemon.socket, dir, `c${client}`, 'read');
      identities.push(...Array.from({ length: connectionsOfClient }, () => identity));
    }
    const { bus } = await connectPlain(identities[0] ?? '');
    const others = await Others.start(identities.slice(1, subscribers));
    try {
      return await measure(daemon, bus, others, progress);
    } finally {
      await others.end();
      await bus.close();
    }
  });
}

/** All subscribers but the one that is measured. */
class Others {
  readonly #worker: Worker;

  private constructor(worker: Worker) {
    this.#worker = worker;
  }

  static async start(identities: readonly string[]): Promise<Others> {
    const workerData: SubscribersOrder = { identities, tasks };
    const others = new Others(
      new Worker(join(import.meta.dirname, 'events-subscribers.js'), { workerData }),
    );
    await others.#said();
    return others;
  }

  /** Resolves when they listen, with how many events they will have heard. */
  async listen(): Promise<{ readonly events: Promise<number> }> {
    this.#worker.postMessage('listen');
    await this.#said();
    return { events: this.#said() };
  }

  async #said(): Promise<number> {
    const [said] = (await once(this.#worker, 'message')) as [number];
    return said;
  }

  async end(): Promise<void> {
    await this.#worker.terminate();
  }
}

async function measure(
  daemon: Daemon,
  bus: NatsConnection,
  others: Others,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const alone: Round[] = [];
  const together: Round[] = [];
  for (let round = 1; round <= rounds; round++) {
    alone.push(await change(daemon, bus));
    together.push(await change(daemon, bus, others));
    progress(`round ${round}/${rounds}: ${together.at(-1)?.eventsPerS.toFixed(0)} events/s`);
  }
  const of = (all: readonly Round[], times: 'commandsMs' | 'lagsMs', q: number): number =>
    median(all.map((round) => quantile(round[times], q)));
  return {
    eventsPerS: median(together.map(({ eventsPerS }) => eventsPerS)),
    lagP50Ms: of(together, 'lagsMs', 0.5),
    lagP99Ms: of(together, 'lagsMs', 0.99),
    aloneLagP99Ms: of(alone, 'lagsMs', 0.99),
    slowdown: of(together, 'commandsMs', 0.5) / of(alone, 'commandsMs', 0.5),
  };
}

async function change(daemon: Daemon, bus: NatsConnection, others?: Others): Promise<Round> {
  const lagsMs: number[] = [];
  const heard = listen(bus, tasks, (time) => lagsMs.push(Date.now() - Date.parse(time)));
  await bus.flush();
  const { events: ofOthers = 0 } = (await others?.listen()) ?? {};
  const commandsMs: number[] = [];
  const command = async (method: string, path: string, body?: object): Promise<void> => {
    const began = performance.now();
    const { status, text } = await daemon.api(method, path, body);
    if (status >= 300) throw new Error(text);
    commandsMs.push(performance.now() - began);
  };
  const began = performance.now();
  for (let step = 0; step < services + 10; step++) {
    await sleep(began + step * stepMs - performance.now());
    if (step < services) await command('POST', '/services/create', specOf(step));
    if (step >= 10) await command('DELETE', `/services/many-${step - 10}`);
  }
  const limit = AbortSignal.timeout(patienceMs);
  const [, more] = await within(limit, Promise.all([heard, ofOthers])).catch(() => {
    throw new Error('a subscriber has missed events: on a busy machine it may lose its connection');
  });
  const events = lagsMs.length + more;
  return { commandsMs, eventsPerS: (events * 1_000) / (performance.now() - began), lagsMs };
}

const specOf = (n: number): object => ({
  Name: `many-${n}`,
  TaskTemplate: {
    ContainerSpec: { Image: 'none' },
    Placement: { Constraints: ['node.labels.is==nowhere'] },
  },
  Mode: { Replicated: { Replicas: tasksOfService } },
});
