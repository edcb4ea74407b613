import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join as joinSwarm, swarmOfManagers } from '../support/swarm-hosts.ts';
import { bareLoop } from './bare-loop.ts';
import { profiledMachine } from './profile.ts';
import { median } from './statistics.ts';

const services = 50;
const replicas = 3;
const tasks = services * replicas;
const rounds = 5;
const parallelism = [12, 24] as const;
const patienceMs = 300_000;

/**
 * From `docker stack deploy` of 50 services with three replicas each to the last running task on three hosts, against a bare loop over
 * the engines' API that makes as many containers on a bridge. They alternate in one run.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(3);
  try {
    await hosts.loadImage();
    await hosts.startDaemons();
    const [manager, ...workers] = hosts.all as [Host, ...Host[]];
    await swarmOfManagers([manager]);
    for (const worker of workers) await joinSwarm(worker, manager, 'worker');
    for (const { engine } of hosts.all) await engine.mustDocker('network', 'create', 'bridged');
    return await measure(hosts, manager, progress);
  } finally {
    await hosts.down();
  }
}

async function measure(
  hosts: Hosts,
  manager: Host,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const file = join(hosts.dir, 'stack.yml');
  const service = { image: SLEEP, stop_grace_period: '1s', deploy: { replicas } };
  const named = Array.from({ length: services }, (_, n) => [`s${n}`, service] as const);
  await writeFile(file, JSON.stringify({ version: '3.8', services: Object.fromEntries(named) }));
  const engines = hosts.all.map(({ engine }) => engine);
  const loop = (parallel: number): Promise<number> =>
    bareLoop(engines, tasks, parallel, { HostConfig: { NetworkMode: 'bridged' } });
  // the first ones make networks, and warm everything up
  await deploy(manager, file);
  const compared = new Map<number, number>();
  for (const parallel of parallelism) compared.set(parallel, await loop(parallel));
  const [best] = [...compared].reduce((a, b) => (b[1] < a[1] ? b : a));
  const loops: number[] = [];
  const stacks: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    loops.push(await loop(best));
    stacks.push(await deploy(manager, file));
    const [loopMs = 0, stackMs = 0] = [loops.at(-1), stacks.at(-1)];
    progress(
      `round ${round}/${rounds}: loop ${loopMs.toFixed(0)} ms, stack ${stackMs.toFixed(0)} ms`,
    );
  }
  const [loopMs, stackMs] = [median(loops), median(stacks)];
  return { ratio: stackMs / loopMs, stackMs, loopMs, parallelism: best };
}

/** Deploys the stack and removes it; answers how long it took until all of it ran, ms. */
async function deploy(manager: Host, file: string): Promise<number> {
  const taken = await profiledMachine('stack', () => start(manager, file));
  await manager.mustDocker('stack', 'rm', 'bench');
  const isEmpty = async (): Promise<boolean> =>
    ((await manager.daemon.api('GET', '/v1.51/tasks')).body as readonly unknown[]).length === 0;
  await until(isEmpty, patienceMs, 'the stack to be gone');
  return taken;
}

/** Asking more often would take CPU that containers need. */
async function start(manager: Host, file: string): Promise<number> {
  const began = performance.now();
  const how = ['--detach', '--resolve-image', 'never', '--compose-file', file];
  await manager.mustDocker('stack', 'deploy', ...how, 'bench');
  const count = async (): Promise<number> => {
    const { body } = await manager.daemon.api('GET', '/v1.51/services?status=true');
    const all = body as readonly { readonly ServiceStatus: { readonly RunningTasks: number } }[];
    return all.reduce((sum, { ServiceStatus }) => sum + ServiceStatus.RunningTasks, 0);
  };
  while ((await count()) < tasks) {
    if (performance.now() - began > patienceMs) throw new Error(`${await count()} of ${tasks} run`);
    await sleep(100);
  }
  return performance.now() - began;
}
