import type { NatsConnection } from '@nats-io/nats-core';
import { Agent } from '../actors/agent/agent.ts';
import { Prefetcher } from '../actors/agent/prefetcher.ts';
import { StorageHandler } from '../actors/agent/storage-handler.ts';
import { Manager } from '../actors/manager/manager.ts';
import type { LogItem } from '../actors/manager/remote/log-items.ts';
import type { LogReading } from '../actors/manager/remote/task-logs.ts';
import type { BusMessage } from '../bus/ports.ts';
import { subjects } from '../bus/subjects.ts';
import { respond } from '../bus/wire-fault.ts';
import { isRecord } from '../domain/common/same-data.ts';
import { withIngress } from '../domain/orchestration/allocator/ingress.ts';
import { errorText, Fault } from '../domain/common/errors.ts';
import type { Client } from '../domain/model/client.ts';
import { clusterSpecForInit } from '../domain/spec/cluster.ts';
import type { Change } from '../domain/store/changes.ts';
import { isNodeUp } from '../domain/store/lookups.ts';
import { background } from '../lib/report.ts';
import { Registry } from '../supervisors/registry.ts';
import { MemoryArchive } from './archive.ts';
import { connectionOn } from './client-connection.ts';
import { serveSimulatedClients } from './clients.ts';
import { SimulatedEngine } from './container-engine.ts';
import { runInRealTime } from './drive.ts';
import { simulatedExecutor } from './executor.ts';
import { simulatedCluster, simulatedNode } from './first-objects.ts';
import { JournalDisk } from './journal.ts';
import { SimLog } from './log.ts';
import { SimNetwork } from './network.ts';
import { SimProcess } from './process.ts';
import { Random } from './random.ts';
import { readOutput } from './task-output.ts';
import { VirtualClock } from './virtual-clock.ts';

export interface SimulatedNode {
  readonly id: string;
  readonly hostname: string;
  readonly engine: SimulatedEngine;
  /** The process of the node's agent. */
  readonly process: SimProcess;
}

/** The heartbeat period is short, because a new leader's waits are multiples of it. */
const heartbeatPeriodNs = 500e6;
const callMs = [1, 3] as const;

