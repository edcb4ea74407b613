// Draws scenarios whose faults need several particular steps in a row, which generator.ts would rarely combine.

import type { Random } from '../../../simulation/random.ts';
import { range } from '../../support/tier.ts';
import type { Fault, Scenario, ServiceShape, Step } from './scenario.ts';

function updateSettings(random: Random): ServiceShape {
  const parallel = random.pick([0, 1, 2]);
  return random.chance(0.6) ? { parallel, order: 'start-first' } : { parallel };
}

/** Replicas with a volume or a local path are scaled and updated, while their hosts are drained, fail, or join again. */
export function dataScenario(random: Random): Scenario {
  const hosts = random.pick([3, 3, 3, 4]);
  const data = random.pick(['volume', 'volume', 'path'] as const);
  // a path pins only a replica that has been alone
  const replicas = data === 'path' ? 1 : random.pick([1, 2, 3, 3]);
  const web: ServiceShape = {
    replicas,
    ...(random.chance(0.85) ? { data } : { volume: true }),
    ...(random.chance(0.8) && { on: 'worker' }),
    ...(random.chance(0.3) && { health: true }),
    ...updateSettings(random),
  };
  const scale = (counts: readonly number[]): Step => ({
    do: 'scale',
    name: 'web',
    to: random.pick(counts),
  });
  const outage = (): Fault => ({
    kind: random.pick(['power', 'power', 'daemon', 'engineStops'] as const),
    on: random.int(1, hosts - 1),
    lasts: random.pick([120, 'ever'] as const),
    atS: random.pick([-100, -100, -30, 1]),
  });
  const draws = {
    scale: () => [scale([0, 1, 2, 3, 4])],
    scaleWhileDrained: () => [
      scale([2, 3]),
      { do: 'drain', host: random.int(1, hosts - 1) },
      scale([1, 1, 1, 2]),
    ],
    scaleWhileDown: () => [scale([2, 3]), { ...scale([1, 1, 1, 2]), fault: outage() }],
    deploy: () => [
      {
        do: 'deploy',
        edits: { web: random.weighted({ image: 3, crashing: 1, broken: 1, unhealthy: 1 }) },
        ...(random.chance(0.5) && { set: { web: updateSettings(random) } }),
        ...(random.chance(0.4) && { undo: 'flag' }),
      },
    ],
    rejoin: () => [{ do: 'rejoin', on: 'web', ...(random.chance(0.4) && { keepsOldNode: true }) }],
    repair: () => [{ do: 'repair' }],
  } satisfies Record<string, () => readonly Step[]>;
  const weights = {
    scale: 2,
    scaleWhileDrained: 3,
    scaleWhileDown: 3,
    deploy: 4,
    rejoin: 3,
    repair: 1,
  };
  const steps = range(0, random.int(1, 3)).flatMap<Step>(() => draws[random.weighted(weights)]());
  return {
    memoryGib: range(0, hosts).map(() => 4),
    stack: { web },
    steps,
  };
}

/** Deploys divide the memory of one host anew between two services and their replicas. */
export function capacityScenario(random: Random): Scenario {
  const hosts = random.pick([1, 2, 2]);
  const division = (): Record<'web' | 'db', ServiceShape> => {
    const dbGib = random.pick([1, 2, 3]);
    const share = (gib: number): ServiceShape => {
      const replicas = random.pick([1, 1, 2]);
      return { replicas, gib: gib / replicas };
    };
    // one division in five asks for more than the host has
    return { db: share(dbGib), web: share(4 - dbGib + random.pick([-0.5, 0, 0, 0, 1])) };
  };
  const shape = (share: ServiceShape, hasData: boolean): ServiceShape => ({
    ...share,
    on: hosts - 1,
    ...(hasData &&
      random.pick<ServiceShape>([{ volume: true }, { data: 'volume' }, { data: 'path' }])),
    ...updateSettings(random),
  });
  const { web, db } = division();
  const draws = {
    deploy: () => ({ do: 'deploy', set: division(), ...(random.chance(0.3) && { undo: 'flag' }) }),
    rollback: () => ({ do: 'rollback' }),
    scale: () => ({ do: 'scale', name: random.pick(['web', 'db']), to: random.pick([0, 1, 2]) }),
  } satisfies Record<string, () => Step>;
  const weights = { deploy: 4, rollback: 1, scale: 1 };
  return {
    memoryGib: range(0, hosts).map(() => 4),
    stack: { web: shape(web, random.chance(0.3)), db: shape(db, true) },
    steps: [
      draws.deploy(),
      ...range(0, random.int(0, 2)).map(() => draws[random.weighted(weights)]()),
    ],
  };
}
