// Recovery on three managers whose volumes are all on h3: labels, verification, and the loss of h3. The tests build on each other.

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { VolumeSnapshot } from '../../domain/interface/operations/local-volume.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import type { Host, Hosts } from '../support/hosts.ts';
import { build, markOf } from '../support/images.ts';
import { cheapenKeys } from '../support/restic-keys.ts';
import { containerOf, said, untilManagers } from '../support/swarm-hosts.ts';
import {
  dataDirOf,
  homeHost,
  mustRun,
  shellIn,
  threeManagers,
  volumeOn,
} from '../support/volumes.ts';

const password = 'repository-key';
/** It passes when the test lets it. */
const heldCheck = '--check=touch /tmp/checking; test -e /tmp/go';

let hosts: Hosts;
/** It has the repositories. */
let h1: Host;
/** It runs no task, so its containers and volumes are those of a verification. */
let h2: Host;
let h3: Host;
let mark: string;

const labels: Record<string, Labels> = {
  data: { 'natswarm.backup.keep': 'last=1', 'natswarm.backup.check.timeout': '5m' },
  pictures: {},
  thumbnails: {},
  stopped: { 'natswarm.backup': 'stop', 'natswarm.backup.schedule': '0 5 1 1 *' },
  cache: { 'natswarm.backup': 'none' },
};
const services: Record<string, object> = {};

async function deploy(): Promise<void> {
  const file = join(h3.dir, 'compose.yaml');
  const volumes = Object.entries(labels).map(([name, own]) => [name, { labels: own }] as const);
  await writeFile(file, JSON.stringify({ services, volumes: Object.fromEntries(volumes) }));
  await mustRun(h3, 'deploy', 'shop', '--resolve-image=never', '--file', file);
}

async function startRepository(): Promise<void> {
  const server = ['restic-rest-server', '--no-auth', `--path=${join(h1.dir, 'backups')}`];
  // it ends with its host
  void h1.exec(server, { timeoutMs: 3_600_000 }).catch(() => undefined);
  await h1.allow(8000);
  const probe = ['busybox', 'nc', h1.ip, '8000', '-e', 'true'];
  await until(async () => (await h2.net(probe)).code === 0, 10_000, 'the REST server');
  const input = `RESTIC_REPOSITORY=rest:http://${h1.ip}:8000\nRESTIC_PASSWORD=${password}\n`;
  await h1.daemon.dockerWith({ input }, 'secret', 'create', 'restic', '-');
}

const cheapenNewKeys = (): void =>
  cheapenKeys(join(h1.dir, 'backups'), password, join(hosts.dir, 'recovery.json'));

async function onlyOnH3(work: () => Promise<unknown>): Promise<void> {
  const set = async (availability: string): Promise<void> => {
    for (const { name } of [h1, h2])
      await h1.mustDocker('node', 'update', `--availability=${availability}`, name);
  };
  await set('pause');
  await work();
  await set('active');
}

beforeAll(async () => {
  hosts = await threeManagers();
  [h1, h2, h3] = hosts.all as [Host, Host, Host];
  await startRepository();
  mark = await build(h3, 'gallery:1');
  const shared = join(hosts.dir, 'shared');
  await mkdir(shared);
  Object.assign(services, {
    db: { image: SLEEP, volumes: ['data:/data', 'cache:/cache', `${shared}:/shared`] },
    gallery: { image: 'gallery:1', volumes: ['pictures:/pictures', 'thumbnails:/thumbnails'] },
    queue: { image: SLEEP, volumes: ['stopped:/stopped'] },
  });
  await onlyOnH3(deploy);
  for (const name of Object.keys(labels)) await fill(name, `first ${name}`);
  const output = `--output=${join(hosts.dir, 'recovery.json')}`;
  await mustRun(h1, 'recovery', 'enable', '--secret=restic', output);
  cheapenNewKeys();
});
afterAll(() => hosts?.down());

const fill = (name: string, text: string): Promise<void> =>
  writeFile(join(dataDirOf(h3, `shop_${name}`), 'table'), text);
const volume = (...args: string[]): Promise<string> => mustRun(h1, 'volume', ...args);
const snapshots = async (name: string): Promise<readonly VolumeSnapshot[]> =>
  JSON.parse(await volume('snapshots', name, '--format=json')) as VolumeSnapshot[];
const status = (): Promise<CommandResult> => h1.daemon.natswarm({}, 'recovery', 'status');
const jobOf = async (name: string): Promise<string | undefined> =>
  (await volumeOn(h1, name)).BackupJob;
const isAlerting = async (): Promise<boolean> =>
  /^natswarm_troubles\{kind="backup-failed"\} [1-9]/m.test(
    (await h1.daemon.api('GET', '/metrics')).text,
  );

async function scheduleOf(name: string): Promise<string> {
  const format = '--format={{index .Spec.Labels "natswarm.schedule"}}';
  return (await h1.docker('service', 'inspect', format, (await jobOf(name)) ?? '')).stdout.trim();
}

