// The volume commands on three managers, and moves that lose a host.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Programs } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import type { Host, Hosts } from '../support/hosts.ts';
import { stateOf } from '../support/images.ts';
import { cheapenKeys } from '../support/restic-keys.ts';
import { containerOf, untilManagers } from '../support/swarm-hosts.ts';
import {
  copiesOf,
  dataDirOf,
  homeHost,
  mustRun,
  powerOn,
  shellIn,
  threeManagers,
  volumeOn,
} from '../support/volumes.ts';

let hosts: Hosts;
let h1: Host;
let h2: Host;
let h3: Host;

beforeAll(async () => {
  hosts = await threeManagers();
  [h1, h2, h3] = hosts.all as [Host, Host, Host];
});
afterAll(() => hosts?.down());

const volume = (...args: string[]): Promise<string> => mustRun(h1, 'volume', ...args);

async function fill(host: Host, name: string, script = `echo ${host.name} >origin`): Promise<void> {
  await host.engine.mustDocker('volume', 'create', name);
  await shellIn(dataDirOf(host, name), script);
}

/** A pinned service that appends its hostname to the file `log` of the volume with its name. */
const serve = (name: string, ...args: string[]): Promise<string> =>
  h1.mustDocker(
    ...`service create --detach --no-resolve-image --restart-delay=0s --name=${name} --label=natswarm.volumes=pinned --mount=src=${name},dst=/data`.split(
      ' ',
    ),
    ...args,
    SLEEP,
    'sh',
    '-c',
    'trap exit TERM; while :; do hostname >>/data/log; sleep 0.05; done',
  );

const runsOn = (host: Host, name: string): Promise<void> =>
  until(
    () => containerOf(host, name).then(Boolean, () => false),
    20_000,
    `${name} on ${host.name}`,
  );
const shows = (name: string, text: string): Promise<void> =>
  until(async () => (await stateOf(h1, name)).includes(text), 10_000, text);
const read = (host: Host, name: string, file: string): string =>
  readFileSync(join(dataDirOf(host, name), file), 'utf8');

test('with two copies the user chooses; the other one stays until it is pruned', async () => {
  for (const host of [h2, h3]) await fill(host, 'twice');
  await serve('twice');
  await shows('twice', 'exists on h2 and h3');
  await expect(volume('adopt', 'twice', '--node=h1')).rejects.toThrow('does not report');
  await volume('adopt', 'twice', '--node=h3');
  await runsOn(h3, 'twice');
  expect(await volume('ls')).toMatch(/twice +h3 .* twice +never +h2 \(replaced\)/);
  await expect(volume('move', 'twice', '--to=h2')).rejects.toThrow('--overwrite');
  await expect(volume('prune', 'twice')).rejects.toThrow('--force');
  expect(read(h2, 'twice', 'origin')).toBe('h2\n');
  await volume('prune', 'twice', '--force');
  expect(await h2.engine.mustDocker('volume', 'ls', '--quiet')).toBe('');
});

test('--from empties a drained node; the volumes of one service move together', async () => {
  await fill(h3, 'first');
  await serve('first', '--mount=src=second,dst=/second');
  await runsOn(h3, 'first');
  await h1.mustDocker('node', 'update', '--availability=drain', 'h3');
  await shows('first', 'which is drained');
  await volume('move', '--from=h3');
  const home = await homeHost(hosts, h1, 'second');
  await runsOn(home, 'first');
  expect(read(home, 'first', 'origin')).toBe('h3\n');
  await volume('prune', '--force');
  expect(await h3.engine.mustDocker('volume', 'ls', '--quiet')).toBe('');
  await h1.mustDocker('node', 'update', '--availability=active', 'h3');
});

test('export and import; a cut or foreign archive changes nothing', async () => {
  const cli = (script: string): Promise<string> =>
    shellIn(
      h1.dir,
      `volume() { ${process.execPath} ${builtEntry} volume "$@" --host ${h1.daemon.socket}; }; ${script}`,
    );
  await expect(cli('volume export first >data.tar')).rejects.toThrow('--live');
  await cli('volume export first --live >data.tar; volume import clone --to h3 <data.tar');
  await expect(cli('volume import clone <data.tar')).rejects.toThrow(
    /Archive: \d+ KiB, last modified .*\n.*all writes until now.*import NEW --to h3.*--overwrite/,
  );
  await expect(cli('head -c 1536 data.tar | volume import clone --overwrite')).rejects.toThrow(
    'incomplete',
  );
  await expect(cli('gzip <data.tar | volume import clone --overwrite')).rejects.toThrow('gunzip');
  expect(await cli('volume export clone | tar -xO ./origin')).toBe('h3');
  await h1.mustDocker('service', 'rm', 'first');
});

