import { strict as assert } from 'node:assert';
import { Random } from '../../../simulation/random.ts';
import { isUp } from './containers.ts';
import type { Scenario } from './scenario.ts';

/** Reboots that are over before the node is declared down. They interrupt all of its tasks, which is not the applications' failure. */
export class Shutdowns {
  readonly #scenario: Scenario;
  readonly #random: Random;

  constructor(scenario: Scenario, seed: number) {
    this.#scenario = scenario;
    this.#random = new Random(seed, 'shutdowns');
  }

  /** Returns lines for the history. */
  step(): readonly string[] {
    const { world, nodeIds } = this.#scenario;
    const id = this.#random.pick(nodeIds);
    if (!this.#random.chance(0.08) || !isUp(world, id)) return [];
    const running = [...world.store.tasksOfNode(id)].filter(
      ({ status }) => status.state === 'running',
    );
    for (const task of running) world.report(task, 'shutdown');
    world.settle();
    for (const task of running) {
      const next = world.tasks(task.serviceId).find(({ replaces }) => replaces === task.id);
      assert((next?.restarts ?? 0) <= (task.restarts ?? 0), 'a reboot has used a restart attempt');
    }
    return [`${world.now / 1_000} shutdown of ${id}`];
  }
}
