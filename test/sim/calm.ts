import { expect } from '@jest/globals';
import { pause } from '../../lib/clock.ts';
import type { Seen } from './check/audit.ts';
import { Violation } from './check/violation.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import { Random } from '../../simulation/random.ts';

const steady = { ContainerSpec: { Image: 'steady:1' } };
const services = [
  { Name: 'all', TaskTemplate: steady, Mode: { Global: {} } },
  { Name: 'some', TaskTemplate: steady, Mode: { Replicated: { Replicas: 6 } } },
];

/** From now on nothing may happen to nodes and tasks. @param mayBeDown whether nodes may be shown down all the same */
function checkCalm({ seq, applied }: Seen, mayBeDown: boolean): void {
  for (const change of applied) {
    const { kind, before, after } = change;
    if (kind === 'node' && !mayBeDown && before !== undefined && after?.status.state === 'down')
      throw new Violation('calm', `record ${seq}: node ${change.id} is down`);
    if (kind === 'task' && (before === undefined || after?.desired !== before.desired))
      throw new Violation('calm', `record ${seq}: task ${change.id} is made or replaced`);
  }
}

export class Calm {
  readonly cluster: Cluster;
  readonly random: Random;
  #isCalm = false;
  mayBeDown = false;
  /** How long the engines take to describe their nodes, ms. */
  describeMs = 0;
  /** How long the log takes to write a record, ms. */
  writeMs = 0;

  constructor(seed: number, managers: number, latencyMs: readonly [number, number]) {
    const nodes = managers + 2;
    const options = { ...drawOptions(seed), nodes, managers, busLatencyMs: latencyMs };
    this.cluster = new Cluster(
      { ...options, heartbeatPeriodMs: 5_000, clockSkewMs: 0, engineCallMs: 20 },
      {
        checks: [(seen) => (this.#isCalm ? checkCalm(seen, this.mayBeDown) : undefined)],
        wrapLog: (log) => {
          const append = log.append.bind(log);
          log.append = async (...record) => {
            if (this.writeMs > 0)
              await pause(this.cluster.clock, this.writeMs, new AbortController().signal);
            return append(...record);
          };
          return log;
        },
        wrapExecutor: (executor) => {
          const describe = executor.describe.bind(executor);
          executor.describe = async (scope) => {
            if (this.describeMs > 0) await pause(this.cluster.clock, this.describeMs, scope);
            return describe(scope);
          };
          return executor;
        },
      },
    );
    this.random = new Random(seed, 'planned');
  }

  async start(): Promise<void> {
    const { cluster } = this;
    await boot(cluster);
    await cluster.run(10_000);
    for (const spec of services) void cluster.command('service.create', { spec });
    const wanted = cluster.hosts.length + 6;
    const running = (): number =>
      [...cluster.audit.store.list('task')].filter(({ status }) => status.state === 'running')
        .length;
    await cluster.run(60_000, () => running() === wanted);
    expect(running()).toBe(wanted);
    this.#isCalm = true;
  }

  /** A leader, and every node in session with it: what was planned has been got over. */
  async isWell(): Promise<void> {
    const { cluster } = this;
    const well = (): boolean =>
      cluster.leader !== undefined &&
      cluster.hosts.every(
        ({ id, isUp }) => isUp && cluster.audit.store.node(id)?.status.state === 'ready',
      );
    await cluster.run(20_000, well);
    await cluster.run(20_000);
    expect(well()).toBe(true);
  }

  async wait(ms: number): Promise<void> {
    await this.cluster.run(ms * this.random.between(0.5, 1.5));
  }
}
