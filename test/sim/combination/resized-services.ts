import { strict as assert } from 'node:assert';
import type { Task } from '../../../domain/model/objects.ts';
import type { Mount, UpdateConfig } from '../../../domain/model/spec.ts';
import { replicasOf } from '../../../domain/orchestration/planners/sleep.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import {
  replicas,
  seconds,
  type SpecPatch,
} from '../../unit/domain/orchestration/planners/world.ts';
import { FreeCapacity, type Server, type Shortage } from '../check/free-capacity.ts';
import { containersOf, isUp, lacksContainers } from './containers.ts';
import { checkLastReplica } from './last-replica.ts';
import type { Scenario } from './scenario.ts';

const names = ['cache', 'store', 'front'] as const;
type Name = (typeof names)[number];

/** No other service reserves any of it. */
const nodeBytes = 16e9;
/** The hostname of the server that `store` and `front` share. */
const sharedHost = 'n2';

const bytesOf = ({ spec }: Pick<Task, 'spec'>): number =>
  spec.Resources?.Reservations?.MemoryBytes ?? 0;

const isWaiting = ({ nodeId, desired }: Task): boolean => nodeId === '' && desired === 'running';

/**
 * Services without a policy, whose replicas, reservations and update settings change. `cache` has a volume or a local path, and is scaled
 * while its nodes are drained, down, or have joined again. `store`, which has data too, and `front` divide the memory of one server.
 */
