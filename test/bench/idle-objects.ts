/**
 * The rows of `idle` that compare two managers with real engines, side by side. Both have 200 services, but only one has the objects
 * in question. `…Percent` is of one core, for the daemon with its child processes, nats-server and dockerd; the mean of five rounds.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { loadImages, SLEEP, until } from '../support/engine.ts';
import { type OneManager, withManager } from '../support/one-manager.ts';
import { range } from '../support/tier.ts';
import { profiled, profilerArgs } from './profile.ts';
import { cpuMs } from './swarm/cluster.ts';

type Progress = (line: string) => void;
type Figures = Record<string, number>;
type Pair = readonly [without: OneManager, loaded: OneManager];

const names = range(0, 200).map((n) => `idle-${n}`);
const rounds = 5;
/** The interval of the leader's requests about volumes, so that each round has one. */
const roundMs = 30_000;
const setupMs = 600_000;

/** `emptyVolumes…`: a running task mounts each volume. `unusedVolumes…`: each has a file, and the services are scaled to zero. */
export const volumesRow = (progress: Progress): Promise<Figures> =>
  withPair(async (pair) => {
    const [without, loaded] = pair;
    const specOf = (manager: OneManager, Name: string, Replicas: number): object => {
      const Mounts = manager === without ? [] : [{ Type: 'volume', Source: Name, Target: '/data' }];
      const ContainerSpec = { Image: SLEEP, Mounts };
      return { Name, TaskTemplate: { ContainerSpec }, Mode: { Replicated: { Replicas } } };
    };
    for (const manager of pair) {
      await loadImages(manager.engine);
      for (const name of names) await create(manager, specOf(manager, name, 1));
      await untilRunning(manager, names.length, progress);
    }
    await untilMeasured(loaded, 0);
    const empty = await compare('emptyVolumes', pair, progress);
    const data = Buffer.alloc(2 ** 16, 1);
    for (const name of names)
      await writeFile(join(loaded.engine.dataRoot, 'volumes', name, '_data/file'), data);
    for (const manager of pair) {
      await manager.daemon.mustDocker(
        'service',
        'scale',
        '--detach',
        ...names.map((name) => `${name}=0`),
      );
      await untilRunning(manager, 0, progress);
    }
    await untilMeasured(loaded, data.length);
    return { ...empty, ...(await compare('unusedVolumes', pair, progress)) };
  });

/** `cronJobs…`: daily jobs that are due in twelve hours, against jobs with the schedule `never`. */
export const cronRow = (progress: Progress): Promise<Figures> =>
  withPair(async (pair) => {
    const hour = (new Date().getUTCHours() + 12) % 24;
    for (const manager of pair)
      for (const [n, Name] of names.entries())
        await create(manager, {
          Name,
          Labels: {
            'natswarm.schedule': manager === pair[0] ? 'never' : `${n % 60} ${hour} * * *`,
          },
          TaskTemplate: { ContainerSpec: { Image: SLEEP } },
          Mode: { ReplicatedJob: {} },
        });
    return compare('cronJobs', pair, progress);
  });

function withPair(act: (pair: Pair) => Promise<Figures>): Promise<Figures> {
  const options = { nodeArgs: profilerArgs };
  return withManager(
    'without',
    (without) => withManager('loaded', (loaded) => act([without, loaded]), options),
    options,
  );
}

async function create({ daemon }: OneManager, spec: object): Promise<void> {
  const { status, text } = await daemon.api('POST', '/v1.51/services/create', spec);
  if (status !== 201) throw new Error(text);
}

async function untilRunning({ engine }: OneManager, count: number, progress: Progress) {
  const isReached = async (): Promise<boolean> => {
    await sleep(5_000);
    const running = (await engine.mustDocker('ps', '--quiet')).match(/\w+/g)?.length ?? 0;
    progress(`${running} containers are running`);
    return running === count;
  };
  await until(isReached, setupMs, `${count} containers`);
}

/** Also proves that the swarm tracks all volumes. */
async function untilMeasured({ daemon }: OneManager, bytesMin: number): Promise<void> {
  const isMeasured = async (): Promise<boolean> => {
    await sleep(5_000);
    const volumes = (await daemon.api('GET', '/natswarm/volumes')).body as readonly LocalVolume[];
    const sizes = volumes.flatMap(({ Copies }) => Copies.flatMap(({ Size }) => Size ?? []));
    return sizes.filter((size) => size >= bytesMin).length === names.length;
  };
  await until(isMeasured, setupMs, 'the sizes of all volumes');
}

const usedMs = ({ daemon, engine }: OneManager): number =>
  cpuMs(daemon.pid) + cpuMs(daemon.serverPid()) + cpuMs(engine.pid);

async function compare(
  name: string,
  [without, loaded]: Pair,
  progress: Progress,
): Promise<Figures> {
  // the garbage of the setup is collected meanwhile
  await sleep(roundMs);
  const pids = { without: without.daemon.pid, loaded: loaded.daemon.pid };
  return profiled(name, pids, async () => {
    const [began, withoutMs, loadedMs] = [performance.now(), usedMs(without), usedMs(loaded)];
    let figures: Figures = {};
    for (let round = 1; round <= rounds; round++) {
      await sleep(roundMs);
      const percentOf = (ms: number): number => (100 * ms) / (performance.now() - began);
      const base = percentOf(usedMs(without) - withoutMs);
      const percent = percentOf(usedMs(loaded) - loadedMs);
      progress(
        `${name}, after round ${round}/${rounds}: ${percent.toFixed(2)} % of a core, against ${base.toFixed(2)} %`,
      );
      figures = {
        [`${name}Percent`]: percent,
        [`${name}BasePercent`]: base,
        [`${name}Ratio`]: percent / base,
      };
    }
    return figures;
  });
}