async function untilClean({ engine, name }: Host): Promise<void> {
  const isClean = async (): Promise<boolean> =>
    (await engine.mustDocker('ps', '-aq')) + (await engine.mustDocker('volume', 'ls', '-q')) === '';
  await until(isClean, 20_000, `the removal of the copy on ${name}`);
}

/** Starts a verification on h2, and waits until its check runs. `result` has the command's output or error. */
async function holdCheck(via = h1): Promise<{ container: string; result: Promise<string> }> {
  const args = ['volume', 'verify', 'shop_data', '--node=h2', heldCheck];
  const result = mustRun(via, ...args).catch(String);
  let container = '';
  const isChecking = async (): Promise<boolean> => {
    container = await h2.engine.mustDocker('ps', '-q');
    return (await h2.engine.docker('exec', container, 'ls', '/tmp/checking')).code === 0;
  };
  await until(isChecking, 30_000, 'the check');
  return { container, result };
}

describe('coverage', () => {
  test('labels set the method and the schedule, or exclude a volume', async () => {
    expect(await snapshots('shop_data')).toMatchObject([{ Method: 'pause' }]);
    // `enable` stops no service
    await volume('backup', 'shop_stopped');
    expect(await snapshots('shop_stopped')).toMatchObject([{ Method: 'stop' }]);
    expect(await scheduleOf('shop_stopped')).toBe('0 5 1 1 *');
    expect(await jobOf('shop_cache')).toBeUndefined();
    expect(await shellIn(h1.dir, 'ls backups')).not.toContain('shop_cache');
  });

  test('the status lists what is not covered', async () => {
    const { code, stdout } = await status();
    const [, uncovered] = stdout.split(/not covered/i);
    expect(uncovered).toContain(join(hosts.dir, 'shared'));
    expect(uncovered).toContain('shop_cache');
    expect(uncovered).not.toContain('shop_data');
    expect(code).toBe(0);
  });

  test('changed labels apply without restarting a task', async () => {
    const before = await containerOf(h3, 'shop_queue');
    labels['stopped'] = { 'natswarm.backup.schedule': '0 6 1 1 *' };
    await deploy();
    const hasChanged = async (): Promise<boolean> =>
      (await scheduleOf('shop_stopped')) === '0 6 1 1 *';
    await until(hasChanged, 10_000, 'the new schedule');
    await volume('backup', 'shop_stopped');
    expect((await snapshots('shop_stopped')).at(-1)?.Method).toBe('pause');
    expect(await containerOf(h3, 'shop_queue')).toBe(before);
  });

  test('a volume that is created later gets a job', async () => {
    labels['later'] = {};
    services['later'] = { image: SLEEP, volumes: ['later:/later'] };
    await onlyOnH3(deploy);
    await until(async () => (await jobOf('shop_later')) !== undefined, 10_000, 'the job');
    await fill('later', 'first later');
    await volume('backup', 'shop_later');
    cheapenNewKeys();
    expect(await snapshots('shop_later')).toMatchObject([{ Method: 'pause' }]);
  });
});