export class ResizedServices {
  readonly #scenario: Scenario;
  readonly #random: Random;
  readonly #capacity = new FreeCapacity();
  readonly #hasVolume: boolean;
  /** The nodes on which each service with data has had a container. */
  readonly #homes = new Map<string, Set<string>>([
    ['cache', new Set()],
    ['store', new Set()],
  ]);

  constructor(scenario: Scenario, seed: number) {
    const { world, disks } = scenario;
    const random = new Random(seed, 'resized services');
    [this.#scenario, this.#random] = [scenario, random];
    const mountsOf = (name: Name, isVolume: boolean): Mount[] => [
      isVolume
        ? { Type: 'volume', Source: name, Target: '/data' }
        : { Type: 'bind', Source: `/srv/${name}`, Target: '/data' },
    ];
    const Image = 'good:0';
    const Placement = { Constraints: [`node.hostname==${sharedHost}`] };
    this.#hasVolume = random.chance(0.6);
    scenario.hasVolumes = true;
    disks.oracle.allowSplit('cache');
    disks.oracle.allowSplit('store');
    world.create('cache', {
      task: { ContainerSpec: { Image, Mounts: mountsOf('cache', this.#hasVolume) } },
    });
    world.create('store', {
      task: { Placement, ContainerSpec: { Image, Mounts: mountsOf('store', random.chance(0.6)) } },
    });
    world.create('front', { image: Image, task: { Placement } });
    scenario.chores.push(() => this.#checkCapacity());
  }

  observe(applied: readonly Applied[]): void {
    for (const name of names) checkLastReplica(this.#scenario.world, name, applied);
    for (const { kind, after } of applied)
      if (kind === 'task' && after?.status.state === 'ready')
        this.#homes.get(after.serviceId)?.add(after.nodeId);
  }

  async step(history: string[]): Promise<void> {
    const steps = {
      scale: () => this.#scale(this.#random.pick(names), this.#random.int(0, 3)),
      scaleBesideOutage: () => this.#scaleBesideOutage(),
      divideMemory: () => this.#divideMemory(),
      deployAndFail: () => this.#deployAndFail(),
      rejoin: () => this.#rejoin(),
      wait: () => undefined,
    };
    const name = this.#random.weighted({
      scale: 2,
      scaleBesideOutage: 2,
      divideMemory: 3,
      deployAndFail: 1,
      rejoin: 1,
      wait: 9,
    });
    if (name !== 'wait') history.push(`${this.#scenario.world.now / 1_000} resized: ${name}`);
    await steps[name]();
  }

  #containers(name: Name): readonly Task[] {
    const { world } = this.#scenario;
    return containersOf(world, world.service(name));
  }

  #request(name: Name, patch: SpecPatch): void {
    this.#checkCapacity();
    this.#scenario.world.request(name, patch);
  }

  #scale(name: Name, count: number): void {
    this.#request(name, replicas(count));
  }

  #updateConfig(): UpdateConfig {
    return {
      Parallelism: this.#random.pick([0, 1, 2]),
      Order: this.#random.pick(['start-first', 'start-first', 'stop-first'] as const),
      Monitor: 5 * seconds,
      FailureAction: 'pause',
      MaxFailureRatio: 0,
    };
  }

  /** The node of the lowest slot is drained or lost first. */
  async #scaleBesideOutage(): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world } = scenario;
    this.#scale('cache', 3);
    await scenario.run(10_000);
    const [first] = this.#containers('cache').toSorted((a, b) => a.slot - b.slot);
    if (first === undefined) return;
    const { nodeId } = first;
    if (random.chance(0.5)) world.node(nodeId, { spec: { Availability: 'drain' } });
    else world.lose(nodeId);
    await scenario.run(random.pick([0, 5_000, 30_000]));
    this.#scale('cache', random.pick([1, 1, 2]));
    await scenario.run(random.pick([0, 15_000]));
    if (random.chance(0.3)) return;
    scenario.bringBack(nodeId);
    world.node(nodeId, { spec: { Availability: 'active' } });
  }

  /** One division in four asks for more than the server has. */
  async #divideMemory(): Promise<void> {
    const random = this.#random;
    const store = random.pick([4e9, 8e9, 12e9]);
    const front = nodeBytes - store + random.pick([0, 0, 0, 4e9]);
    for (const [name, bytes] of [['store', store] as const, ['front', front] as const]) {
      const count = random.pick([1, 1, 2]);
      this.#request(name, {
        ...replicas(count),
        UpdateConfig: this.#updateConfig(),
        task: { Resources: { Reservations: { MemoryBytes: bytes / count } } },
      });
    }
    await this.#scenario.run(random.pick([0, 45_000, 45_000]));
  }

  /** A bad version must leave a replica if the user has asked for `start-first`, even where the data does not allow that order. */
  async #deployAndFail(): Promise<void> {
    const scenario = this.#scenario;
    const { world } = scenario;
    this.#scale('cache', this.#random.pick([2, 3]));
    await scenario.run(10_000);
    const isWhole = !lacksContainers(world, world.service('cache'));
    const before = this.#containers('cache');
    const UpdateConfig = this.#updateConfig();
    this.#request('cache', { image: 'broken:1', UpdateConfig });
    world.run(0);
    const staying = this.#containers('cache').filter(({ desired }) => desired === 'running');
    const isSteady = isWhole && before.every(({ desired }) => desired === 'running');
    if (isSteady && UpdateConfig.Order === 'start-first')
      assert(staying.length > 0, 'an update with start-first has stopped every replica of cache');
    await scenario.run(10_000);
    this.#request('cache', { image: `good:${world.newId()}` });
  }

  /** A replica returns to its volume without a command, if natswarm has had the time to identify the data. */
  async #rejoin(): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world } = scenario;
    await scenario.run(35_000);
    const containers = this.#containers('cache');
    const count = replicasOf(world.service('cache'));
    if (containers.length === 0) return;
    const { nodeId, runningAt = world.now } = random.pick(containers);
    const isSteady = containers.length === count && containers.every(({ slot }) => slot <= count);
    const isKnown = this.#hasVolume && world.now - runningAt >= 35_000;
    const isDrained = world.store.node(nodeId)?.spec.Availability === 'drain';
    const newId = scenario.rejoin(nodeId, random.chance(0.6));
    await scenario.run(70_000);
    const hasReturned = this.#containers('cache').some((task) => task.nodeId === newId);
    if (isSteady && isKnown && !isDrained)
      assert(
        hasReturned,
        `no replica of cache has returned to its volume on ${nodeId}, now ${newId}`,
      );
  }

  #checkCapacity(): void {
    const { world, nodeIds } = this.#scenario;
    const containers = names.flatMap((name) => this.#containers(name));
    const serverOf = (id: string): Server => ({
      id,
      freeBytes: containers.reduce(
        (free, one) => free - (one.nodeId === id ? bytesOf(one) : 0),
        nodeBytes,
      ),
    });
    const isActive = (id: string): boolean =>
      isUp(world, id) && world.store.node(id)?.spec.Availability === 'active';
    const sharing = ['store', 'front'] as const;
    const waiting = this.#capacity.sample(
      world.now,
      JSON.stringify(sharing.map((name) => world.service(name).spec.TaskTemplate)),
      nodeIds.filter(isActive).map(serverOf),
      sharing.flatMap((name) => this.#shortageOf(name) ?? []),
    );
    assert.equal(waiting.join(), '', `${waiting.join(' and ')} waits for capacity that is free`);
  }

  #shortageOf(name: Name): Shortage | undefined {
    const { world, nodeIds } = this.#scenario;
    const service = world.service(name);
    const wanted = replicasOf(service);
    // A scale down keeps a higher slot of `store` while a lower one waits, and the lower one still has its reservation.
    const isKeptSlot = ({ slot }: Task): boolean =>
      name === 'store' && slot > wanted && world.tasks(name).some(isWaiting);
    const count = wanted - this.#containers(name).filter((task) => !isKeptSlot(task)).length;
    if (count <= 0) return undefined;
    return {
      service: name,
      count,
      bytes: bytesOf({ spec: service.spec.TaskTemplate }),
      allowed: nodeIds.filter((id) => world.store.node(id)?.description?.hostname === sharedHost),
      homes: [...(this.#homes.get(name) ?? [])],
    };
  }
}
