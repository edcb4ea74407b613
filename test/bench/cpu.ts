// CPU time of the control plane and of hostile input, each relative to other work in the same run.

import { createHash } from 'node:crypto';
import process from 'node:process';
import { quietCluster, tasks, updates, workOf } from '../sim/work.ts';
import { fuzzBus } from '../support/bus-fuzz.ts';
import { cpuSeconds } from '../support/daemon.ts';
import { withManager } from '../support/one-manager.ts';
import { median } from './statistics.ts';

export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  progress('updates and tasks in the simulation');
  const updatesRatio = await simulatedRatio(updates);
  const tasksRatio = await simulatedRatio(tasks);
  progress('invalid messages from a bus client');
  const fuzzRatio = await withManager('cpu', async (manager) => {
    const [daemon, server] = [[manager.daemon.pid], [manager.daemon.serverPid()]];
    const before = { daemon: cpuSeconds(daemon), server: cpuSeconds(server) };
    await fuzzBus(manager);
    return (cpuSeconds(daemon) - before.daemon) / (cpuSeconds(server) - before.server);
  });
  return { updatesRatio, tasksRatio, fuzzRatio };
}

/** The median of five rounds. */
async function simulatedRatio(act: typeof updates): Promise<number> {
  const cluster = await quietCluster();
  const ratios: number[] = [];
  for (let round = 0; round < 5; round++)
    ratios.push((await cpuMs(() => workOf(cluster, 500, act))) / (await cpuMs(reference)));
  cluster.end();
  return median(ratios);
}

async function cpuMs(act: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await act();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

/** Work of the same kind as a manager's, which never changes: objects, maps, texts, hashes, promises. */
async function reference(): Promise<void> {
  const known = new Map<string, object>();
  for (let n = 0; n < 30_000; n++) {
    const spec = { name: `object-${n}`, labels: { round: String(n) }, env: ['A=1'], at: n };
    const text = JSON.stringify(spec);
    const copy = JSON.parse(text) as typeof spec;
    known.set(createHash('sha256').update(text).digest('hex'), { ...copy, before: spec });
    await Promise.resolve();
  }
  [...known.keys()].toSorted();
}
