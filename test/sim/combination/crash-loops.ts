import { strict as assert } from 'node:assert';
import type { Task } from '../../../domain/model/objects.ts';
import { taskOrEvidence } from '../../../domain/store/evidence.ts';
import { patchNode } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { replicas } from '../../unit/domain/orchestration/planners/world.ts';
import { containersOf } from './containers.ts';
import type { Scenario } from './scenario.ts';

const lowDisk = { free: 1, size: 100, inodes: 0, freeInodes: 0, since: 0, usage: {} };

/**
 * The service `worker` goes through restart loops, between the faults of the other steps. The first crash of its latest loop must stay
 * readable whatever follows, until its node is removed or low on disk space. The service must still have the replicas of its spec.
 */
export class CrashLoops {
  readonly #scenario: Scenario;
  readonly #random: Random;
  #firstCrash: Task | undefined;
  #loops = 0;

  constructor(scenario: Scenario, seed: number) {
    [this.#scenario, this.#random] = [scenario, new Random(seed, 'crash loops')];
    scenario.world.create('worker', { image: 'good:worker' });
  }

  async step(history: string[]): Promise<void> {
    const { world } = this.#scenario;
    this.#check();
    const steps = {
      loop: () => this.#loop(),
      deploy: () => world.request('worker', { image: `good:${world.newId()}` }),
      scale: () => world.request('worker', replicas(this.#random.int(0, 2))),
      fillDisk: () => this.#fillDisk(),
    };
    const name = this.#random.weighted({ loop: 3, deploy: 4, scale: 2, fillDisk: 1 });
    history.push(`worker: ${name}`);
    await steps[name]();
    this.#check();
  }

  #container(): Task | undefined {
    const { world } = this.#scenario;
    return containersOf(world, world.service('worker'))[0];
  }

  /** A new version of one replica crashes at least twice. */
  async #loop(): Promise<void> {
    const { world } = this.#scenario;
    world.request('worker', replicas(0));
    await this.#scenario.run(10_000);
    const image = `good:${world.newId()}`;
    world.request('worker', { ...replicas(1), image });
    const crashed: Task[] = [];
    for (let left = this.#random.int(2, 9); left > 0; left--) {
      await this.#scenario.run(10_000);
      const task = this.#container();
      if (task?.spec.ContainerSpec.Image !== image) break;
      crashed.push(task);
      world.report(task, 'failed');
    }
    await this.#scenario.run(10_000);
    if (crashed.length < 2) return;
    this.#firstCrash = crashed[0];
    this.#loops += 1;
  }

  #fillDisk(): void {
    const { world } = this.#scenario;
    const nodeId = world.store.get('evidence', 'worker')?.task.nodeId;
    if (nodeId === undefined || !world.store.node(nodeId)) return;
    world.apply([patchNode(nodeId, { lowDisk })]);
    world.settle();
    assert.equal(world.store.get('evidence', 'worker'), undefined, 'a low disk keeps a task');
    world.apply([patchNode(nodeId, { lowDisk: undefined })]);
    if (this.#firstCrash?.nodeId === nodeId) this.#firstCrash = undefined;
  }

  #check(): void {
    const { store } = this.#scenario.world;
    const first = this.#firstCrash;
    if (first && store.node(first.nodeId))
      assert(taskOrEvidence(store, first.id), `the first crash, ${first.id}, is gone`);
  }

  conclude(): void {
    const { world } = this.#scenario;
    this.#check();
    assert(this.#loops > 0, 'the worker has never been in a restart loop');
    const service = world.service('worker');
    assert.equal(containersOf(world, service).length, service.spec.Mode.Replicated?.Replicas);
  }
}
