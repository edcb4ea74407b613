// `natswarm image prune` after builds without buildx, which leave an image for each step of a Dockerfile.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, stores } from '../support/engine.ts';

const env = { DOCKER_BUILDKIT: '0' };
let engine: Engine;
let daemon: Daemon;

/** A step that adds 10 MB. */
const layer = (name: string): string => `RUN head -c 10000000 /dev/urandom >/${name}`;
const diskMb = async (): Promise<number> =>
  Number.parseInt((await run(['du', '-sxB1', engine.dataRoot])).stdout, 10) / 1e6;
const allImages = async (): Promise<ReadonlySet<string>> =>
  new Set((await engine.mustDocker('images', '-aq', '--no-trunc')).split('\n'));

function contextWith(steps: readonly string[]): string {
  const dir = join(engine.dir, 'shop');
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'Dockerfile'), [`FROM ${SLEEP}`, ...steps].join('\n'));
  return dir;
}

async function release(web: object, ...flags: string[]): Promise<void> {
  const file = join(engine.dir, 'compose.yaml');
  const services = { web: { ...web, deploy: { replicas: 0 } } };
  writeFileSync(file, JSON.stringify({ name: 'shop', services }));
  const result = await daemon.natswarm(
    { env },
    'deploy',
    '--resolve-image=never',
    '--replace',
    '--file',
    file,
    ...flags,
  );
  expect(result).toMatchObject({ code: 0 });
}

const deploy = (...steps: string[]): Promise<void> =>
  release({ build: contextWith(steps), image: 'web' }, '--detach');

/** Builds as a user does, without a tag. Resolves with the image's ID. */
const build = async (...steps: string[]): Promise<string> =>
  (await daemon.dockerWith({ env }, 'build', '-q', contextWith(steps))).stdout.trim();

/** Pushes all builds out of the stack's history, and removes Compose's own tag. */
async function retireBuilds(): Promise<void> {
  // the last good release is retained beyond the limit, so one without a build must succeed first
  await release({ image: SLEEP });
  for (let n = 0; n < 10; n++) await release({ image: SLEEP, environment: { n } }, '--detach');
  await daemon.mustDocker('rmi', 'web');
}

/** Resolves with the megabytes that the disk has gained, which the command must also report. */
async function prune(): Promise<number> {
  const before = await diskMb();
  const { stdout } = await daemon.natswarm({}, 'image', 'prune', '--force');
  const freed = before - (await diskMb());
  expect(Number(/space: ([\d.]+) MB/.exec(stdout)?.[1])).toBeCloseTo(freed, -1);
  return freed;
}

// the containerd store keeps each layer both packed and unpacked
describe.each([
  { store: 'classic', extraArgs: [stores.overlay2], layerMb: 10 },
  { store: 'containerd', extraArgs: [stores.containerd], layerMb: 20 },
])('with the $store store, image prune', ({ extraArgs, layerMb }) => {
  beforeAll(async () => {
    engine = await startEngine({ name: 'prune', extraArgs });
    await loadImages(engine);
    daemon = await startDaemon(engine);
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  });
  afterAll(async () => {
    await daemon?.stop();
    await engine?.stop();
  });

  test('frees the layers of replaced builds, and a shared layer with its last build', async () => {
    const before = await allImages();
    for (const name of ['a', 'b', 'c', 'd']) await deploy(layer('shared'), layer(name));
    expect(await prune()).toBeCloseTo(0, -1);
    const container = await engine.mustDocker('create', 'web');
    await retireBuilds();
    expect(await prune()).toBeCloseTo(3 * layerMb, -1);
    await engine.mustDocker('rm', container);
    expect(await prune()).toBeCloseTo(2 * layerMb, -1);
    expect(await allImages()).toEqual(before);
  });

  test('keeps a user’s untagged image that a build has used as its cache', async () => {
    const mine = await build(layer('mine'));
    await deploy(layer('mine'), layer('e'));
    await retireBuilds();
    expect(await prune()).toBeCloseTo(layerMb, -1);
    expect(await allImages()).toContain(mine);
  });

  test('keeps an untagged parent while it is a pinned build, and a parent that a user has tagged', async () => {
    const steps = ['tagged', 'pinned', 'f'].map(layer);
    await deploy(...steps);
    const pinned = await build(...steps.slice(0, 2));
    await daemon.mustDocker('tag', pinned, 'hello');
    await daemon.mustDocker(...'service create -d --name=hello --replicas=0 hello'.split(' '));
    await daemon.mustDocker('tag', await build(...steps.slice(0, 1)), 'hello');
    await retireBuilds();
    expect(await prune()).toBeCloseTo(layerMb, -1);
    expect(await allImages()).toContain(pinned);
    await daemon.mustDocker('service', 'rm', 'hello');
    expect(await prune()).toBeCloseTo(layerMb, -1);
    expect(await daemon.docker('image', 'inspect', 'hello')).toMatchObject({ code: 0 });
  });

  test('keeps the parents of a build whose duration is invalid', async () => {
    const parent = await build('ENV A=1');
    for (const [n, ms] of ['', '-1', 'Infinity', '1e99', '9'.repeat(400)].entries()) {
      const id = await build('ENV A=1', `ENV B=${n}`);
      const query = `repo=odd&tag=${n}&natswarm-prunable=1&natswarm-build-ms=${ms}`;
      expect(await daemon.api('POST', `/images/${id}/tag?${query}`)).toMatchObject({ status: 201 });
    }
    await prune();
    expect(await engine.mustDocker('images', '-q', 'odd')).toBe('');
    expect(await allImages()).toContain(parent);
  });
});
