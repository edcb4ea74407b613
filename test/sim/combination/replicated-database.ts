import { strict as assert } from 'node:assert';
import { planStack } from '../../../domain/commands/stacks/plan-stack.ts';
import type { Service } from '../../../domain/model/objects.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { memberSpecs, type Shape, type Version } from '../../unit/domain/replicas/database.ts';
import { advanceFetches } from '../../unit/domain/stacks/fetches.ts';
import { checkQuorum } from '../check/quorum.ts';
import { containersOf } from './containers.ts';
import { reboot } from './reboot.ts';
import { imageOf, type Scenario } from './scenario.ts';
import { volumeCommands } from './volume-steps.ts';

/** A stack with two, three or five members. It begins without the label, which a deploy that fails then adds. */
export class ReplicatedDatabase {
  readonly #scenario: Scenario;
  readonly #random: Random;
  readonly #shape: Shape;
  readonly #size: number;
  readonly #update: object;
  #hasLabel = false;

  constructor(scenario: Scenario, seed: number) {
    const random = new Random(seed, 'replicated database');
    [this.#scenario, this.#random] = [scenario, random];
    this.#shape = random.pick(['services', 'slots'] as const);
    this.#size = [2, 3, 5][Math.floor(seed / 16) % 3] ?? 3;
    this.#update = {
      Parallelism: random.pick([0, 1]),
      Order: random.pick(['start-first', 'stop-first']),
      FailureAction: random.pick(['pause', 'continue', 'rollback']),
    };
    const { world } = scenario;
    world.startMs = ({ serviceName }) => (serviceName.startsWith('db') ? 4_000 : 0);
    scenario.chores.push(() => {
      advanceFetches(world);
      world.apply(planStack(world.store, 'db', world.ctx()).changes);
    });
    this.#deploy({ image: 'good:0', labels: { 'natswarm.quorum': undefined } });
  }

  get #services(): readonly Service[] {
    const { store } = this.#scenario.world;
    return [...store.list('service')].filter(({ spec }) => spec.Name.startsWith('db_'));
  }

  #deploy(version: Version, flags: object = {}): void {
    const task = { Resources: { Reservations: { NanoCPUs: 1e8 } } };
    const services = memberSpecs(this.#shape, this.#size, {
      update: this.#update,
      task,
      ...version,
    });
    const request = { id: 'db', services, timeoutMs: 60_000, replace: true, ...flags };
    this.#scenario.world.send('release.submit', request);
    advanceFetches(this.#scenario.world);
  }

  observe(applied: readonly Applied[]): void {
    checkQuorum(this.#scenario.world.store, applied);
    const unlabelled = this.#services.find(({ spec }) => !spec.Labels['natswarm.quorum']);
    assert(!this.#hasLabel || !unlabelled, `${unlabelled?.spec.Name} has lost its label`);
  }

  async step(history: string[]): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world, nodeIds } = scenario;
    if (!this.#hasLabel) {
      await scenario.run(30_000);
      this.#deploy({ image: 'broken:1' }, { rollbackOnFailure: true });
      this.#hasLabel = true;
      return;
    }
    const volume = `db-${random.int(1, this.#size)}`;
    const steps = {
      deploy: () => {
        const image = `${random.weighted({ good: 4, broken: 1, late: 1 })}:${world.newId()}`;
        this.#deploy({ image }, { rollbackOnFailure: random.chance(0.5) });
      },
      rollBack: () => {
        world.send('release.rollback', { id: 'db', timeoutMs: 60_000 });
        advanceFetches(world);
      },
      rollBackService: () => world.request(random.pick(this.#services).id, {}, 'previous'),
      crash: () => {
        const [task] = containersOf(world, random.pick(this.#services));
        if (task) world.report(task, 'failed');
      },
      backUp: () => {
        const method = random.pick(['pause', 'stop']);
        for (let n = 1; n <= this.#size; n++)
          world.send('home.backup', { id: `db-${n}`, secret: 'restic', method });
      },
      move: () => volumeCommands.move(scenario, volume, random.pick(nodeIds)),
      reboot: () => reboot(scenario, random.pick(nodeIds)),
      changeLeader: () => world.changeLeader(),
      repairNodes: () => scenario.repairNodes(),
    };
    const [name, step] = random.pick(Object.entries(steps));
    history.push(`database: ${name}`);
    await step();
  }

  /** Once the faults are over, a good version reaches every member. */
  async conclude(): Promise<void> {
    const { world, onCall } = this.#scenario;
    // An hour has passed unobserved. Without this look, an outage before it and the update below would count as one.
    await onCall.work();
    this.#deploy({ image: 'good:last' });
    await this.#scenario.run(600_000);
    const images = this.#services.flatMap((service) => containersOf(world, service)).map(imageOf);
    assert.deepEqual(images, Array(this.#size).fill('good:last'));
  }
}
