// Single runs of these operations differ by a factor of two on a small machine. So all clusters stay up, and take turns in short rounds.

import { lastRelease, type System } from '../support/outages/systems.ts';
import { range } from '../support/tier.ts';
import { type Contender, rows, startContender } from './everyday-rows.ts';
import { profiled } from './profile.ts';
import { selected } from './selection.ts';
import { median } from './statistics.ts';

const { EVERYDAY_ROUNDS = '9' } = process.env;
const rivals = { swarm: 'Ratio', [lastRelease]: 'ReleasedRatio' } as const;

/** Returns for each row the median of the rounds' ratios, natswarm / Swarm and natswarm / the last release. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const compared = selected('EVERYDAY_SYSTEMS', ['swarm', lastRelease] as const);
  const contenders: Contender[] = [];
  const figures: Record<string, number> = {};
  try {
    for (const system of ['natswarm', ...compared] as const)
      contenders.push(await startContender(system, progress));
    for (const name of selected('EVERYDAY_ROWS', Object.keys(rows))) {
      const samples = await alternate(name, contenders);
      for (const [system, values] of samples)
        progress(
          `${name}, ${system}: ${values.map((value) => Number(value.toPrecision(3))).join(' ')}`,
        );
      const ours = samples.get('natswarm') ?? [];
      for (const system of compared)
        figures[name + rivals[system]] = median(
          ours.map((value, round) => value / Number(samples.get(system)?.[round])),
        );
    }
    return figures;
  } finally {
    await Promise.all(contenders.map((contender) => contender.stop()));
  }
}

async function alternate(
  name: string,
  contenders: readonly Contender[],
): Promise<ReadonlyMap<System, number[]>> {
  const { prepare, measure, cleanUp } = rows[name]!;
  const samples = new Map(contenders.map(({ cluster }) => [cluster.system, [] as number[]]));
  await Promise.all(contenders.map(async (contender) => prepare?.(contender)));
  const { hosts } = contenders[0]!.cluster;
  await profiled(
    name,
    { leader: hosts.host(1).pid('daemon'), worker: hosts.host(4).pid('daemon') },
    async () => {
      for (const round of range(0, Number(EVERYDAY_ROUNDS)))
        for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
          samples.get(contender.cluster.system)?.push(await measure(contender, round));
          await cleanUp?.(contender, round);
        }
    },
  );
  await Promise.all(contenders.map(({ cluster }) => cluster.clear()));
  return samples;
}
