// One manager whose containerd image store has a disk of its own, of 200 MB.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, startEngine, stores, until } from '../support/engine.ts';
import { said } from '../support/swarm-hosts.ts';

let engine: Engine;
let daemon: Daemon;
async function onNode(script: string): Promise<void> {
  const usual = join(engine.dataRoot, 'containerd');
  expect(await run([...engine.enter, 'sh', '-ec', script, usual])).toMatchObject({ code: 0 });
}
const natswarm = async (...args: string[]): Promise<string> =>
  said(await daemon.natswarm({}, ...args));

beforeAll(async () => {
  engine = await startEngine({ name: 'image-store', extraArgs: [stores.containerd] });
  await engine.terminate();
  // the engine hides mounts below its data directory
  await onNode(
    'mkdir /run/store; mount -t tmpfs -o size=200m store /run/store; rm -r "$0"; ln -s /run/store "$0"',
  );
  await engine.start();
  await loadImages(engine);
  daemon = await startDaemon(engine, { enter: () => engine.enter });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

test('the store is reported as low, while the data directory has room', async () => {
  const isReported = async (): Promise<boolean> =>
    (await natswarm('doctor')).includes('The containerd image store has');
  await onNode(
    'head -c $(($(df -B1 --output=avail /run/store | tail -1) - 9000000)) /dev/zero >/run/store/fill',
  );
  await until(isReported, 60_000, 'the report');
  expect(await natswarm('doctor')).not.toContain('data directory has');
  expect((await natswarm('node', 'df')).split('\n').slice(1)).toEqual([
    expect.stringMatching(/ ok$/),
    expect.stringMatching(/ \(images\) +200 MiB .* low$/),
  ]);
  await onNode('rm /run/store/fill');
  await until(async () => !(await isReported()), 60_000, 'the end of the report');
});
