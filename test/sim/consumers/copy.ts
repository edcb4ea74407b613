import type { Client } from '../../../domain/model/client.ts';
import { pause } from '../../../lib/clock.ts';
import { ClientLink } from '../../../sdk/link.ts';
import { AnySwarm } from '../../../sdk/swarm.ts';
import { connectionOn } from '../../../simulation/client-connection.ts';
import type { SimBus } from '../../../simulation/network.ts';
import { SimProcess } from '../../../simulation/process.ts';
import type { Random } from '../../../simulation/random.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Call } from './rule.ts';

const { signal: never } = new AbortController();

/** One process of a program that consumes task failures with the real SDK, and records its handler's calls. */
export class Copy {
  readonly process: SimProcess;
  readonly bus: SimBus;
  isHolder = false;

  constructor(cluster: Cluster, client: Client, random: Random, calls: Call[]) {
    const rate = { originMs: random.between(0, 1e9), speed: random.between(0.999, 1.001) };
    this.process = new SimProcess(cluster.clock, rate);
    this.bus = cluster.network.connect(this.process);
    const { clock } = this.process;
    const holder = random.id();
    const trace = (text: string): void => cluster.trace('copy', () => `${holder} ${text}`);
    const connection = connectionOn(this.bus, client, () => this.bus.end());
    const link = new ClientLink(client.id, connection, {
      clock,
      newHolder: () => holder,
      onWarning: trace,
    });
    const onRole = (role: string): void => {
      trace(role);
      this.isHolder = role === 'holder';
    };
    const types = ['natswarm.task.failed', 'natswarm.gap'] as const;
    new AnySwarm(link)
      .consume('tickets', { types, onRole }, async ({ id, type, data }) => {
        const { id: task, exitCode } = data as Pick<Call, 'exitCode'> & { readonly id: string };
        const call: Call = { type, task, exitCode, startedAt: cluster.clock.now() };
        calls.push(call);
        trace(`handles ${id}`);
        const workMs = random.pick([0, 0, 20, 400]) * random.next();
        if (workMs > 0) await pause(clock, workMs, never);
        if (random.chance(0.03)) throw new Error('the ticket system is down');
        call.finishedAt = cluster.clock.now();
      })
      .catch((error: unknown) => cluster.fail(error));
  }
}
