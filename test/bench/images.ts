import { join as path } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiTask } from '../../domain/model/docker-api.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, startHosts } from '../support/hosts.ts';
import { join, swarmOfManagers, write } from '../support/swarm-hosts.ts';
import { profiled, profilerArgs } from './profile.ts';
import { median } from './statistics.ts';

const receivers = 4;
/** Between two writes, ms: all hosts share this machine's processors with the benchmark. */
const pauseMs = 250;
const megabytes = Number(process.env['IMAGES_MB'] ?? 500);
/** Of each host's link, in each direction. */
const kbit = Number(process.env['IMAGES_KBIT'] ?? 80_000);

/**
 * An image that one host has and no registry, of random bytes, and a task on each of four others. `seconds` until all tasks run;
 * `linkS`: what a link needs for the image alone; `ratio` of the two. `commandMs`: a write meanwhile, `quietMs`: before.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(receivers + 1, { nodeArgs: profilerArgs });
  try {
    const [first, ...others] = hosts.all as [Host, ...Host[]];
    await first.loadImage();
    await hosts.startDaemons();
    await swarmOfManagers([first]);
    for (const host of others) await join(host, first, 'worker');
    await build(first, 'big:1');
    for (const host of hosts.all) await hosts.throttle(host, kbit);
    progress(`${megabytes} MB to ${receivers} nodes, ${kbit} kbit/s each`);
    const pids = Object.fromEntries(hosts.all.map((host) => [host.name, host.pid('daemon')]));
    return await profiled('images', pids, () => measure(first, progress));
  } finally {
    await hosts.down();
  }
}

async function build(host: Host, name: string): Promise<void> {
  const { engine, dir } = host;
  const file = path(dir, 'random');
  await host.exec(['sh', '-c', `head -c ${megabytes}000000 /dev/urandom >"${file}"`]);
  const container = await engine.mustDocker('create', SLEEP);
  await engine.mustDocker('cp', file, `${container}:/random`);
  await engine.mustDocker('commit', container, name);
  await engine.mustDocker('rm', container);
}

async function measure(
  first: Host,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const quiet = await writes(first, 'quiet', async () => false);
  const began = performance.now();
  const create = ['service', 'create', '--detach', '--no-resolve-image', '--name=big'];
  await first.mustDocker(...create, '--mode=global', 'big:1');
  let shown = '';
  const isDone = async (): Promise<boolean> => {
    const tasks = (await first.daemon.api('GET', '/v1.51/tasks')).body as readonly ApiTask[];
    const running = tasks.filter(({ Status }) => Status.State === 'running').length;
    const tenths = tasks.map(({ Status }) =>
      Math.floor(Number(/(\d+) %/.exec(Status.Err ?? '')?.[1] ?? 0) / 9.9),
    );
    const now = `${running} tasks run, up to ${Math.max(0, ...tenths) * 10} % fetched`;
    if (now !== shown) progress(`${((performance.now() - began) / 1_000).toFixed(0)} s: ${now}`);
    shown = now;
    return running > receivers;
  };
  const busy = await writes(first, 'busy', async () => !(await isDone()));
  await until(isDone, 1, 'the tasks');
  const seconds = (performance.now() - began) / 1_000;
  const linkS = (megabytes * 8_000) / kbit;
  return {
    seconds,
    linkS,
    ratio: seconds / linkS,
    commandMs: median(busy),
    quietMs: median(quiet),
  };
}

/** How long writes take, ms: 20, and more while `goesOn`. */
async function writes(
  host: Host,
  prefix: string,
  goesOn: () => Promise<boolean>,
): Promise<readonly number[]> {
  const took: number[] = [];
  while (took.length < 20 || (await goesOn())) {
    await sleep(pauseMs);
    const began = performance.now();
    await write(host, `${prefix}-${took.length}`);
    took.push(performance.now() - began);
  }
  return took;
}
