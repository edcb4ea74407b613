// What a node's reports on its volumes cost, counted in requests to a real engine and in runs of du.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { limits } from '../../domain/common/limits.ts';
import type { Observation } from '../../domain/model/volume-home.ts';
import { directoryName } from '../../domain/orchestration/volume-placement/directories.ts';
import { createVolume, type EngineVolume, removeVolume } from '../../engine/docker-volumes.ts';
import { type EngineCall, EngineClient } from '../../engine/engine-client.ts';
import { MountWatch } from '../../engine/mount-watch.ts';
import { LocalVolumes } from '../../storage/volumes/local-volumes.ts';
import { diskUsage } from '../../storage/volumes/programs.ts';
import { VolumeObserver } from '../../storage/volumes/volume-observer.ts';
import { VolumeSizes } from '../../storage/volumes/volume-sizes.ts';
import { type Engine, loadImages, SLEEP, startEngine, until } from '../support/engine.ts';
import { range } from '../support/tier.ts';
import { identity } from '../unit/storage/images/members.ts';

const mib = 2 ** 20;
const scope = new AbortController().signal;
const work: string[] = [];

class CountingClient extends EngineClient {
  override send(call: EngineCall): Promise<unknown> {
    work.push(call.path);
    return super.send(call);
  }
}

let engine: Engine;
let client: EngineClient;
let observer: VolumeObserver;
let dir: string;
let measuring = 0;

beforeAll(async () => {
  engine = await startEngine({ name: 'sizes' });
  await loadImages(engine);
  dir = await mkdtemp('/var/tmp/natswarm-sizes-');
  client = new CountingClient(engine.socket);
  // on a clock that stands still, no measurement uses up the budget
  const sizes = new VolumeSizes({ now: () => 0 }, (path) => {
    work.push('du');
    measuring += 1;
    return diskUsage(path, scope).finally(() => (measuring -= 1));
  });
  observer = new VolumeObserver(client, sizes);
});
afterAll(async () => {
  client?.close();
  await engine?.stop();
  await rm(dir, { recursive: true });
});

const report = (...names: string[]): Promise<Observation[]> =>
  Promise.all(names.map((name) => observer.observe(name)));

/** Returns the requests and the runs of du for one report. */
async function workOf(...names: string[]): Promise<readonly string[]> {
  work.length = 0;
  await report(...names);
  await until(() => measuring === 0, 5_000, 'the measurements');
  return [...work];
}

const untilAtRest = (...names: string[]): Promise<unknown> =>
  until(
    async () => (await workOf(...names)).every((one) => one.startsWith('/volumes')),
    5_000,
    'a report without measurements',
  );

const untilSize = (name: string, mibs: number): Promise<unknown> =>
  until(
    async () => Math.floor(Number((await report(name))[0]?.size) / mib) === mibs,
    5_000,
    `a size of ${mibs} MiB`,
  );

/** Later writes go to a subdirectory, so that they do not show in the times of the top one. */
async function fill(path: string): Promise<void> {
  await mkdir(join(path, 'sub'), { recursive: true });
  await writeFile(join(path, 'sub/file'), 'data');
}
const write = (mibs: number): string[] =>
  `dd if=/dev/urandom of=/data/sub/file bs=1048576 count=${mibs}`.split(' ');

const emptyVolume = async (name: string): Promise<string> =>
  ((await createVolume(client, name, {})) as EngineVolume).Mountpoint;

async function idleVolume(name: string): Promise<string> {
  const path = await emptyVolume(name);
  await fill(path);
  await untilSize(name, 0);
  await untilAtRest(name);
  return path;
}

const dockerRun = (...args: string[]): Promise<string> =>
  engine.mustDocker('run', '--network=none', ...args);

test('200 idle volumes cost one request, and the empty ones are never measured', async () => {
  const names = range(0, 200).map((n) => `idle-${n}`);
  const paths = await Promise.all(names.map(emptyVolume));
  await Promise.all(paths.slice(0, 10).map(fill));
  work.length = 0;
  const isMeasured = async () => (await report(...names)).every(({ size }) => size !== 'unknown');
  await until(isMeasured, 5_000, 'all sizes');
  expect(work.filter((one) => one === 'du')).toHaveLength(10);
  for (const _ of range(0, 3)) expect(await workOf(...names)).toEqual(['/volumes']);
  const size = await diskUsage(paths[199] ?? '', scope);
  expect((await report(...names))[199]).toMatchObject({ size, isEmpty: true });
});

