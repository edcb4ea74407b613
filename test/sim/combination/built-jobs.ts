import { strict as assert } from 'node:assert';
import { jobEndOf } from '../../../domain/model/mode.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { Builds } from '../../unit/domain/orchestration/planners/builds.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { isUp } from './containers.ts';

const spec = {
  Name: 'built',
  Labels: {
    'natswarm.job.parameters': '',
    'natswarm.job.concurrency': '2',
    'natswarm.job.retain': '10s',
  },
  Mode: { ReplicatedJob: {} },
  TaskTemplate: { ContainerSpec: { Image: 'finishing:built' }, ForceUpdate: 0 },
};

/** A template with a local build and no deadline, between prunes and deploys. The checks look only at containers and disks. */
export class BuiltJobs {
  readonly #world: World;
  readonly #random: Random;
  readonly #builds: Builds;
  /** The key of the build with which each job was dispatched, until the job has started. */
  readonly #waiting = new Map<string, string>();
  readonly #ids = new Set<string>();

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#random = new Random(seed, 'builds');
    this.#builds = new Builds(world);
    const images = [this.#builds.build('n1')];
    world.send('service.create', { spec, images }, { newId: () => spec.Name });
  }

  async step(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    if (random.chance(0.15)) this.#builds.prune(...this.#nodesUp());
    if (random.chance(0.15)) this.#deploy();
    if (random.chance(0.1)) this.#builds.changeLeader();
    if (random.chance(0.3)) {
      const key = `built-${this.#ids.size}`;
      const { id } = world.send('service.dispatch', {
        template: spec.Name,
        name: key,
        key,
        jobDigest: key,
      });
      const [pin] = world.service(spec.Name).spec.TaskTemplate.ContainerSpec.LocalImages ?? [];
      this.#ids.add(id);
      this.#waiting.set(id, pin?.key ?? '');
    }
    await this.#builds.check();
  }

  observe(applied: readonly Applied[]): void {
    for (const { kind, before, after } of applied) {
      if (kind !== 'task' || !after || !this.#ids.has(after.serviceId)) continue;
      if (after.status.state !== 'starting' || before?.status.state === 'starting') continue;
      const dispatched = this.#waiting.get(after.serviceId);
      assert(dispatched !== undefined, 'a job runs twice');
      this.#waiting.delete(after.serviceId);
      const isSame = after.spec.ContainerSpec.LocalImages?.[0]?.key === dispatched;
      assert(isSame || this.#builds.isGone(dispatched), 'a job has left a build that a node has');
    }
  }

  /** Once all nodes are up, one deploy ends the queue. */
  async conclude(): Promise<void> {
    this.#deploy();
    await this.#builds.check();
    this.#world.run(600_000);
    const left = [...this.#ids].flatMap((id) => this.#world.store.service(id) ?? []);
    assert.deepEqual(
      left.filter((job) => !jobEndOf(job)).map(({ id }) => id),
      [],
      'jobs still wait after a deploy',
    );
  }

  #nodesUp(): readonly string[] {
    return Array.from(this.#world.store.list('node'), ({ id }) => id).filter((id) =>
      isUp(this.#world, id),
    );
  }

  #deploy(): void {
    const [builder] = this.#nodesUp();
    if (builder === undefined) return;
    const { meta, specVersion } = this.#world.service(spec.Name);
    this.#world.send('service.update', {
      id: spec.Name,
      version: meta.version,
      spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: specVersion } },
      images: [this.#builds.build(builder)],
    });
  }
}
