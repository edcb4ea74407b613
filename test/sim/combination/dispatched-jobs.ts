import { strict as assert } from 'node:assert';
import type { Applied } from '../../../domain/store/changes.ts';
import { isTerminal, isWanted } from '../../../domain/common/task-state.ts';
import { Random } from '../../../simulation/random.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';

const concurrency = 2;
const Labels = {
  'natswarm.job.parameters': '',
  'natswarm.job.concurrency': `${concurrency}`,
  'natswarm.job.timeout': '20s',
  'natswarm.job.retain': '10s',
};

/** A program that dispatches and cancels jobs while their template is replaced. The checks look only at tasks. */
export class DispatchedJobs {
  readonly #world: World;
  readonly #random: Random;
  /** The image that each job must run, by its ID. */
  readonly #images = new Map<string, string>();
  /** The jobs that still have to start, in order. */
  readonly #waiting = new Set<string>();

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#random = new Random(seed, 'dispatches');
  }

  step(): void {
    const [world, random] = [this.#world, this.#random];
    const unfinished = [...world.store.where('service', 'unfinished', 'template')];
    if (unfinished.length > 0 && random.chance(0.3)) {
      const { id } = random.pick(unfinished);
      this.#waiting.delete(id);
      world.send('service.cancel', { id });
    }
    if (this.#waiting.size > concurrency || !random.chance(0.15)) return;
    const Image = `${random.pick(['finishing', 'broken', 'good'])}:job`;
    const spec = {
      Name: 'template',
      Labels,
      Mode: { ReplicatedJob: {} },
      TaskTemplate: { ContainerSpec: { Image } },
    };
    const template = world.send('service.create', { spec }).id;
    for (let i = 0; i <= concurrency; i++) {
      const key = `dispatched-${this.#images.size}`;
      const { id } = world.send('service.dispatch', {
        template: 'template',
        name: key,
        key,
        jobDigest: key,
      });
      this.#images.set(id, Image);
      this.#waiting.add(id);
    }
    world.send('service.remove', { id: template });
  }

  observe(applied: readonly Applied[]): void {
    for (const { kind, before, after } of applied) {
      if (kind !== 'task' || before || !after || !this.#images.has(after.serviceId)) continue;
      const { serviceId, spec } = after;
      const place = [...this.#waiting].indexOf(serviceId);
      assert(place >= 0, 'a job runs twice, or after it was cancelled');
      this.#waiting.delete(serviceId);
      assert.equal(spec.ContainerSpec.Image, this.#images.get(serviceId));
      const running = [...this.#images.keys()]
        .flatMap((id) => this.#world.tasks(id))
        .filter(({ desired, status }) => isWanted(desired) && !isTerminal(status.state));
      assert(running.length + place <= concurrency, 'a job has started before its turn');
    }
  }

  conclude(): void {
    const left = [...this.#images.keys()].filter((id) => this.#world.store.service(id));
    assert.deepEqual(left, [], 'dispatched jobs are left after their retention');
  }
}
