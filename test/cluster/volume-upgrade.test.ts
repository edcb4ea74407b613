// Volumes and backups of 60a07b41, made with Debian 12's restic, through an upgrade that begins with either node.

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join as pathTo } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { VolumeSnapshot } from '../../domain/operations/local-volume.ts';
import type { Daemon } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { containerOf, join, said } from '../support/swarm-hosts.ts';
import { copiesOf, dataDirOf, mustRun, shellIn } from '../support/volumes.ts';

describe.each(['manager', 'worker'] as const)('the %s is upgraded first', (first) => {
  let hosts: Hosts;
  let manager: Host;
  let worker: Host;
  const released = new Map<Host, Daemon>();
  // it is restored after both upgrades, so their order does not matter
  const hasDump = first === 'manager';

  const volume = (...args: string[]): Promise<string> => mustRun(manager, 'volume', ...args);
  const on = (host: Host, name: string, script: string): Promise<string> =>
    shellIn(dataDirOf(host, name), script);
  const runsOn = (host: Host, name: string): Promise<void> =>
    until(() => containerOf(host, name).then(Boolean, () => false), 20_000, name);
  const snapshots = async (name: string): Promise<readonly VolumeSnapshot[]> =>
    JSON.parse(await volume('snapshots', name, '--format=json')) as VolumeSnapshot[];

  async function upgrade(host: Host): Promise<void> {
    const daemon = released.get(host)!;
    const server = daemon.serverPid();
    await daemon.signal('SIGTERM');
    await until(() => server <= 0 || !existsSync(`/proc/${server}`), 30_000, 'nats-server to end');
    await host.daemon.start(60_000);
    // a backup needs a session of both nodes
    await until(
      async () => (await manager.daemon.natswarm({}, 'tree', `--node=${worker.name}`)).code === 0,
      30_000,
      'the nodes',
    );
    await until(
      async () =>
        said(await manager.docker('node', 'ls', '--format={{.Status}}')) === 'Ready\nReady',
      30_000,
      'the nodes',
    );
  }

  beforeAll(async () => {
    hosts = await startHosts(2);
    [manager, worker] = [hosts.host(1), hosts.host(2)];
    await hosts.loadImage();
    const entry = releasedProgram('60a07b41', hosts.dir);
    // the system's restic comes first, if there is one
    const env = { PATH: `/usr/bin:${process.env['PATH']}` };
    for (const host of hosts.all) released.set(host, daemonOf(host, entry, { env }));
    await Promise.all([...released.values()].map((daemon) => daemon.start(60_000)));
    await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
    await join(worker, manager, 'worker');
    const file = pathTo(manager.dir, 'restic');
    await writeFile(file, `RESTIC_REPOSITORY=${hosts.dir}/backups\nRESTIC_PASSWORD="pw" # note\n`);
    await manager.mustDocker('secret', 'create', 'restic', file);
    for (const name of hasDump ? ['files', 'dumped'] : ['files']) {
      await worker.engine.mustDocker('volume', 'create', name);
      await on(worker, name, 'mkdir -p 18/docker; echo old >18/docker/table');
      const flags = `--name=${name} --label=natswarm.volumes=pinned --mount=src=${name},dst=/data`;
      await manager.mustDocker(
        ...`service create --detach --no-resolve-image --stop-grace-period=0s ${flags} ${SLEEP}`.split(
          ' ',
        ),
      );
      await runsOn(worker, name);
    }
    await volume('backup', 'files', '--secret=restic', '--stop', '--keep=last=3');
    if (hasDump)
      await volume('backup', 'dumped', '--secret=restic', '--dump-tar=tar cz -C /data/18/docker .');
  });
  afterAll(() => hosts?.down());

  test('half way, backups continue, and volumes move in both directions', async () => {
    await upgrade({ manager, worker }[first]);
    await on(worker, 'files', 'echo half >18/docker/table');
    await volume('backup', 'files');
    for (const host of [manager, worker]) {
      await volume('move', 'files', '--to', host.name);
      await runsOn(host, 'files');
      expect(await on(host, 'files', 'cat 18/docker/table')).toBe('half');
    }
    await volume('prune', '--force');
    expect(await copiesOf(manager, 'files')).toEqual(['h2 live']);
    expect(await manager.engine.mustDocker('volume', 'ls', '--quiet')).toBe('');
  });

  test('afterwards, the job continues its history, and the old snapshots restore', async () => {
    await upgrade(first === 'manager' ? worker : manager);
    await until(() => snapshots('files').then(Boolean, () => false), 30_000, 'the upgrade');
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

  if (hasDump)
    test('an old gzip archive of a subdirectory is restored to its place', async () => {
      await on(worker, 'dumped', 'echo damaged >18/docker/table');
      await volume('restore', 'dumped', '--overwrite');
      expect(await on(worker, 'dumped', 'find . -type f; cat 18/docker/table')).toBe(
        './18/docker/table\nold',
      );
    });
});
