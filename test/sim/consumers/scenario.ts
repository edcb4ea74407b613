import type { Client } from '../../../domain/model/client.ts';
import { Random } from '../../../simulation/random.ts';
import type { RecordCheck } from '../check/audit.ts';
import { Violation } from '../check/violation.ts';
import { drawOptions } from '../options.ts';
import { boot } from '../world/boot.ts';
import { Cluster } from '../world/cluster.ts';
import { Copy } from './copy.ts';
import { checkDelivery, type History, type Span } from './rule.ts';

const copyFaults = ['kill', 'freeze', 'suspend', 'cut', 'deafen'] as const;
const leaderFaults = ['killLeader', 'unplugLeader', 'isolateLeader', 'freezeLeader'] as const;
export const consumerFaults = [...copyFaults, ...leaderFaults];
export type ConsumerFault = (typeof consumerFaults)[number];

const rounds = 14;
const replicas = 8;
/** Longer than the longest backoff of a handler, and than an election with a takeover, ms. */
const drainMs = 45_000;
const idleMs = 30_000;

/** Tasks fail in bursts, while the copies of a consumer and the leaders suffer faults. */
export class ConsumerScenario {
  readonly history: History = { crashes: new Map(), failures: [], calls: [], faults: [] };
  readonly cluster: Cluster;
  readonly #random: Random;
  readonly #faults: readonly ConsumerFault[];
  readonly #copies: Copy[] = [];
  #isLeaderFaulty = false;

  constructor(seed: number, faults: readonly ConsumerFault[] = consumerFaults) {
    this.#random = new Random(seed, 'consumers');
    this.#faults = faults;
    const noteFailures: RecordCheck = ({ applied }) => {
      for (const { kind, id, before, after } of applied)
        if (
          kind === 'task' &&
          after?.status.state === 'failed' &&
          before?.status.state !== 'failed'
        )
          this.history.failures.push(id);
    };
    const drawn = drawOptions(seed);
    const options = { ...drawn, nodes: 4, managers: 3, engineCallMs: 20, clockDrift: 0.001 };
    this.cluster = new Cluster(options, { checks: [noteFailures], servesClients: true });
  }

  /** Rejects with a `Violation`. Resolves with the number of repeated events. */
  async run(): Promise<number> {
    const { cluster } = this;
    try {
      await this.#begin();
      for (let round = 0; round < rounds; round++) await this.#round();
      await cluster.run(drainMs);
      const repeats = checkDelivery(this.history);
      const last = cluster.audit.last;
      await cluster.run(idleMs);
      if (cluster.audit.last !== last)
        throw new Violation('idle', `${cluster.audit.last - last} records were written while idle`);
      return repeats;
    } finally {
      for (const { process } of this.#copies) process.kill();
      cluster.end();
    }
  }

  async #begin(): Promise<void> {
    const { cluster } = this;
    await boot(cluster);
    await cluster.run(5_000);
    const TaskTemplate = { ContainerSpec: { Image: 'steady:1' }, RestartPolicy: { Delay: 0 } };
    const spec = { Name: 'web', TaskTemplate, Mode: { Replicated: { Replicas: replicas } } };
    void cluster.command('service.create', { spec });
    void cluster.command('client.create', { spec: { Name: 'tickets', Allow: ['read'] } });
    await cluster.run(5_000);
    for (let count = this.#random.int(2, 3); count > 0; count--) this.#startCopy();
    await cluster.run(10_000, () => this.#copies.some(({ isHolder }) => isHolder));
  }

  #startCopy(): void {
    const [client] = this.cluster.audit.store.list('client');
    this.#copies.push(new Copy(this.cluster, client as Client, this.#random, this.history.calls));
  }

  /** A burst, and usually faults while its events are on their way or being handled. */
  async #round(): Promise<void> {
    const random = this.#random;
    const { cluster } = this;
    const share = random.pick([0.3, 1, 1]);
    for (const { engine } of cluster.hosts)
      for (const [task, state] of engine.states()) {
        if (state !== 'running' || !random.chance(share)) continue;
        const exitCode = random.int(1, 100);
        this.history.crashes.set(task, exitCode);
        engine.crash(task, exitCode);
      }
    for (
      let count = this.#faults.length === 0 ? 0 : random.pick([0, 1, 1, 2]);
      count > 0;
      count--
    ) {
      await cluster.run(random.pick([30, 300, 600]) * random.next());
      this.#inflict(random.pick(this.#faults));
    }
    await cluster.run(random.pick([500, 3_000, 8_000, 20_000]));
  }

  #inflict(fault: ConsumerFault): void {
    const { clock } = this.cluster;
    const repair = this.#break(fault);
    if (repair === undefined) return;
    this.cluster.trace('fault', () => fault);
    const span: Span = { from: clock.now(), to: Number.POSITIVE_INFINITY };
    this.history.faults.push(span);
    const end = (): void => {
      this.cluster.trace('mend', () => fault);
      span.to = clock.now();
      repair();
    };
    clock.setTimeout(end, this.#random.pick([300, 2_500, 5_000, 12_000]));
  }

  /** Returns how to repair it; undefined if there is nothing to break. */
  #break(fault: ConsumerFault): (() => void) | undefined {
    const copies = this.#copies.filter(
      ({ process, bus }) => process.alive && !process.isFrozen && bus.isOpen,
    );
    const copy = copies.find(({ isHolder }) => isHolder) ?? copies[0];
    switch (fault) {
      case 'kill':
        copy?.process.kill();
        return copy && (() => this.#startCopy());
      case 'freeze':
      case 'suspend':
        copy?.process.freeze(fault === 'suspend');
        return copy && (() => copy.process.thaw());
      case 'cut':
        copy?.bus.setReachable(false);
        return copy && (() => copy.bus.setReachable(true));
      case 'deafen':
        if (copy !== undefined) copy.bus.isDeaf = true;
        return copy && (() => (copy.bus.isDeaf = false));
      case 'killLeader':
      case 'unplugLeader':
      case 'isolateLeader':
      case 'freezeLeader':
        return this.#breakLeader(fault);
    }
  }

  #breakLeader(fault: (typeof leaderFaults)[number]): (() => void) | undefined {
    const { leader, servers } = this.cluster;
    if (leader === undefined || this.#isLeaderFaulty) return undefined;
    const repairs: (() => void)[] = [];
    if (fault === 'freezeLeader') repairs.push(leader.freeze(false));
    if (fault === 'unplugLeader') repairs.push(servers.stop(leader.id));
    if (fault === 'isolateLeader')
      for (const id of servers.ids) if (id !== leader.id) repairs.push(servers.cut(leader.id, id));
    if (fault === 'killLeader' || fault === 'unplugLeader') {
      leader.kill();
      repairs.push(() => leader.start());
    }
    this.#isLeaderFaulty = true;
    return () => {
      this.#isLeaderFaulty = false;
      for (const repair of repairs) repair();
    };
  }
}
