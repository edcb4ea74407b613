import { setTimeout as sleep } from 'node:timers/promises';
import { type Daemon, residentBytes } from '../support/daemon.ts';
import { type Engine, loadImages, SLEEP } from '../support/engine.ts';
import { type OneManager, withManager } from '../support/one-manager.ts';
import { bareLoop } from './bare-loop.ts';
import { profiledMachine } from './profile.ts';
import { median } from './statistics.ts';

const replicas = 30;
/** Rounds in which the parallelisms of the bare loop are compared, and rounds in which the best is measured beside a service. */
const rounds = { compared: 3, measured: 15, overlay: 7 } as const;
const parallelism = [4, 8, 16, 30] as const;

/**
 * From the POST of a service with 30 replicas to the 30th RUNNING in GET /tasks, against a bare loop over the engine's
 * API that creates and starts the same 30 containers on the same network. The loop has the parallelism that was the best
 * of several in rounds of their own: a choice by the measured rounds themselves would take the luckiest for the best.
 * `overlayRatio` is the same for a service on an overlay network, with a virtual address, against containers on a bridge.
 * Loop and service alternate in one run. `ratio` is median over median; `rssMb` the peak of daemon and nats-server.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const act = async ({ engine, daemon }: OneManager): Promise<Record<string, number>> => {
    await loadImages(engine);
    return measure(engine, daemon, progress);
  };
  return withManager('converge', act, {});
}

async function measure(
  engine: Engine,
  daemon: Daemon,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  await serviceRound(daemon, 'warm-up');
  await bareLoop([engine], replicas, 8);
  const best = await bestParallelism(engine, progress);
  const loops: number[] = [];
  const services: number[] = [];
  let rss = 0;
  for (let round = 1; round <= rounds.measured; round++) {
    const loop = await bareLoop([engine], replicas, best);
    const service = await serviceRound(daemon, `round-${round}`);
    loops.push(loop);
    services.push(service);
    rss = Math.max(rss, residentBytes([daemon.pid, daemon.serverPid()]));
    progress(
      `round ${round}/${rounds.measured}: bare loop of ${best} ${loop.toFixed(0)} ms, service ${service.toFixed(0)} ms`,
    );
  }
  const [loopMs, serviceMs] = [median(loops), median(services)];
  const overlayRatio = await measureOverlay(engine, daemon, best, progress);
  return {
    ratio: serviceMs / loopMs,
    overlayRatio,
    rssMb: rss / 2 ** 20,
    serviceMs,
    loopMs,
    parallelism: best,
  };
}

async function measureOverlay(
  engine: Engine,
  daemon: Daemon,
  parallel: number,
  progress: (line: string) => void,
): Promise<number> {
  await daemon.mustDocker('network', 'create', '--driver', 'overlay', 'overlay');
  await engine.mustDocker('network', 'create', 'bridged');
  const loops: number[] = [];
  const services: number[] = [];
  for (let round = 0; round <= rounds.overlay; round++) {
    const loop = await bareLoop([engine], replicas, parallel, {
      HostConfig: { NetworkMode: 'bridged' },
    });
    const service = await serviceRound(daemon, `overlay-${round}`, [{ Target: 'overlay' }]);
    // the first one makes the network on this node
    if (round === 0) continue;
    loops.push(loop);
    services.push(service);
    progress(`overlay ${round}/${rounds.overlay}: ${loop.toFixed(0)} and ${service.toFixed(0)} ms`);
  }
  return median(services) / median(loops);
}

async function bestParallelism(engine: Engine, progress: (line: string) => void): Promise<number> {
  const taken = new Map<number, number[]>(parallelism.map((p) => [p, []]));
  for (let round = 1; round <= rounds.compared; round++)
    for (const [parallel, times] of taken) times.push(await bareLoop([engine], replicas, parallel));
  const medians = [...taken].map(([parallel, times]) => ({ parallel, ms: median(times) }));
  for (const { parallel, ms } of medians) progress(`bare loop of ${parallel}: ${ms.toFixed(0)} ms`);
  return medians.reduce((best, next) => (next.ms < best.ms ? next : best)).parallel;
}

interface ListedTask {
  readonly Status: { readonly State: string; readonly Err?: string };
}

async function serviceRound(
  daemon: Daemon,
  name: string,
  Networks: readonly object[] = [],
): Promise<number> {
  const step = Networks.length === 0 ? 'service' : 'overlay';
  const taken = await profiledMachine(step, () => start(daemon, name, Networks));
  const removed = await daemon.api('DELETE', `/v1.51/services/${name}`);
  if (removed.status !== 200) throw new Error(removed.text);
  for (;;) {
    const left = (await daemon.api('GET', '/v1.51/containers/json?all=1')).body as unknown[];
    if (left.length === 0) break;
    await sleep(100);
  }
  return taken;
}

async function start(daemon: Daemon, name: string, Networks: readonly object[]): Promise<number> {
  const spec = {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image: SLEEP }, Networks },
    Mode: { Replicated: { Replicas: replicas } },
  };
  const began = performance.now();
  const created = await daemon.api('POST', '/v1.51/services/create', spec);
  if (created.status !== 201) throw new Error(created.text);
  const filters = encodeURIComponent(JSON.stringify({ service: [name] }));
  for (;;) {
    const { body } = await daemon.api('GET', `/v1.51/tasks?filters=${filters}`);
    const tasks = body as readonly ListedTask[];
    const running = tasks.filter((t) => t.Status.State === 'running').length;
    if (running === replicas) break;
    const broken = tasks.find((t) => (t.Status.Err ?? '') !== '');
    if (broken !== undefined) throw new Error(`a task failed: ${broken.Status.Err}`);
    if (performance.now() - began > 60_000) throw new Error(`${running} of ${replicas} after 60 s`);
    await sleep(20);
  }
  return performance.now() - began;
}
