// Volumes and backups of 60a07b41, made with Debian 12's restic, after an upgrade.

import { writeFile } from 'node:fs/promises';
import { join as pathTo } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { VolumeSnapshot } from '../../domain/interface/operations/local-volume.ts';
import { SLEEP, until } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, join, said } from '../support/swarm-hosts.ts';
import { dataDirOf, mustRun, shellIn } from '../support/volumes.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;

const volume = (...args: string[]): Promise<string> => mustRun(manager, 'volume', ...args);
const on = (host: Host, name: string, script: string): Promise<string> =>
  shellIn(dataDirOf(host, name), script);
const snapshots = async (name: string): Promise<readonly VolumeSnapshot[]> =>
  JSON.parse(await volume('snapshots', name, '--format=json')) as VolumeSnapshot[];

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  // the system's restic comes first, if there is one
  const env = { PATH: `/usr/bin:${process.env['PATH']}` };
  const versions = new HostVersions('60a07b41', hosts.dir);
  await Promise.all(hosts.all.map((host) => versions.startReleased(host, { env })));
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  await join(worker, manager, 'worker');
  const file = pathTo(manager.dir, 'restic');
  await writeFile(file, `RESTIC_REPOSITORY=${hosts.dir}/backups\nRESTIC_PASSWORD="pw" # note\n`);
  await manager.mustDocker('secret', 'create', 'restic', file);
  const methods = {
    files: ['--stop', '--keep=last=3'],
    dumped: ['--dump-tar=tar cz -C /data/18/docker .'],
  };
  for (const [name, method] of Object.entries(methods)) {
    await worker.engine.mustDocker('volume', 'create', name);
    await on(worker, name, 'mkdir -p 18/docker; echo old >18/docker/table');
    const flags = `--name=${name} --label=natswarm.volumes=pinned --mount=src=${name},dst=/data`;
    const create = `service create --detach --no-resolve-image --stop-grace-period=0s ${flags} ${SLEEP}`;
    await manager.mustDocker(...create.split(' '));
    await until(() => containerOf(worker, name).then(Boolean, () => false), 20_000, name);
    const backup = ['volume', 'backup', name, '--secret=restic', ...method];
    expect(await versions.releasedCli(manager, ...backup)).toMatchObject({ code: 0 });
  }
  for (const host of hosts.all) await versions.upgrade(host);
  const areReady = async (): Promise<boolean> =>
    said(await manager.docker('node', 'ls', '--format={{.Status}}')) === 'Ready\nReady';
  await until(areReady, 30_000, 'the nodes');
  await until(() => snapshots('files').then(Boolean, () => false), 30_000, 'the upgrade');
});
afterAll(() => hosts?.down());

test('the job continues its history, and the old snapshots restore', async () => {
  await on(worker, 'files', 'echo new >18/docker/table');
  await volume('backup', 'files');
  await volume('backup', 'files');
  const all = await snapshots('files');
  expect(all.map(({ Current }) => Current)).toEqual([true, true, true]);
  await volume('restore', 'files', '--overwrite', `--snapshot=${all[0]?.ID}`);
  expect(await on(worker, 'files', 'cat 18/docker/table')).toBe('old');
  await volume('backup', 'files');
  expect((await snapshots('files')).map(({ ID }) => ID)).toEqual([
    all[1]?.ID,
    all[2]?.ID,
    expect.any(String),
  ]);
});

test('an old gzip archive of a subdirectory is restored to its place', async () => {
  await on(worker, 'dumped', 'echo damaged >18/docker/table');
  await volume('restore', 'dumped', '--overwrite');
  expect(await on(worker, 'dumped', 'find . -type f; cat 18/docker/table')).toBe(
    './18/docker/table\nold',
  );
});
