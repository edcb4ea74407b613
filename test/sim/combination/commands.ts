import { strict as assert } from 'node:assert';
import { isLiveOnNode } from '../../../domain/model/task-phase.ts';
import { ownClaimsOf } from '../../../domain/orchestration/volume-placement/claims.ts';
import { copyOn } from '../../../domain/orchestration/volume-placement/copies.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { homesOf } from '../../../domain/store/homes.ts';
import { Random } from '../../../simulation/random.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';

/** Users of `natswarm run` whose clients die before they have attached, and what the swarm owes them. */
export class Commands {
  readonly #world: World;
  readonly #random: Random;
  /** The ID of each run's task, by the run's ID. */
  readonly #tasks = new Map<string, string | undefined>();

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#random = new Random(seed, 'commands');
  }

  step(): void {
    if (!this.#random.chance(0.3)) return;
    const { id } = this.#world.send('container.run', { id: 'web', command: ['sh'], attach: true });
    this.#tasks.set(id, undefined);
  }

  observe(applied: readonly Applied[]): void {
    const { store } = this.#world;
    for (const { kind, id, before, after } of applied) {
      if (kind === 'home')
        assert(!JSON.stringify(after ?? {}).includes('-run-'), 'a run is recorded on a volume');
      if (kind !== 'task' || !after || !this.#tasks.has(after.serviceId)) continue;
      assert.equal(this.#tasks.get(after.serviceId) ?? id, id, 'a run has a second task');
      this.#tasks.set(after.serviceId, id);
      assert.equal(after.runningAt, undefined, 'a run has started without its client');
      if (before?.nodeId !== '' || !isLiveOnNode(after)) continue;
      for (const { name } of ownClaimsOf(store, after)) {
        const home = store.get('home', name);
        const isBesideData: boolean =
          homesOf(home).length === 0 || copyOn(home, after.nodeId) !== undefined;
        assert(isBesideData, `a run is not on the node with volume ${name}`);
      }
    }
  }

  conclude(): void {
    const world = this.#world;
    const left = [...this.#tasks.keys()].filter(
      (id) => world.store.service(id) ?? world.tasks(id)[0],
    );
    assert.deepEqual(left, [], 'runs are left without a client');
  }
}
