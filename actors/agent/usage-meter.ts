import type { Task } from '../../domain/model/objects.ts';
import type { MeasuredTask } from '../../domain/monitoring/usage/node-sums.ts';
import type { Used } from '../../domain/monitoring/usage/overview.ts';
import { Queue } from '../../lib/async.ts';
import { type Clock, pause, tick, timeoutOn } from '../../lib/clock.ts';
import { inScope, untilDone } from '../../lib/scopes.ts';
import type { ContainerUsage, Executor } from './ports/executor.ts';
import { usageBetween } from './usage.ts';

export interface MeterPorts {
  readonly clock: Clock;
  readonly usage: NonNullable<Executor['usage']>;
  /** Returns the tasks that may have a running container. */
  readonly tasks: () => readonly Task[];
  readonly scope: AbortSignal;
}

interface Sample {
  /** When it was taken, on the monotonic clock, ms. */
  readonly at: number;
  readonly reading: ContainerUsage;
  /** Absent after the first reading, because CPU usage takes two. */
  readonly used?: Used;
}

/** Requests within this time share a measurement, which bounds the engine's load, ms. */
const freshMs = 2_000;
/** Maximum age of a sample that is still shown or compared with, ms. */
const validMs = 30_000;
/** Interval between the first two readings of a task, as in `docker stats`, ms. */
const firstIntervalMs = 1_000;
/** How long a request waits for a measurement, ms. Managers wait longer for the response. */
const waitMs = 4_000;
const readingLimitMs = 5_000;
const readingsMax = 4;
const continuousEveryMs = 10_000;

/** Measures the CPU and memory of this node's tasks on request. It shares no readings with autoscaling, whose intervals must not change. */
export class UsageMeter {
  readonly #ports: MeterPorts;
  readonly #samples = new Map<string, Sample>();
  #round: Promise<void> | undefined;
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(ports: MeterPorts) {
    this.#ports = ports;
  }

  /** Returns the recent measurements, without querying the engine. Tasks whose usage is unknown are left out. */
  latest(): readonly MeasuredTask[] {
    return this.#ports.tasks().flatMap((task) => {
      const used = this.#validSample(task.id)?.used;
      return used === undefined ? [] : [{ task, used }];
    });
  }

  /** Measures all tasks. With a slow engine, it resolves with those that are known so far. */
  async measure(): Promise<readonly MeasuredTask[]> {
    const { clock, scope } = this.#ports;
    if (clock.now() >= this.#measuredAt + freshMs)
      this.#round ??= this.#measureAll().finally(() => {
        this.#round = undefined;
        this.#measuredAt = clock.now();
      });
    await untilDone(scope, (own) => Promise.race([this.#round, pause(clock, waitMs, own)]));
    return this.latest();
  }

  /** Keeps `latest` current until the scope ends. */
  async measureContinuously(): Promise<void> {
    const { clock, scope } = this.#ports;
    for (; !scope.aborted; await tick(clock, continuousEveryMs, scope)) await this.measure();
  }

  async #measureAll(): Promise<void> {
    const { clock, scope } = this.#ports;
    const tasks = this.#ports.tasks();
    const ids = new Set(tasks.map(({ id }) => id));
    for (const id of this.#samples.keys()) if (!ids.has(id)) this.#samples.delete(id);
    const turns = new Queue(readingsMax);
    const measureOne = async (task: Task): Promise<void> => {
      await turns.run(() => this.#read(task));
      const sample = this.#samples.get(task.id);
      if (sample === undefined || sample.used !== undefined) return;
      // a scope for each task, because many wait at once
      await untilDone(scope, (own) => pause(clock, firstIntervalMs, own));
      await turns.run(() => this.#read(task));
    };
    await Promise.all(tasks.map(measureOne));
  }

  async #read(task: Task): Promise<void> {
    const { clock, usage, scope } = this.#ports;
    if (scope.aborted) return;
    try {
      const reading = await inScope([scope, timeoutOn(clock, readingLimitMs)], (own) =>
        usage(task, own),
      );
      const last = this.#validSample(task.id)?.reading;
      const memory = reading.statsMemoryBytes ?? reading.memoryBytes;
      const used = last && { cpu: usageBetween(last, reading).cpu, memory };
      this.#samples.set(task.id, { at: clock.now(), reading, ...(used && { used }) });
    } catch {
      // The container is not running, or the engine is unavailable.
      this.#samples.delete(task.id);
    }
  }

  #validSample(id: string): Sample | undefined {
    const sample = this.#samples.get(id);
    return sample && this.#ports.clock.now() - sample.at <= validMs ? sample : undefined;
  }
}
