import { settled } from '../support/hosts.ts';
import { lastRelease } from '../support/outages/systems.ts';
import { type Starvation, StarvedSwarm } from '../support/starved.ts';
import { selected } from './selection.ts';
import { median } from './statistics.ts';

const systems = {
  swarm: () => StarvedSwarm.start('swarm'),
  natswarm: () => StarvedSwarm.start('natswarm'),
  off: () => StarvedSwarm.start('natswarm', ['--fast-elections=false']),
  released: () => StarvedSwarm.start(lastRelease),
};
type SystemName = keyof typeof systems;

const rows = {
  stall100: { flushMs: 100, fault: 'stall' },
  power100: { flushMs: 100, fault: 'power' },
  steady300: { flushMs: 300 },
  steady500: { flushMs: 500 },
  slowLeader: { flushMs: 500, only: 'leader' },
  slowFollower: { flushMs: 500, only: 'follower', fault: 'power' },
  distant: { roundTripMs: 250, fault: 'power' },
  stall50: { flushMs: 50, fault: 'stall' },
  fast: { fault: 'power' },
} as const satisfies Record<string, Starvation>;
type RowName = keyof typeof rows;

const rounds = Number(process.env['STARVED_ROUNDS'] ?? 5);

/**
 * The longest gap between acknowledged writes on three managers, in seconds: `ROW.SYSTEM` is the median, and `…Max` the worst run.
 * The systems run side by side. `STARVED_ROWS` and `STARVED_SYSTEMS` select what runs.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  const chosen = selected('STARVED_SYSTEMS', Object.keys(systems) as SystemName[]);
  for (const row of selected('STARVED_ROWS', Object.keys(rows) as RowName[])) {
    // The last release has outages of minutes on slow disks.
    const compared = chosen.filter((system) => system !== 'released' || row === 'fast');
    const gaps = new Map(compared.map((system) => [system, [] as number[]]));
    for (let round = 1; round <= rounds; round++)
      await runRound(rows[row], compared, (system, seconds, forced) => {
        gaps.get(system)?.push(seconds);
        progress(`${row}.${system} ${round}/${rounds}: ${seconds} s, ${forced} forced elections`);
      });
    for (const [system, seconds] of gaps) {
      figures[`${row}.${system}`] = median(seconds);
      figures[`${row}.${system}Max`] = Math.max(...seconds);
    }
  }
  return figures;
}

/** Each round has new swarms, so that none profits from an earlier backoff. Their starts do not overlap with a measurement. */
async function runRound(
  starvation: Starvation,
  compared: readonly SystemName[],
  record: (system: SystemName, seconds: number, forced: number) => void,
): Promise<void> {
  const swarms = new Map<SystemName, StarvedSwarm>();
  try {
    await settled(
      compared.map(async (system) => {
        swarms.set(system, await systems[system]());
      }),
    );
    await settled(
      Array.from(swarms, async ([system, swarm]) => {
        const { gapMs, lost, forced } = await swarm.measure(starvation);
        if (lost.length > 0) throw new Error(`${system} lost ${lost.join(', ')}`);
        record(system, Math.round(gapMs / 100) / 10, forced);
      }),
    );
  } finally {
    await settled(Array.from(swarms.values(), ({ hosts }) => hosts.down()));
  }
}