/** One manager and the agents of its nodes in this process, in real time. The manager runs apart from the first node's agent. */
export class SimulatedSwarm {
  readonly nodes: readonly SimulatedNode[];
  /** Containers of these images do not start. */
  readonly brokenImages = new Set<string>();
  readonly #clock = new VirtualClock();
  readonly #random = new Random(Math.random() * 2 ** 32);
  readonly #network = new SimNetwork(this.#clock, this.#random, {
    latencyMinMs: 0.1,
    latencyMaxMs: 0.3,
  });
  readonly #end = new AbortController();
  readonly #startedAt = Date.now();
  #unserve = (): void => undefined;
  /** The first error of the manager, an agent or a timer. */
  failure: string | undefined;

  constructor(nodes: number) {
    this.nodes = Array.from({ length: nodes }, (_, index) => this.#node(`node-${index + 1}`));
  }

  /** Founds the swarm. The nodes become ready a moment later. */
  async start(): Promise<Manager> {
    runInRealTime(this.#clock, this.#end.signal).catch(this.#fail);
    const process = new SimProcess(this.#clock);
    const runtime = this.#runtime(process, this.nodes[0]?.id ?? '');
    const manager = await Manager.open({
      ...runtime,
      generation: 1,
      form: 'alone',
      stateLog: new SimLog(this.#clock, runtime.random).client(),
      journal: new JournalDisk(this.#random).open(process),
      newJoinToken: (role) => `SWMTKN-1-${role}-${this.#random.id()}`,
      newUnlockKey: () => `SWMKEY-1-${this.#random.id()}`,
      emit: (event) => {
        if (event.type === 'crashed') this.#fail(event.error);
      },
    });
    const bus = this.#network.connect(process);
    this.#unserve = serveSimulatedClients({
      ...runtime,
      bus,
      manager,
      archive: new MemoryArchive(),
      taskLogs: (reading) => this.#logs(manager, reading),
    });
    manager.start();
    const changes = this.#firstObjects();
    await manager.propose(() => ({ changes, result: undefined }));
    for (const node of this.nodes) this.#startAgent(node);
    return manager;
  }

  /** Opens a simulated NATS connection with the permissions of this bus client. */
  connect(client: Client): NatsConnection {
    const process = new SimProcess(this.#clock);
    const bus = this.#network.connect(process);
    return connectionOn(bus, client, () => bus.end());
  }

  /** Stops the time, and with it everything else. */
  stop(): void {
    this.#unserve();
    this.#end.abort();
  }

  readonly #fail = (error: unknown): void => {
    this.failure ??= errorText(error);
  };

  async *#logs(manager: Manager, reading: LogReading): AsyncIterable<LogItem> {
    const node = this.nodes.find(({ id }) => id === reading.task.nodeId);
    if (!node || !isNodeUp(manager.view(), node.id)) throw new Fault('Unavailable', 'node is down');
    yield readOutput(node.engine, reading);
  }

  #node(hostname: string): SimulatedNode {
    const engine = new SimulatedEngine({
      clock: this.#clock,
      random: () => this.#random.next(),
      program: ({
        spec: {
          ContainerSpec: { Image },
        },
      }) =>
        this.brokenImages.has(Image) ? { broken: `the test has made image ${Image} fail` } : {},
      description: { hostname },
      hasDistinctIds: true,
      latencyMs: { inspect: callMs, create: callMs, start: callMs, stop: callMs, remove: callMs },
    });
    return { id: this.#random.id(), hostname, engine, process: new SimProcess(this.#clock) };
  }

  #runtime(process: SimProcess, nodeId: string) {
    return {
      nodeId,
      bus: this.#network.connect(process),
      clock: process.clock,
      wallNow: () => this.#startedAt + Math.floor(this.#clock.now()),
      random: () => this.#random.next(),
      newId: () => this.#random.id(),
      registry: new Registry(),
      report: () => undefined,
    };
  }

  #firstObjects(): readonly Change[] {
    const spec = clusterSpecForInit({ Dispatcher: { HeartbeatPeriod: heartbeatPeriodNs } });
    const nodes = this.nodes.map(({ id }, index): Change => {
      const object = simulatedNode(id, `192.0.2.${index + 1}`, index === 0);
      return { op: 'put', kind: 'node', object };
    });
    const cluster: Change = { op: 'put', kind: 'cluster', object: simulatedCluster(spec) };
    return withIngress([cluster, ...nodes], () => this.#random.id());
  }

  #startAgent({ id, engine, process }: SimulatedNode): void {
    const runtime = this.#runtime(process, id);
    // The store in which an agent remembers the newest leadership term. Agents never restart here, so it stores nothing.
    const terms = { load: () => ({ generation: 0, epoch: 0 }), save: () => undefined };
    const executor = simulatedExecutor(engine);
    const ports = { clock: process.clock, scope: this.#end.signal };
    // A release waits until the nodes have its images. A stack's removal waits until they have no builds of it.
    const prefetcher = new Prefetcher({ ...ports, executor });
    const handleImage = (message: BusMessage): Promise<void> =>
      isRecord(message.body) && 'buildsOf' in message.body
        ? respond(message.reply, async () => ({ names: [] }))
        : prefetcher.handle(message);
    const handlers = [
      // A task with a pinned volume starts only after the nodes have reported that they lack the volume.
      ['storage', new StorageHandler({ ...ports, storage: undefined, terms })],
      ['image', { handle: handleImage }],
    ] as const;
    for (const [verb, handler] of handlers)
      runtime.bus.subscribe(subjects.node(id, verb), (message) =>
        background(handler.handle(message), runtime.report, 'request_not_answered'),
      );
    new Agent({
      ...runtime,
      executor,
      epochStore: terms,
      engineGraceMs: 0,
      log: () => undefined,
      onEscalate: this.#fail,
    }).start();
  }
}
