import { strict as assert } from 'node:assert';
import { Random } from '../../../simulation/random.ts';
import type { Scenario } from './scenario.ts';
import { StackRemover, stackService, volumeMount } from './stack-remover.ts';
import { volumeCommands } from './volume-steps.ts';

/** Stacks that come and go with their volumes. Their names are prefixes of each other. Only listed copies may vanish, and all of them do. */
export class Previews {
  readonly #scenario: Scenario;
  readonly #random: Random;
  readonly #remover: StackRemover;
  readonly #stacks: string[] = [];
  /** The data IDs of the copies that a removal has listed, by node and name. */
  readonly #listed = new Map<string, string>();
  #nextName = 'pr';

  constructor(scenario: Scenario, seed: number) {
    this.#scenario = scenario;
    this.#random = new Random(seed, 'previews');
    this.#remover = new StackRemover(scenario.world, scenario.disks);
    scenario.hasVolumes = true;
  }

  async step(history: string[]): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    await this.#cleanUp();
    const stack = this.#stacks.length > 0 ? random.pick(this.#stacks) : undefined;
    const steps = {
      deploy: () => this.#deploy(),
      move: () =>
        stack && volumeCommands.move(scenario, `${stack}_data`, random.pick(scenario.nodeIds)),
      dockerRemove: () => stack && this.#remover.call('stack.remove', { id: stack }),
      remove: () => stack && this.#remove(stack),
    };
    const step = random.weighted({ deploy: 3, move: 1, dockerRemove: 1, remove: 3 });
    history.push(`${scenario.world.now / 1_000} previews: ${step} ${stack}`);
    await steps[step]();
  }

  async conclude(): Promise<void> {
    for (const _ of [1, 2]) await this.#cleanUp();
    const { store } = this.#scenario.world;
    assert.equal(store.count('cleanup'), 0, 'a cleanup has not ended');
    const left = [...this.#copies()].filter(
      ([place, dataId]) => this.#listed.get(place) === dataId,
    );
    assert.deepEqual(left, [], 'listed copies are left');
  }

  #deploy(): void {
    const stack = this.#nextName;
    if (this.#stacks.length >= 3) return;
    this.#nextName += '_1';
    this.#stacks.push(stack);
    const mounts = [volumeMount(`${stack}_data`, stack)];
    this.#scenario.world.create(`${stack}_db`, stackService(stack, mounts));
  }

  async #remove(stack: string): Promise<void> {
    const { Copies } = await this.#remover.remove(stack);
    this.#stacks.splice(this.#stacks.indexOf(stack), 1);
    for (const { Name, NodeID, DataID } of Copies) {
      assert.equal(Name.replace(/\.natswarm-\w+$/, ''), `${stack}_data`);
      this.#listed.set(`${NodeID} ${Name}`, DataID);
    }
  }

  async #cleanUp(): Promise<void> {
    const before = this.#copies();
    await this.#remover.work();
    const after = this.#copies();
    for (const [place, dataId] of before)
      assert(after.has(place) || this.#listed.get(place) === dataId, `${place} was not listed`);
  }

  /** Returns the data IDs of the volumes on all disks, by node and name. */
  #copies(): ReadonlyMap<string, string> {
    return new Map(
      [...this.#scenario.disks.all].flatMap(([nodeId, disk]) =>
        [...disk.data.keys()].map((name) => [`${nodeId} ${name}`, disk.dataIdOf(name)] as const),
      ),
    );
  }
}
