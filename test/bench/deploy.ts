import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { builtEntry } from '../support/daemon.ts';
import { loadImages, run, SLEEP } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { lastRelease } from '../support/outages/systems.ts';
import { releasedProgram } from '../support/released-program.ts';
import { median, timed } from './statistics.ts';

const rounds = 5;

/** Of 50 services, whose image changes, three have a task. */
async function deploy(
  { daemon, engine, dir }: OneManager,
  entry: string,
  round: number,
): Promise<number> {
  const image = `bench:${round}`;
  await engine.mustDocker('tag', SLEEP, image);
  const services = Array.from({ length: 50 }, (_, n) => [
    `s${n}`,
    { image, stop_grace_period: '0s', environment: { round }, scale: n < 3 ? 1 : 0 },
  ]);
  const file = join(dir, 'compose.yaml');
  await writeFile(file, JSON.stringify({ services: Object.fromEntries(services) as object }));
  const args = [
    'deploy',
    `--host=unix://${daemon.socket}`,
    '--resolve-image=never',
    '-f',
    file,
    'bench',
  ];
  return timed(async () => {
    const { code, stderr } = await run([process.execPath, entry, ...args], { timeoutMs: 300_000 });
    if (code !== 0) throw new Error(stderr);
  });
}

/** `natswarm deploy` with the command and the daemon of this tree, and by turns with those of the last release. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const dir = await mkdtemp('/dev/shm/natswarm-bench-');
  const sides: {
    readonly manager: OneManager;
    readonly entry: string;
    readonly times: number[];
  }[] = [];
  try {
    for (const entry of [releasedProgram(lastRelease, dir), builtEntry]) {
      const manager = await startManager(`deploy${sides.length}`, { entry });
      sides.push({ manager, entry, times: [] });
      await loadImages(manager.engine);
      await deploy(manager, entry, 0);
    }
    for (let round = 1; round <= rounds; round++) {
      for (const { manager, entry, times } of sides)
        times.push(await deploy(manager, entry, round));
      progress(
        `round ${round}/${rounds}: ${sides.map(({ times }) => times.at(-1)?.toFixed(0)).join(' and ')} ms`,
      );
    }
    const [releasedMs = 0, deployMs = 0] = sides.map(({ times }) => median(times));
    return { ratio: deployMs / releasedMs, deployMs, releasedMs };
  } finally {
    for (const { manager } of sides) await manager.stop();
    await rm(dir, { recursive: true });
  }
}
