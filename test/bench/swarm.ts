import { startHosts } from '../support/hosts.ts';
import {
  baseline,
  lastRelease,
  startSystem,
  type System,
  systems,
} from '../support/outages/systems.ts';
import { profiled, profilerArgs } from './profile.ts';
import { selected } from './selection.ts';
import { median } from './statistics.ts';
import { Cluster } from './swarm/cluster.ts';
import { type Rows, steps } from './swarm/steps.ts';

const { SWARM_ROUNDS = '2' } = process.env;

/** The baseline is compared only in how it handles losses. */
const stepsOf = (system: System): readonly string[] =>
  selected('SWARM_STEPS', Object.keys(steps)).filter(
    (name) => system !== baseline || name === 'losses',
  );

/** The systems by turns, each on new hosts. Prints a table for each comparison, and returns the ratios natswarm / Swarm. */
export async function bench(progress: (line: string) => void): Promise<Rows> {
  const runs: Record<System, Rows[]> = {
    swarm: [],
    [baseline]: [],
    [lastRelease]: [],
    natswarm: [],
  };
  const compared = selected('SWARM_SYSTEMS', [lastRelease, ...systems]).filter(
    (system) => stepsOf(system).length > 0,
  );
  for (let round = 1; round <= Number(SWARM_ROUNDS); round++)
    for (const system of compared)
      runs[system].push(await measure(system, (line) => progress(`${round} ${system}: ${line}`)));
  for (const release of [baseline, lastRelease] as const)
    compare(release, runs[release], runs.natswarm);
  return compare('Swarm', runs.swarm, runs.natswarm);
}

function compare(title: string, theirRuns: readonly Rows[], ourRuns: readonly Rows[]): Rows {
  const ratios: Rows = {};
  if (theirRuns[0] === undefined) return ratios;
  process.stdout.write(
    `\n| Operation | ${title} | natswarm | Ratio | Range |\n|---|---|---|---|---|\n`,
  );
  for (const name of Object.keys(theirRuns[0])) {
    const [theirs = [], ours = []] = [theirRuns, ourRuns].map((all) =>
      all.map((rows) => Number(rows[name])),
    );
    const each = ours.map((value, i) => value / Number(theirs[i]));
    ratios[name] = median(ours) / median(theirs);
    const medians = [theirs, ours].map((all) =>
      median(all).toLocaleString('en', { maximumSignificantDigits: 3 }),
    );
    const spread = `${Math.min(...each).toFixed(2)}–${Math.max(...each).toFixed(2)}`;
    process.stdout.write(
      `| ${[name, ...medians, ratios[name].toFixed(2), spread].join(' | ')} |\n`,
    );
  }
  return ratios;
}

async function measure(system: System, progress: (line: string) => void): Promise<Rows> {
  const hosts = await startHosts(4, { nodeArgs: profilerArgs });
  try {
    await Promise.all([hosts.loadImage(), ...hosts.all.map((host) => startSystem(system, host))]);
    const cluster = new Cluster(hosts, system);
    const all: Rows = {};
    for (const [name, step] of Object.entries(steps)) {
      if (name !== 'form' && !stepsOf(system).includes(name)) continue;
      const pids =
        system === 'natswarm' && name !== 'losses'
          ? { leader: cluster.via.pid('daemon'), worker: hosts.host(4).pid('daemon') }
          : {};
      const rows = await profiled(name, pids, () => step(cluster, progress));
      for (const [row, value] of Object.entries(rows)) progress(`${row}: ${value.toFixed(2)}`);
      Object.assign(all, rows);
    }
    return all;
  } finally {
    await hosts.down();
  }
}