test('bus clients list volumes, and move them only with the permission', async () => {
  await hosts.connectMachine(`nsv${process.pid}`);
  const programs = new Programs(h1);
  try {
    const [reader, admin] = [
      await programs.letIn('reader', 'read'),
      await programs.letIn('admin', 'admin'),
    ];
    await expect(reader.volume('clone').move('h1')).rejects.toMatchObject({
      code: 'PermissionDenied',
    });
    await expect(admin.request('volume.move', { id: 'clone', node: {} })).rejects.toMatchObject({
      code: 'InvalidArgument',
    });
    await expect(reader.volume('clone').snapshots()).rejects.toMatchObject({
      code: 'PermissionDenied',
    });
    await admin.volume('clone').move('h1');
    const Copies = [
      { Hostname: 'h3', State: 'moved' },
      { Hostname: 'h1', State: 'live' },
    ];
    expect((await reader.list('volume', { name: ['clone'] })).items).toMatchObject([{ Copies }]);
  } finally {
    await programs.close();
  }
});

test('a backup stops the service meanwhile; a failed one raises an alert and is never restored', async () => {
  await writeFile(
    join(h1.dir, 'restic'),
    `RESTIC_REPOSITORY=${hosts.dir}/backups\nRESTIC_PASSWORD=x\n`,
  );
  await h1.mustDocker('secret', 'create', 'restic', join(h1.dir, 'restic'));
  const home = await homeHost(hosts, h1, 'twice');
  const container = await containerOf(home, 'twice');
  await volume('backup', 'twice', '--secret=restic', '--stop');
  cheapenKeys(join(hosts.dir, 'backups'), 'x');
  await runsOn(home, 'twice');
  expect(await containerOf(home, 'twice')).not.toBe(container);
  expect(await volume('ls', 'twice')).toContain(' ago');

  await h1.mustDocker('service', 'update', '--detach', '--restart-condition=none', 'twice-backup');
  await expect(
    volume('backup', 'twice', '--dump=echo half; echo it is broken >&2; false'),
  ).rejects.toThrow('broken');
  await until(
    async () =>
      (await h1.daemon.api('GET', '/metrics')).text.includes(
        'natswarm_troubles{kind="backup-failed"} 1',
      ),
    5_000,
    'the alert',
  );

  await shellIn(dataDirOf(home, 'twice'), 'echo damaged >origin');
  await expect(volume('restore', 'twice')).rejects.toThrow('--overwrite');
  await volume('restore', 'twice', '--overwrite');
  expect(read(home, 'twice', 'origin')).toBe('h3\n');
  await runsOn(home, 'twice');
});

test('on the bus, a restore with "to" leaves the former home alone', async () => {
  const home = await homeHost(hosts, h1, 'twice');
  const other = hosts.all.find((host) => host !== home)!;
  const programs = new Programs(h1);
  try {
    const twice = (await programs.letIn('restorer', 'admin')).volume('twice');
    expect(await twice.snapshots()).toMatchObject([{ Method: 'stop', Current: true }]);
    await shellIn(dataDirOf(home, 'twice'), 'echo newer >origin');
    await expect(twice.restore({ overwrite: true, snapshotId: 'a' } as object)).rejects.toThrow(
      'did you mean "snapshot"',
    );
    await twice.restore({ to: other.name, overwrite: true });
    expect([read(home, 'twice', 'origin'), read(other, 'twice', 'origin')]).toEqual([
      'newer\n',
      'h3\n',
    ]);
    await runsOn(other, 'twice');
  } finally {
    await programs.close();
  }
  await volume('prune', 'twice', '--force');
});

test('a prune keeps the source of a move whose target was pruned with the docker CLI', async () => {
  await fill(h2, 'pruned');
  await serve('pruned');
  await runsOn(h2, 'pruned');
  await volume('move', 'pruned', '--to=h3');
  await h1.mustDocker('service', 'scale', '--detach', 'pruned=0');
  await until(
    async () => (await h3.engine.docker('volume', 'rm', 'pruned')).code === 0,
    10_000,
    'the removal',
  );
  await expect(volume('prune', 'pruned', '--force')).rejects.toThrow('is missing on node h3');
  expect(await volume('ls', 'pruned')).toMatch(/h3 \(missing\).*h2 \(moved\)/);
  await volume('adopt', 'pruned', '--node=h2');
  await h1.mustDocker('service', 'scale', '--detach', 'pruned=1');
  await runsOn(h2, 'pruned');
  expect(read(h2, 'pruned', 'origin')).toBe('h2\n');
  await h1.mustDocker('service', 'rm', 'pruned');
});