describe('verification', () => {
  test('it runs on another node, on the backup, and leaves nothing', async () => {
    await fill('data', 'not backed up');
    const since = `--since=${Date.now() / 1_000}`;
    await volume('verify', 'shop_data', '--check=grep first /data/table');
    const createdOn = ({ engine }: Host): Promise<string> =>
      engine.mustDocker('events', since, `--until=${Date.now() / 1_000}`, '--filter=event=create');
    expect(await createdOn(h3)).toBe('');
    expect((await createdOn(h1)) + (await createdOn(h2))).toMatch(
      /volume create[^]*container create/,
    );
    await Promise.all([h1, h2].map(untilClean));
  });

  test('the check has no network, live volume, writable host path or repository password', async () => {
    const { container, result } = await holdCheck();
    const inside = (script: string): Promise<string> =>
      h2.engine.mustDocker('exec', container, 'sh', '-c', script);
    expect(await inside('ls /sys/class/net')).toBe('lo');
    expect(await h2.engine.mustDocker('volume', 'ls', '-q')).not.toMatch(/^shop_(data|cache)$/m);
    await inside('touch /shared/written; :');
    expect(await shellIn(hosts.dir, 'ls shared')).toBe('');
    expect(await inside('env; find /run /var -type f -exec cat {} +; :')).not.toContain(password);
    expect(await h2.engine.mustDocker('inspect', container)).not.toMatch(/repository-key|restic/);
    await inside('touch /tmp/go');
    expect(await result).toContain('the check command passed');
    await untilClean(h2);
  });

  test('it survives a change of the leader', async () => {
    let leader = await untilManagers(hosts.all);
    while (leader === h2) {
      await h2.stopDaemon();
      await h2.startDaemon();
      leader = await untilManagers(hosts.all);
    }
    const { container, result } = await holdCheck(h2);
    await leader.stopDaemon();
    await leader.startDaemon();
    await untilManagers(hosts.all);
    await h2.engine.mustDocker('exec', container, 'touch', '/tmp/go');
    expect(await result).toContain('the check command passed');
    await untilClean(h2);
  });

  test('a daemon that was killed during the check removes the copy, and the test begins again', async () => {
    const { container, result } = await holdCheck();
    await h2.killDaemon();
    await h2.startDaemon();
    await untilManagers(hosts.all);
    const letPass = async (): Promise<boolean> => {
      const id = await h2.engine.mustDocker('ps', '-q');
      return (
        id !== container && (await h2.engine.docker('exec', id, 'touch', '/tmp/go')).code === 0
      );
    };
    await until(letPass, 120_000, 'another check');
    expect(await result).toContain('the check command passed');
    await untilClean(h2);
  });

  test('retention keeps the last snapshot that passed, until a later one passes', async () => {
    const ids = async (): Promise<readonly string[]> =>
      (await snapshots('shop_data')).map(({ ID }) => ID);
    // the previous tests have verified the only snapshot
    const [passed] = await ids();
    for (const _ of [1, 2]) await volume('backup', 'shop_data');
    expect(await ids()).toEqual([passed, expect.any(String)]);
    await volume('verify', 'shop_data', '--check=test -s /data/table');
    await fill('data', 'first data');
    await volume('backup', 'shop_data');
    const kept = await ids();
    expect(kept).toHaveLength(2);
    expect(kept).not.toContain(passed);
  });

  test('a damaged pack file fails it, raises an alert and fails the status', async () => {
    expect([await isAlerting(), (await status()).code]).toEqual([false, 0]);
    const repository = join(h1.dir, 'backups/shop_stopped');
    await shellIn(dataDirOf(h3, 'shop_stopped'), 'head -c 200000 /dev/urandom >large');
    await volume('backup', 'shop_stopped');
    const pack = join(repository, await shellIn(repository, 'find data -type f -size +100k'));
    const intact = await readFile(pack);
    await writeFile(pack, Buffer.from(intact).fill(0, 1_000, 1_016));
    await expect(volume('verify', 'shop_stopped')).rejects.toThrow('does not restore');
    await until(isAlerting, 10_000, 'the alert');
    const failed = await status();
    expect([failed.code, said(failed)]).toEqual([1, expect.stringMatching(/shop_stopped.*failed/)]);
    await Promise.all([h1, h2].map(untilClean));

    await writeFile(pack, intact);
    await volume('verify', 'shop_stopped');
    await until(async () => !(await isAlerting()), 10_000, 'the end of the alert');
    expect((await status()).code).toBe(0);
  });

  test('it runs on a schedule, with the check of the label', async () => {
    const row = async (): Promise<string> =>
      /^.*shop_later.*$/m.exec((await status()).stdout)?.[0] ?? '';
    expect(await row()).not.toContain('check');
    labels['later'] = {
      'natswarm.backup.verify.schedule': '*/15 * * * * *',
      'natswarm.backup.check': 'grep first /later/table',
    };
    await deploy();
    const isChecked = async (): Promise<boolean> =>
      (await volumeOn(h1, 'shop_later')).LastVerification !== undefined &&
      (await row()).includes('check');
    await until(isChecked, 40_000, 'the verification');
    labels['later'] = {};
    await deploy();
    await Promise.all([h1, h2].map(untilClean));
  });
});

test('after the loss of a node, one command restores its volumes and the image that only it had', async () => {
  await mustRun(h1, 'recovery', 'backup');
  for (const { engine } of [h1, h2]) await engine.docker('image', 'rm', '--force', 'gallery:1');
  await h3.powerOff();
  const isDown = async (): Promise<boolean> =>
    (await h1.docker('node', 'inspect', '--format={{.Status.State}}', 'h3')).stdout.includes(
      'down',
    );
  await until(isDown, 30_000, 'h3 to be down');
  const { code, stderr } = await h1.daemon.natswarm({}, 'volume', 'restore', '--from=h3');
  expect([code, stderr.match(/\w+(?= was not restored)/g)]).toEqual([1, ['shop_cache']]);

  for (const name of ['data', 'pictures', 'thumbnails', 'stopped', 'later']) {
    const home = await homeHost(hosts, h1, `shop_${name}`);
    expect([home === h3, await shellIn(dataDirOf(home, `shop_${name}`), 'cat table')]).toEqual([
      false,
      `first ${name}`,
    ]);
  }
  const home = await homeHost(hosts, h1, 'shop_pictures');
  expect((await homeHost(hosts, h1, 'shop_thumbnails')).name).toBe(home.name);
  await until(
    () => containerOf(home, 'shop_gallery').then(Boolean, () => false),
    30_000,
    'the gallery',
  );
  expect(await markOf(home, await containerOf(home, 'shop_gallery'))).toBe(mark);
  expect(hosts.all.map(({ daemon }) => daemon.log()).join()).not.toContain(password);
});
