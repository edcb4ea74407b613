import type { Service } from '../../../domain/model/objects.ts';
import type { View } from '../../../domain/store/view.ts';
import type { AcknowledgedCheck } from '../check/acknowledged.ts';
import type { Cluster } from '../world/cluster.ts';
import { builtImage } from '../world/images.ts';
import { Random } from '../../../simulation/random.ts';
import type { Counter } from './client.ts';
import { type Wire, withOp } from './specs.ts';

const ms = 1e6;
/** The job that runs before updates of the service `released`, and the service whose number of tasks follows its load. */
const jobName = 'migrate';
const releasedName = 'released';
export const scaledName = 'scaled';
const tasksMax = 4;

interface Release {
  readonly spec: Wire;
  /** What the image's name means, as a manager's API finds it out. */
  readonly images?: readonly object[];
}

/** Brings out new versions of a service, whose updates wait for something. Most of them may end before the next one. */
export class Releaser {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #ops: Counter;
  readonly #check: AcknowledgedCheck;
  #stopped = false;

  constructor(cluster: Cluster, ops: Counter, check: AcknowledgedCheck) {
    this.#cluster = cluster;
    this.#random = new Random(cluster.options.seed, 'releaser');
    this.#ops = ops;
    this.#check = check;
  }

  start(): void {
    if (Object.values(this.#cluster.options.releases).includes(true)) this.#next();
  }
  stop(): void {
    this.#stopped = true;
  }

  #next(): void {
    this.#cluster.clock.setTimeout(() => {
      if (!this.#stopped) void this.#turn().catch((error: unknown) => this.#cluster.fail(error));
    }, this.#random.spacing(this.#cluster.options.releaseEveryMs));
  }

  async #turn(): Promise<void> {
    const { releases } = this.#cluster.options;
    const view = this.#cluster.view();
    // left alone, because every command begins a new history of its load
    if (releases.load && view.serviceByName(scaledName) === undefined)
      await this.#write(view, { spec: this.#scaled() });
    if (releases.job && (!view.serviceByName(jobName) || this.#random.chance(0.2)))
      await this.#write(view, { spec: this.#job() });
    const isBusy = view.serviceByName(releasedName)?.updateStatus?.state === 'updating';
    const isDue = releases.job || releases.check || releases.canary || releases.image;
    if (isDue && (!isBusy || this.#random.chance(0.1))) await this.#write(view, this.#released());
    this.#next();
  }

  /** Creates the service, or updates it. */
  async #write(view: View, { spec, images }: Release): Promise<void> {
    const op = this.#ops.next();
    const known: Service | undefined = view.serviceByName(spec.Name);
    const id = known?.id ?? '';
    const asked = { op, kind: 'service', what: 'write', id } as const;
    const ForceUpdate = (known?.spec.TaskTemplate.ForceUpdate ?? 0) + 1;
    const forced = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
    const body = {
      spec: withOp(forced, op),
      ...(images && { images }),
      ...(known && { id, version: known.meta.versionOfSpec ?? known.meta.version }),
    };
    const name = known === undefined ? 'service.create' : 'service.update';
    this.#cluster.trace('release', () => `${op} ${name} ${JSON.stringify(body)}`);
    this.#check.ask(asked);
    const outcome = await this.#cluster.command(name, body);
    this.#cluster.trace('outcome', () => `${op} ${outcome.kind}`);
    this.#check.answer(asked, outcome, this.#cluster.audit);
  }

  #job(): Wire {
    const random = this.#random;
    const behaviour = random.weighted({ finishing: 6, crashing: 2, broken: 1 });
    return {
      Name: jobName,
      Labels: {},
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: random.int(1, 2) } },
      TaskTemplate: {
        ContainerSpec: { Image: `${behaviour}:${random.int(1, 1e6)}` },
        ForceUpdate: 0,
        RestartPolicy: {
          Condition: random.pick(['none', 'on-failure']),
          Delay: 100 * ms,
          MaxAttempts: random.int(0, 2),
        },
      },
    };
  }

  #released(): Release {
    const random = this.#random;
    const { releases } = this.#cluster.options;
    const Labels = {
      ...(releases.job && { 'natswarm.update.before': jobName }),
      ...(releases.check && {
        'natswarm.update.check': 'http://:80/healthz',
        'natswarm.update.check.timeout': '10s',
      }),
      ...(releases.canary && {
        'natswarm.update.canary': random.pick(['1', '2', '40%']),
        'natswarm.update.canary.wait': random.pick(['1s', '8s']),
      }),
    };
    const isBuilt = releases.image && random.chance(0.7);
    const images = isBuilt ? [random.pick(this.#cluster.hosts).images.build(builtImage)] : [];
    const Image = isBuilt ? builtImage : `steady:${random.int(1, 1e6)}`;
    const spec = {
      Name: releasedName,
      Labels,
      Mode: { Replicated: { Replicas: random.int(2, tasksMax) } },
      TaskTemplate: { ContainerSpec: { Image, StopGracePeriod: 100 * ms }, ForceUpdate: 0 },
      UpdateConfig: {
        Parallelism: random.pick([1, 2]),
        Delay: 0,
        FailureAction: random.pick(['pause', 'rollback', 'rollback']),
        Monitor: 500 * ms,
        MaxFailureRatio: 0,
        Order: random.pick(['stop-first', 'start-first']),
      },
    };
    return { spec, images };
  }

  #scaled(): Wire {
    return {
      Name: scaledName,
      Labels: {
        'natswarm.placement': 'use',
        'natswarm.scale.cpu': '50%',
        'natswarm.scale.min': '1',
        'natswarm.scale.max': String(tasksMax),
      },
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: {
        ContainerSpec: { Image: 'steady:1' },
        ForceUpdate: 0,
        Resources: { Reservations: { NanoCPUs: 0.2 * 1e9 } },
      },
    };
  }
}

const levels = [0.05, 0.2, 0.35, 1] as const;

/** The processors that the scaled service needs: as much for some minutes, with peaks that are too short to count. */
export function loadOf(random: Random): (now: number) => number {
  const stepMs = random.pick([60_000, 400_000]);
  const steps = Array.from({ length: 16 }, () => random.pick(levels));
  const peaks = random.pick([0, 0.1]);
  return (now) => {
    const level = steps[Math.floor(now / stepMs) % steps.length] ?? 0;
    return (now / 10_000) % 10 < 10 * peaks ? 2 : level;
  };
}