test('each report shows whether an idle volume exists, is empty, or has other data', async () => {
  const names = range(0, 10).map((n) => `current-${n}`);
  const [, emptied = ''] = await Promise.all(names.map(idleVolume));
  const filled = await emptyVolume('filled');
  const before = await report(...names, 'filled');
  await rm(join(emptied, 'sub'), { recursive: true });
  await fill(filled);
  for (const name of ['current-0', 'current-2']) await removeVolume(client, name);
  await fill(await emptyVolume('current-2'));
  const after = await report(...names, 'filled');
  expect(after[0]).toEqual({ size: 'missing' });
  expect([before[1]?.isEmpty, after[1]?.isEmpty]).toEqual([false, true]);
  expect([before[10]?.isEmpty, after[10]?.isEmpty]).toEqual([true, false]);
  expect(after[2]?.dataId).not.toBe(before[2]?.dataId);
  expect(after.slice(3, 10)).toEqual(before.slice(3, 10));
});

test('a volume is measured while a container runs on it, and once more after its exit', async () => {
  await Promise.all(['mounted', 'beside'].map(idleVolume));
  await dockerRun('--detach', '--name=user', '--volume=mounted:/data', SLEEP, 'sleep', '1000');
  for (const mibs of [1, 2]) {
    await engine.mustDocker('exec', 'user', ...write(mibs));
    await untilSize('mounted', mibs);
  }
  expect(await workOf('mounted')).toEqual(['/volumes/mounted', 'du']);
  expect(await workOf('beside')).toEqual(['/volumes/beside']);
  await engine.mustDocker('exec', 'user', ...write(3));
  await engine.mustDocker('rm', '--force', 'user');
  await untilSize('mounted', 3);
  await untilAtRest('mounted');
});

test('the writes of a container that came and went between two reports are measured', async () => {
  await idleVolume('visited');
  await dockerRun('--rm', '--volume=visited:/data', SLEEP, ...write(2));
  await untilSize('visited', 2);
  await untilAtRest('visited');
});

test('a tracked directory is measured again only after a container has mounted it', async () => {
  const name = directoryName(dir);
  await fill(dir);
  await untilSize(name, 0);
  await untilAtRest(name);
  expect(await workOf(name)).toEqual([]);
  await dockerRun(`--volume=${dir}:/data`, SLEEP, ...write(2));
  await untilSize(name, 2);
  await untilAtRest(name);
});

test('a move sees writes that no container has made', async () => {
  const path = await idleVolume('moving');
  const storage = new LocalVolumes(client, identity('source'));
  await until(async () => (await storage.measure('moving')).size !== 'unknown', 5_000, 'a size');
  await writeFile(join(path, 'sub/file'), Buffer.alloc(2 * mib, 1));
  expect((await storage.measure('moving')).size).toBeLessThan(mib);
  const run = { scope, onProgress: () => undefined };
  const { facts } = await storage.run('moving', { do: 'inspect' }, run);
  expect(facts?.bytes).toBeGreaterThan(2 * mib);
});

test('after more changes than are kept, the use of all volumes is unknown, once', async () => {
  const watch = new MountWatch(client);
  const names = range(0, limits.mountChangesMax + 1).map((n) => `many-${n}`);
  await watch.next(scope);
  expect(await watch.next(scope)).toBeDefined();
  await dockerRun('--rm', ...names.map((name) => `--volume=${name}:/${name}`), SLEEP, 'true');
  expect(await watch.next(scope)).toBeUndefined();
  expect(await watch.next(scope)).toBeDefined();
});

test('after a restart of the engine, whose events are lost, a volume is measured once more', async () => {
  await idleVolume('restarted');
  await engine.restart();
  await dockerRun('--rm', '--volume=restarted:/data', SLEEP, ...write(2));
  await untilSize('restarted', 2);
  await untilAtRest('restarted');
});
