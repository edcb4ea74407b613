import { strict as assert } from 'node:assert';
import type { Task } from '../../../domain/model/objects.ts';
import { anonymousVolumeName } from '../../../domain/spec/labels/volume.ts';
import { Random } from '../../../simulation/random.ts';
import { replicas, seconds } from '../../unit/domain/orchestration/planners/world.ts';
import { containersOf } from './containers.ts';
import type { Scenario } from './scenario.ts';
import { volumeCommands } from './volume-steps.ts';

const name = 'postgres';
const dataDir = '/var/lib/postgresql/data';
const volume = anonymousVolumeName({ serviceId: name, serviceName: name, slot: 1 }, dataDir);

const startFirst = {
  Parallelism: 1,
  Order: 'start-first',
  Monitor: 5 * seconds,
  FailureAction: 'pause',
  MaxFailureRatio: 0,
} as const;

/** A database without labels or mounts, whose data is in its image's `VOLUME`. `DataOracle` judges each of its starts. */
export class ImageDatabase {
  readonly #scenario: Scenario;
  readonly #random: Random;

  constructor(scenario: Scenario, seed: number) {
    [this.#scenario, this.#random] = [scenario, new Random(seed, 'image database')];
    const { world } = scenario;
    scenario.hasVolumes = true;
    world.imageVolumes = ({ serviceId }) => (serviceId === name ? [dataDir] : []);
    world.create(name, { image: 'good:0', UpdateConfig: startFirst });
    world.run(0);
  }

  async step(history: string[]): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world } = scenario;
    const task = this.#container();
    const steps = {
      crash: () => task && world.report(task, 'failed'),
      update: () => world.request(name, { image: `good:${world.newId()}` }),
      drain: () => task && world.node(task.nodeId, { spec: { Availability: 'drain' } }),
      move: () => volumeCommands.move(scenario, volume, random.pick(scenario.nodeIds)),
      scaleUp: () => task && assert.throws(() => world.request(name, replicas(2)), /cannot scale/),
      async pause(): Promise<void> {
        world.request(name, replicas(0));
        await scenario.run(random.pick([0, 10_000]));
        world.request(name, replicas(1));
      },
      wait: () => undefined,
    };
    const weights = { crash: 2, update: 2, drain: 1, move: 1, scaleUp: 1, pause: 1, wait: 12 };
    const step = random.weighted(weights);
    if (step !== 'wait') history.push(`${world.now / 1_000} ${name}: ${step}`);
    await steps[step]();
  }

  /** The database runs again once the faults are over. */
  async conclude(): Promise<void> {
    this.#scenario.world.request(name, { image: 'good:last', ...replicas(1) });
    await this.#scenario.run(60_000);
    assert(this.#container(), `${name} does not run`);
  }

  #container(): Task | undefined {
    return containersOf(this.#scenario.world, { id: name })[0];
  }
}
