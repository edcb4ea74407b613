import { strict as assert } from 'node:assert';
import { expect, test } from '@jest/globals';
import { Allocator } from '../../../../../domain/orchestration/allocator/allocator.ts';
import { Fault } from '../../../../../domain/common/errors.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import type { Store } from '../../../../../domain/store/store.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { misallocated, mustWait } from '../../../../sim/check/addresses.ts';
import { randomOf } from '../planners/world.ts';
import { NetworkWorld } from './world.ts';

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 20) }, (_, i) => i + 1);

/** Users who make and remove networks and services on them, with leaders that change and passes that are lost. */
class Users {
  readonly world = new NetworkWorld(3);
  readonly #random: () => number;
  #names = 0;
  #backup: Store | undefined;

  constructor(seed: number) {
    this.#random = randomOf(seed);
    const { world } = this;
    world.onApplied = () => assert.equal(misallocated(world.store), undefined);
  }

  chance(p: number): boolean {
    return this.#random() < p;
  }
  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }
  some<T>(items: readonly T[]): readonly T[] {
    return items.filter(() => this.chance(0.4));
  }

  command(name: string, body: object): void {
    try {
      this.world.command(name, body, this.#random);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
    }
  }

  act(): void {
    const { world } = this;
    const services = [...world.store.list('service')];
    const networks = [...world.store.list('network')];
    this.pick([
      () => this.#createNetwork(),
      () => networks.length > 3 && this.command('network.remove', { id: this.pick(networks).id }),
      () => this.command('service.create', { spec: this.#spec(`s${++this.#names}`) }),
      () => this.command('service.create', { spec: this.#spec(`s${++this.#names}`) }),
      () => services.length > 0 && this.#update(this.pick(services).id),
      () => services.length > 0 && this.#update(this.pick(services).id),
      () => services.length > 4 && this.command('service.remove', { id: this.pick(services).id }),
      () => world.node(this.pick(['n1', 'n2']), { state: this.pick(['down', 'ready']) }),
      () => this.#changeLeader(),
      () => void world.allocator.pass(world.store, world.ctx(), this.pick([1, 3, 1_000])),
      () => this.#cutPass(),
      () => this.chance(0.2) && this.#restore(),
    ])();
  }

  #createNetwork(): void {
    const Subnet = `10.${this.pick([0, 50])}.${this.pick([1, 2, 3])}.${this.pick([0, 8])}/29`;
    const Config = this.chance(0.7) ? [{ Subnet }] : [];
    const Ingress = this.world.ingress() === undefined;
    this.command('network.create', {
      spec: { Name: `n${++this.#names}`, Ingress, IPAM: { Config } },
    });
  }

  #spec(Name: string): object {
    const { store } = this.world;
    const networks = [...store.list('network')].filter(({ spec }) => !spec.Ingress);
    const Networks = this.some(networks).map(({ id }) => ({ Target: id }));
    const isMeshed = this.chance(0.7);
    const Ports = this.some([
      { TargetPort: 80, PublishedPort: this.pick([80, 81, 30_000]) },
      { TargetPort: 80 },
      { TargetPort: 81 },
      { TargetPort: 82, PublishedPort: 82, PublishMode: 'host' },
    ]);
    return {
      Name,
      TaskTemplate: { ContainerSpec: { Image: `app:${this.pick([1, 2])}` }, Networks },
      Mode: { Replicated: { Replicas: this.pick([0, 1, 2, 4]) } },
      EndpointSpec: isMeshed ? { Ports } : { Mode: this.pick(['vip', 'dnsrr']) },
      UpdateConfig: { Order: this.pick(['stop-first', 'start-first']) },
    };
  }

  #update(id: string): void {
    const { spec, meta } = this.world.service(id);
    const rollback = this.chance(0.2) ? 'previous' : 'none';
    this.command('service.update', {
      id,
      version: meta.version,
      spec: this.#spec(spec.Name),
      rollback,
    });
  }

  /** Starts from the store alone. */
  #changeLeader(): void {
    this.world.allocator = new Allocator(this.world.store.clone());
    this.world.isAllocationDue = true;
  }

  /** The cluster goes on from an older state, as after a restore or `--force-new-cluster`, and that one is kept for the next time. */
  #restore(): void {
    const { world } = this;
    const older = this.#backup;
    this.#backup = world.store.clone();
    if (older === undefined) return;
    const gone = (['service', 'task', 'network', 'node'] as const).flatMap((kind) =>
      Array.from(world.store.list(kind), ({ id }): Change => ({ op: 'delete', kind, id })),
    );
    const back = (['network', 'node', 'service', 'task'] as const).flatMap((kind) =>
      Array.from(older.list(kind), (object) => ({ op: 'put', kind, object }) as Change),
    );
    world.apply([...gone, ...back]);
    this.#changeLeader();
  }

  /** Only the first changes fit into the record. */
  #cutPass(): void {
    const { allocator, store } = this.world;
    const { changes } = allocator.pass(store, this.world.ctx());
    this.world.apply(changes.slice(0, Math.floor(this.#random() * changes.length)));
    this.world.isAllocationDue = true;
  }
}

test.each(seeds)(
  'seed %i: nothing is given twice or lost, and what waits has a reason in the state',
  (seed) => {
    const users = new Users(seed);
    const { world } = users;
    for (let i = 0; i < 120; i++) {
      users.act();
      if (users.chance(0.7)) world.run(users.pick([0, 10, 5_000]));
    }
    for (const node of ['n1', 'n2', 'n3']) world.node(node, { state: 'ready' });
    world.run(300_000);
    for (const task of world.store.list('task')) {
      if (task.status.state !== 'new' || !isWanted(task.desired)) continue;
      assert(mustWait(world.store, task), `${task.serviceName} waits: ${task.status.err}`);
      expect(task.status.err).toMatch(/./);
    }
    for (const { id, mesh } of world.store.list('node'))
      assert.equal(mesh === undefined, world.ingress() === undefined, `the place of ${id}`);
    // made again on its own result, by itself and by a new leader, it changes nothing
    expect(world.allocator.pass(world.store, world.ctx()).changes).toEqual([]);
    const next = new Allocator(world.store.clone());
    expect(next.pass(world.store, world.ctx()).changes).toEqual([]);
  },
);
