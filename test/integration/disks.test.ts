// One manager whose engine has a disk of 400 MB. The tests build on each other.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { loadImages, run, SLEEP, until } from '../support/engine.ts';
import { labelCluster, said } from '../support/swarm-hosts.ts';

let node: BackupNode;
const onNode = (...argv: string[]) => run([...node.engine.enter, ...argv]);
const create = (name: string, ...words: string[]): Promise<string> =>
  node.daemon.mustDocker(
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    '--stop-grace-period=0s',
    `--name=${name}`,
    ...words,
  );

beforeAll(async () => {
  node = await BackupNode.start();
  await node.engine.terminate();
  await onNode('mount', '-t', 'tmpfs', '-o', 'size=400m', 'disk', node.engine.dataRoot);
  await node.engine.start();
  await loadImages(node.engine);
});
afterAll(() => node?.stop());

test('a task writes 1 GB of logs, and its neighbour keeps writing', async () => {
  await create(
    'neighbour',
    '--mount=src=data,dst=/d',
    SLEEP,
    'sh',
    '-c',
    'while echo line >>/d/log; do sleep 0.1; done',
  );
  await node.untilRunning('neighbour');
  const neighbour = await node.container('neighbour');
  await create(
    'loud',
    SLEEP,
    'sh',
    '-c',
    'yes $(printf %09999d 0) | head -n 100000; echo done; sleep 9999',
  );
  let last = '';
  const isDone = async (): Promise<boolean> => {
    const result = await node.daemon.docker('service', 'logs', '--raw', '--tail=1', 'loud');
    last = `exit code ${result.code}, "${said(result).slice(-200)}"`;
    return said(result) === 'done';
  };
  await until(isDone, 150_000, '1 GB of logs').catch((cause: unknown) => {
    throw new Error(`the logs have not ended; the last read gave ${last}`, { cause });
  });
  expect(await node.container('neighbour')).toBe(neighbour);
}, 200_000);

test('a low disk is reported with its largest consumers, until it has room again', async () => {
  const doctor = async (): Promise<string> => said(await node.daemon.natswarm({}, 'doctor'));
  const filler = join(node.engine.dataRoot, 'volumes/data/_data/filler');
  const fill =
    'n=$(($(df -B1 --output=avail "${0%/*}" | tail -1) - 20000000)); [ $n -le 0 ] || head -c $n /dev/zero >>"$0"';
  // the engine may still be compressing a log file, which frees space later
  const isFull = async (): Promise<boolean> => {
    await onNode('sh', '-c', fill, filler);
    const shown = said(await node.daemon.natswarm({}, 'node', 'df'));
    return /^one +400 MiB +1\d(\.\d)? MiB +\d+% +low$/m.test(shown);
  };
  await until(isFull, 60_000, 'less than 20 MiB to be shown as low');
  await until(async () => (await doctor()).includes('Largest'), 60_000, 'the report');
  expect(await doctor()).toMatch(/Largest: volumes, \d+ MiB.*container logs, \d+ MiB/s);
  await onNode('rm', filler);
  await until(async () => !(await doctor()).includes('Largest'), 60_000, 'the end of the report');
  await node.daemon.mustDocker('service', 'rm', 'neighbour', 'loud');
}, 200_000);

test('new containers get a log limit, unless their service or a label says otherwise', async () => {
  const logOf = async (name: string, ...flags: string[]): Promise<unknown> => {
    await create(name, ...flags, SLEEP);
    await node.untilRunning(name);
    return JSON.parse(
      await node.engine.mustDocker(
        'inspect',
        '--format={{json .HostConfig.LogConfig.Config}}',
        await node.container(name),
      ),
    );
  };
  expect(await logOf('plain')).toEqual({ 'max-size': '20m', 'max-file': '5', compress: 'true' });
  expect(await logOf('own', '--log-driver=json-file')).toEqual({});
  await labelCluster(node.daemon, { 'natswarm.logs.size': '1' });
  expect(await logOf('small')).toEqual({ 'max-size': '1m', 'max-file': '5', compress: 'true' });
  await labelCluster(node.daemon, { 'natswarm.logs.size': '1', 'natswarm.logs.files': '1' });
  expect(await logOf('single')).toEqual({ 'max-size': '1m', 'max-file': '1' });
  await labelCluster(node.daemon, { 'natswarm.logs.size': '0' });
  expect(await logOf('unlimited')).toEqual({});
  await node.daemon.mustDocker('service', 'rm', 'plain', 'own', 'small', 'single', 'unlimited');
});

test('service logs follows across rotations', async () => {
  await labelCluster(node.daemon, { 'natswarm.logs.size': '1', 'natswarm.logs.files': '3' });
  const script = 'sleep 4; for i in $(seq 600); do printf "%d %09999d\\n" $i 0; sleep 0.01; done';
  await create('counter', '--restart-condition=none', SLEEP, 'sh', '-c', script);
  const follow = `docker -H unix://${node.daemon.socket} service logs -f --raw counter`;
  const { stdout } = await run(['sh', '-c', `timeout 25 ${follow} | cut -d ' ' -f 1`], {
    timeoutMs: 60_000,
  });
  expect(stdout.trim().split('\n').map(Number)).toEqual(
    Array.from({ length: 600 }, (_, i) => i + 1),
  );
});

test('the options of the engine apply after a restart that no task has noticed', async () => {
  await writeFile(join(node.engine.dir, 'daemon.json'), '{"log-opts": {"max-size": "7m"}}');
  await node.engine.restart();
  await create('configured', SLEEP);
  await node.untilRunning('configured', 60_000);
  const format = '--format={{json .HostConfig.LogConfig.Config}}';
  expect(await node.engine.mustDocker('inspect', format, await node.container('configured'))).toBe(
    '{"max-size":"7m"}',
  );
});