test('the first pass of a move can be adopted when its source has lost power', async () => {
  const leader = await untilManagers(hosts.all);
  const [source, target] = hosts.all.filter((host) => host !== leader) as [Host, Host];
  await fill(source, 'rescued');
  // it ignores the signal, so the move waits after its first pass
  await serve('rescued', '--stop-signal=WINCH', '--stop-grace-period=5m');
  await runsOn(source, 'rescued');
  const moving = leader.daemon.natswarm({}, 'volume', 'move', 'rescued', '--to', target.name);
  await until(
    async () => (await volumeOn(leader, 'rescued')).Transfer?.Step === 'stop',
    10_000,
    'the first pass',
  );
  await source.powerOff();
  expect((await moving).code).toBe(1);
  expect(await mustRun(leader, 'volume', 'adopt', 'rescued', '--node', target.name)).toMatch(
    /Warning: .*inconsistent/,
  );
  await runsOn(target, 'rescued');
  expect(read(target, 'rescued', 'origin')).toBe(`${source.name}\n`);
  await powerOn(hosts, source);
  await leader.mustDocker('service', 'rm', 'rescued');
});

test('an import whose target loses power fails', async () => {
  const leader = await untilManagers(hosts.all);
  const target = hosts.all.find((host) => host !== leader)!;
  const command = `${process.execPath} ${builtEntry} volume import cut --to ${target.name} --host ${leader.daemon.socket}`;
  const importing = shellIn(
    leader.dir,
    `while head -c 100000 /dev/zero; do sleep 0.05; done | ${command}`,
  ).catch(String);
  await until(
    async () => Boolean((await volumeOn(leader, 'cut')).Transfer?.CopiedBytes),
    10_000,
    'the copy',
  );
  await target.powerOff();
  expect(await importing).toContain(`unchanged: node ${target.name} is down`);
  await powerOn(hosts, target);
});

test('a pinned task does not start on a volume that was removed, until it is released', async () => {
  const home = await homeHost(hosts, h1, 'twice');
  await h1.mustDocker('service', 'scale', '--detach', 'twice=0');
  await until(
    async () => (await home.engine.docker('volume', 'rm', 'twice')).code === 0,
    10_000,
    'the removal',
  );
  await h1.mustDocker('service', 'scale', '--detach', 'twice=1');
  await shows('twice', 'is missing on its node');
  await expect(volume('release', 'twice')).rejects.toThrow('--force');
  await volume('release', 'twice', '--force');
  await shows('twice', 'Running');
  await h1.mustDocker('service', 'rm', 'twice');
});

test.each(['source', 'target', 'leader'] as const)(
  'the %s loses power during a move',
  async (name) => {
    const leader = await untilManagers(hosts.all);
    const [source, target] = hosts.all.filter((host) => host !== leader) as [Host, Host];
    const victim = { source, target, leader }[name];
    const via = victim === leader ? source : leader;
    await fill(source, name, 'head -c 30000000 /dev/urandom >big; sha256sum big >sum');
    await serve(name);
    await runsOn(source, name);
    await hosts.throttle(target, 40_000);
    const moving = via.daemon.natswarm({}, 'volume', 'move', name, '--to', target.name);
    await until(
      async () => Boolean((await volumeOn(via, name)).Transfer?.CopiedBytes),
      10_000,
      'the copy',
    );
    await victim.powerOff();
    const result = await moving;
    await hosts.throttle(target, 0);
    await powerOn(hosts, victim);

    const home = await homeHost(hosts, via, name);
    expect({ home: home.name, ...result }).toMatchObject(
      victim === leader ? { home: target.name, code: 0 } : { home: source.name, code: 1 },
    );
    await runsOn(home, name);
    await shellIn(dataDirOf(home, name), 'sha256sum --check sum');
    const written = read(source, name, 'log');
    expect(read(home, name, 'log').startsWith(written)).toBe(true);
    await expect(containerOf(home === source ? target : source, name)).rejects.toThrow(
      'no container',
    );
    await until(
      async () => !/partial|staged|deleting/.test((await copiesOf(via, name)).join()),
      10_000,
      'the cleanup',
    );
    await via.mustDocker('service', 'rm', name);
  },
);
