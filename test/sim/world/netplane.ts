import { abortedError } from '../../../actors/agent/ports/executor.ts';
import type { ContainerNetwork, Netplane } from '../../../actors/agent/ports/networks.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { rowKey, type TableChange, type TableRow } from '../../../domain/model/network-rows.ts';
import type { VirtualClock } from '../../../simulation/virtual-clock.ts';
import { Violation } from '../check/violation.ts';
import type { SimProcess } from '../../../simulation/process.ts';
import type { Random } from '../../../simulation/random.ts';

/** Longest time that it takes to do as it is told, ms. */
const applyMsMax = 20;

/** The network of a simulated host. It does as the tables say, one change after the other, and outlives the daemon. */
export class SimNetplane implements Netplane {
  readonly tables = new Map<string, Map<string, TableRow>>();
  /** Tasks that have or had a container here. */
  readonly attached = new Set<string>();
  readonly #clock: VirtualClock;
  readonly #random: Random;
  readonly #waiting = new Set<() => void>();
  #due = 0;

  constructor(clock: VirtualClock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  networks(): Iterable<string> {
    return this.tables.keys();
  }

  apply(change: TableChange): Promise<void> {
    return this.#next(() => {
      const { networkId, isWhole, put, remove } = change;
      if (isWhole) this.tables.set(networkId, new Map());
      const table = this.tables.get(networkId);
      if (table === undefined) throw new Violation('table', `a change of ${networkId} without it`);
      for (const row of put) table.set(rowKey(row), row);
      for (const key of remove) table.delete(key);
      for (const wake of this.#waiting) wake();
    });
  }

  forget(networkId: string): void {
    void this.#next(() => this.tables.delete(networkId));
  }

  async attach(
    { id, addresses = [] }: Pick<Task, 'id' | 'addresses'>,
    scope: AbortSignal,
  ): Promise<ContainerNetwork | undefined> {
    while (!addresses.every(({ networkId }) => this.tables.has(networkId)))
      await this.#changed(scope);
    this.attached.add(id);
    const endpoints = addresses.map(({ networkId, address }, i) => [
      networkId,
      { address, mac: '', isGateway: i === 0 },
    ]);
    return {
      endpoints: Object.fromEntries(endpoints),
      resolvConf: '/resolv.conf',
      engineDns: { servers: [], options: [] },
    };
  }

  detach(taskId: string): void {
    this.attached.delete(taskId);
  }

  /** A simulated container has no routes. */
  routeReplies(): Promise<void> {
    return Promise.resolve();
  }

  async quarantine(): Promise<void> {
    throw new Error('drills are not simulated');
  }
  /** The host lost its power: nothing is left of what was set up. */
  reset(): void {
    this.tables.clear();
    this.attached.clear();
  }

  /** As one incarnation of a daemon sees it. */
  guarded(process: SimProcess): Netplane {
    return {
      networks: () => this.networks(),
      apply: (change) => process.guard(process.alive ? this.apply(change) : Promise.resolve()),
      forget: (networkId) => {
        if (process.alive) this.forget(networkId);
      },
      attach: (task, scope) => process.guardWork(scope, (own) => this.attach(task, own)),
      routeReplies: () => this.routeReplies(),
      quarantine: () => this.quarantine(),
      detach: (taskId) => {
        if (process.alive) this.detach(taskId);
      },
    };
  }

  #next(run: () => void): Promise<void> {
    const due = this.#clock.now() + this.#random.between(0, applyMsMax);
    this.#due = Math.max(this.#due, due);
    return new Promise((resolve, reject) => {
      this.#clock.setTimeout(() => {
        try {
          run();
          resolve();
        } catch (error) {
          reject(error as Error);
        }
      }, this.#due - this.#clock.now());
    });
  }

  #changed(scope: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (scope.aborted) return reject(abortedError());
      const end = (settle: () => void) => (): void => {
        this.#waiting.delete(wake);
        scope.removeEventListener('abort', abort);
        settle();
      };
      const abort = end(() => reject(abortedError()));
      const wake = end(resolve);
      this.#waiting.add(wake);
      scope.addEventListener('abort', abort, { once: true });
    });
  }
}
