import { strict as assert } from 'node:assert';
import type { JobEnd } from '../../../domain/model/job-end.ts';
import type { Service, Task } from '../../../domain/model/objects.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { DispatchedJobs } from './dispatched-jobs.ts';

const timeoutMs = 60_000;
const retainMs = 120_000;

/** A program that starts one-off jobs between the other steps, and what it may rely on. */
export class OneOffJobs {
  readonly #world: World;
  readonly #random: Random;
  readonly #tasks = new Map<string, Task>();
  readonly #ids = new Set<string>();
  readonly #dispatched: DispatchedJobs;

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#random = new Random(seed, 'jobs');
    this.#dispatched = new DispatchedJobs(world, seed);
  }

  step(): void {
    this.#dispatched.step();
    if (!this.#random.chance(0.3)) return;
    const Image = `${this.#random.pick(['finishing', 'late', 'broken', 'good'])}:job`;
    const spec = {
      Name: `once-${this.#ids.size}`,
      Labels: { 'natswarm.job.timeout': `${timeoutMs}ms`, 'natswarm.job.retain': `${retainMs}ms` },
      // the reservation lets the urgent service preempt it
      TaskTemplate: { ContainerSpec: { Image }, Resources: { Reservations: { NanoCPUs: 1e6 } } },
    };
    this.#ids.add(this.#world.send('service.create', { spec, jobDigest: Image }).id);
  }

  observe(applied: readonly Applied[]): void {
    this.#dispatched.observe(applied);
    for (const { kind, id, before, after } of applied) {
      if (kind === 'task' && after && this.#ids.has(after.serviceId)) {
        assert.equal(this.#tasks.get(after.serviceId)?.id ?? id, id, 'a job has a second task');
        this.#tasks.set(after.serviceId, after);
      }
      if (kind === 'service' && this.#ids.has(id)) this.#check(before?.jobEnd, after);
    }
  }

  conclude(): void {
    this.#dispatched.conclude();
    const world = this.#world;
    const left = [...this.#ids].filter((id) => world.store.service(id) ?? world.tasks(id)[0]);
    assert.deepEqual(left, [], 'jobs are left after their retention');
  }

  #check(known: JobEnd | undefined, job: Service | undefined): void {
    const { now } = this.#world;
    if (!job) return assert(known && now >= known.at + retainMs, 'a job was removed early');
    if (known) return assert.deepEqual(job.jobEnd, known, 'an outcome has changed');
    if (!job.jobEnd) return;
    const { outcome, exitCode } = job.jobEnd;
    const { status, runningAt } = this.#tasks.get(job.id) ?? {};
    const deadline = job.meta.createdAt + timeoutMs;
    assert(now <= deadline, 'a job has outlived its deadline');
    const isTrue = {
      succeeded: status?.state === 'complete',
      failed: status?.state === 'failed',
      'not-started': runningAt === undefined,
      'timed-out': now === deadline,
      lost: status?.state !== 'complete' && status?.state !== 'failed',
    }[outcome];
    assert(isTrue, `${job.spec.Name} is ${outcome}, but its task is ${status?.state}`);
    assert.equal(exitCode === 0, outcome === 'succeeded');
  }
}
