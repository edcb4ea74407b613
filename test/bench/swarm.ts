import { startHosts } from '../support/hosts.ts';
import { profiled, profilerArgs } from './profile.ts';
import { median } from './statistics.ts';
import { Cluster, type System } from './swarm/cluster.ts';
import { type Rows, steps } from './swarm/steps.ts';

const {
  SWARM_ROUNDS = '2',
  SWARM_STEPS = Object.keys(steps).join(),
  SWARM_SYSTEMS = 'swarm,natswarm',
} = process.env;

/** Docker's swarm mode and natswarm by turns, each on new hosts. Prints a table, and returns the ratios natswarm / Swarm. */
export async function bench(progress: (line: string) => void): Promise<Rows> {
  const runs: Record<System, Rows[]> = { swarm: [], natswarm: [] };
  for (let round = 1; round <= Number(SWARM_ROUNDS); round++)
    for (const system of SWARM_SYSTEMS.split(',') as System[])
      runs[system].push(await measure(system, (line) => progress(`${round} ${system}: ${line}`)));
  const ratios: Rows = {};
  process.stdout.write('| Operation | Swarm | natswarm | Ratio | Range |\n|---|---|---|---|---|\n');
  for (const name of Object.keys(runs.swarm[0] ?? {})) {
    const [theirs = [], ours = []] = [runs.swarm, runs.natswarm].map((all) =>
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
    await Promise.all([hosts.loadImage(), system === 'natswarm' && hosts.startDaemons()]);
    const cluster = new Cluster(hosts, system);
    const all: Rows = {};
    for (const [name, step] of Object.entries(steps)) {
      if (name !== 'form' && !SWARM_STEPS.includes(name)) continue;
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
