import { isJob } from '../../../domain/model/mode.ts';
import type { ServiceMode } from '../../../domain/model/spec.ts';
import type { SimOptions } from '../options.ts';
import { opLabel } from '../check/acknowledged.ts';
import type { Random } from '../../../simulation/random.ts';

/** How the containers of an image behave, read off its name (`programs.ts`). */
export type Behaviour =
  'steady' | 'healthy' | 'crashing' | 'finishing' | 'sick' | 'broken' | 'missing';
export const behaviourOf = (image: string): Behaviour => image.split(':')[0] as Behaviour;
export const runsWell = (image: string): boolean =>
  ['steady', 'healthy'].includes(behaviourOf(image));
/** The status with which its containers answer an update's check: one image in three does not work. */
export const statusOf = (image: string): number =>
  Number(image.split(':')[1]) % 3 === 0 ? 503 : 200;
const behaviours: Readonly<Record<Behaviour, number>> = {
  steady: 8,
  healthy: 2,
  crashing: 0.5,
  finishing: 0.4,
  sick: 0.4,
  broken: 0.3,
  missing: 0.3,
};
const behavioursOfJobs: Readonly<Record<Behaviour, number>> = {
  ...behaviours,
  steady: 0.5,
  healthy: 0,
  finishing: 8,
};

/** Values of the nodes' label `zone`, which nodes may get and lose. */
export const zones = ['a', 'b'] as const;
const constraintsKnown = [
  'node.role==worker',
  'node.role==manager',
  'node.labels.zone!=a',
  'node.labels.zone==b',
];

const ms = 1e6;
const s = 1e9;

/** A service spec as a client sends it. */
export interface Wire {
  readonly Name: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly TaskTemplate: {
    readonly ContainerSpec: Readonly<Record<string, unknown>>;
    readonly ForceUpdate: number;
  } & Readonly<Record<string, unknown>>;
  readonly Mode: ServiceMode;
  readonly UpdateConfig?: object;
  readonly RollbackConfig?: object;
}

export const withOp = (spec: Wire, op: number): Wire => ({
  ...spec,
  Labels: { ...spec.Labels, [opLabel]: String(op) },
});

export function drawService(
  random: Random,
  options: SimOptions,
  name: string,
  Mode = drawMode(random, options),
): Wire {
  const isOfJob = isJob({ spec: { Mode } });
  return {
    Name: name,
    Labels: priorityFor(name),
    TaskTemplate: drawTask(random, options, isOfJob),
    Mode,
    ...(!isOfJob && random.chance(0.8) && { UpdateConfig: drawRollout(random, true) }),
    ...(!isOfJob && random.chance(0.6) && { RollbackConfig: drawRollout(random, false) }),
  };
}

/** Some services matter more than others, and some less. It is not drawn, so that seeds of before mean what they meant. */
function priorityFor(name: string): Wire['Labels'] {
  const sum = Buffer.from(name).reduce((total, byte) => total + byte, 0) % 10;
  return sum < 3 ? { 'natswarm.priority': String(sum - 1) } : {};
}

export function drawMode(random: Random, options: SimOptions): ServiceMode {
  const count = drawReplicas(random, options);
  switch (random.weighted({ replicated: 7, global: 1.7, replicatedJob: 0.9, globalJob: 0.4 })) {
    case 'replicated':
      return { Replicated: { Replicas: count } };
    case 'global':
      return { Global: {} };
    case 'replicatedJob':
      return { ReplicatedJob: { MaxConcurrent: random.int(1, 4), TotalCompletions: count } };
    case 'globalJob':
      return { GlobalJob: {} };
  }
}

export const drawReplicas = (random: Random, options: SimOptions): number =>
  random.int(0, options.replicasMax);

export const drawImage = (random: Random, isOfJob: boolean): string =>
  `${random.weighted<Behaviour>(isOfJob ? behavioursOfJobs : behaviours)}:${random.int(1, 1e6)}`;

function drawTask(
  random: Random,
  { specBytes }: SimOptions,
  isOfJob: boolean,
): Wire['TaskTemplate'] {
  const constraints = random.chance(0.25) ? [random.pick(constraintsKnown)] : [];
  return {
    ContainerSpec: {
      Image: drawImage(random, isOfJob),
      StopGracePeriod: random.pick([0.1, 1, 10]) * s,
      ...(specBytes > 0 && random.chance(0.25) && { Env: [`LARGE=${'x'.repeat(specBytes)}`] }),
    },
    ForceUpdate: 0,
    ...(random.chance(0.7) && {
      RestartPolicy: {
        Condition: random.weighted({ any: 6, 'on-failure': 1, none: 0.4 }),
        // one that ends at once and comes again at once shows little more for all the time that it takes
        Delay: random.pick([100, 2_000, 5_000, 5_000, 5_000]) * ms,
        MaxAttempts: random.pick([0, 0, 3, 10]),
        Window: random.pick([0, 0, 20_000]) * ms,
      },
    }),
    ...(random.chance(0.4) && {
      Resources: {
        Reservations: {
          NanoCPUs: random.pick([0.1, 0.5, 1]) * 1e9,
          MemoryBytes: random.pick([64, 512]) * 2 ** 20,
        },
      },
    }),
    Placement: {
      Constraints: constraints,
      ...(random.chance(0.1) && { MaxReplicas: random.int(1, 3) }),
    },
  };
}

function drawRollout(random: Random, forward: boolean): object {
  return {
    Parallelism: random.pick([0, 1, 1, 2, 3]),
    Delay: random.pick([0, 0, 500, 3_000]) * ms,
    FailureAction: random.pick(forward ? ['pause', 'continue', 'rollback'] : ['pause', 'continue']),
    Monitor: random.pick([500, 2_000, 5_000]) * ms,
    MaxFailureRatio: random.pick([0, 0, 0.3]),
    Order: random.pick(['stop-first', 'stop-first', 'start-first']),
  };
}
