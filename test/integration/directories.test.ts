// Bind-mounted directories and files of a project that is deployed on its server. The tests build on each other.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { directoryName } from '../../domain/orchestration/volume-placement/directories.ts';
import { BackupNode } from '../support/backup-node.ts';
import { type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { said } from '../support/swarm-hosts.ts';
import { shellIn } from '../support/volumes.ts';

let node: BackupNode;
let project: string;
let outside: string;
beforeAll(async () => {
  node = await BackupNode.start();
  [project, outside] = [join(node.engine.dir, 'my_shop.v2'), join(node.engine.dir, 'srv')];
  for (const dir of [project, outside]) mkdirSync(dir);
  // the node creates the repository of settings.ini itself
  node.cheapRepositories(`${project}/data`, `${project}/export`, outside, 'shared');
  await shellIn(
    project,
    `echo v1 >settings.ini; mkdir data; echo rows >data/table; ln -s ${outside} data/out; chown 999:70 data`,
  );
  await shellIn(outside, 'echo foreign >file');
});
afterAll(() => node?.stop());

const natswarm = (...args: string[]): Promise<CommandResult> =>
  node.daemon.natswarm({ timeoutMs: 180_000 }, ...args);

async function deploy(labels: object = {}, dir = project, ...flags: string[]): Promise<string> {
  const volumes = [
    './data:/data',
    './settings.ini:/settings.ini',
    './export:/export',
    `${outside}:/srv`,
    'shared:/shared',
  ];
  const app = {
    image: SLEEP,
    stop_grace_period: '0s',
    volumes,
    deploy: { labels, restart_policy: { delay: '1s' } },
  };
  const file = join(dir, 'compose.yaml');
  writeFileSync(
    file,
    JSON.stringify({ services: { app }, volumes: { shared: { external: true } } }),
  );
  const result = await natswarm('deploy', 'shop', '-c', file, '--resolve-image=never', ...flags);
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

const inApp = async (script: string): Promise<string> => {
  await node.untilRunning('shop_app', 60_000);
  return node.engine.mustDocker('exec', await node.container('shop_app'), 'sh', '-c', script);
};

test('the deploy refuses a missing external volume, and warns of a path outside of the project', async () => {
  await expect(deploy()).rejects.toThrow('"docker volume create shared"');
  await node.daemon.mustDocker('volume', 'create', 'shared');
  const output = await deploy();
  expect(output).toContain(`Add "natswarm.directories: ${outside}" to its deploy.labels`);
  expect(output).not.toContain(`writes to ${project}`);
});

test('recovery covers the project, and --strict fails until the other path is listed', async () => {
  const enabled = await natswarm(
    'recovery',
    'enable',
    '--secret=restic',
    `--output=${join(node.engine.dir, 'recovery.json')}`,
  );
  expect(enabled).toMatchObject({ code: 0 });
  for (const name of ['data', 'settings.ini', 'export'])
    expect(enabled.stdout).toMatch(new RegExp(`${project}/${name} +pause +ok`));
  expect((await natswarm('recovery', 'status')).code).toBe(0);
  expect(await natswarm('recovery', 'status', '--strict')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${outside} (shop_app)`),
  });
  expect(said(await natswarm('doctor'))).toContain(`${outside} (shop_app)`);

  const container = await node.container('shop_app');
  expect(await node.frozenSeconds(container)).toHaveLength(1);
  expect(await deploy({ 'natswarm.directories': `${outside}=live` })).not.toContain('Warning');
  expect(await node.container('shop_app')).toBe(container);
  await until(
    async () => (await natswarm('recovery', 'status')).stdout.includes(`${outside} `),
    10_000,
    'its job',
  );
  expect((await natswarm('recovery', 'backup')).stdout).toMatch(new RegExp(`${outside} +live +ok`));
  expect((await natswarm('recovery', 'status', '--strict')).code).toBe(0);
});

test('a verification starts the service on copies of the directory and the file', async () => {
  await shellIn(project, 'echo newer >data/table; echo v2 >settings.ini');
  const check = '--check=grep -q rows /data/table && grep -q v1 /settings.ini && [ -L /data/out ]';
  expect(await node.volume('verify', `${project}/data`, check)).toContain('check command passed');
});

test('a restore goes to the same path, and keeps what it replaces', async () => {
  await expect(node.volume('restore', `${project}/data`)).rejects.toThrow('--overwrite');
  for (const name of ['data', 'settings.ini'])
    await node.volume('restore', `${project}/${name}`, '--overwrite');
  expect(await inApp('cat /data/table /settings.ini; stat -c %u:%g /data')).toBe(
    'rows\nv1\n999:70',
  );
  for (const [name, path, newer] of [
    ['data', 'data/table', 'newer'],
    ['settings.ini', 'settings.ini', 'v2'],
  ] as const) {
    const { Volume } =
      (await node.get(directoryName(`${project}/${name}`))).Copies.find(
        ({ State }) => State === 'replaced',
      ) ?? {};
    await node.volume('adopt', `${project}/${name}`, '--node=one', `--copy=${Volume}`);
    expect(await shellIn(project, `cat ${path}`)).toBe(newer);
    expect(await node.volume('prune', `${project}/${name}`, '--force')).toContain(': deleted');
  }
  expect(await shellIn(project, `cat data/table ${outside}/file; ls -A`)).toBe(
    'newer\nforeign\ncompose.yaml\ndata\nexport\nsettings.ini',
  );
});

test('a service waits if its directory was created again, but not for one that it has emptied, or that never had data', async () => {
  await inApp('rm /srv/file');
  await shellIn(project, 'rm -r data export; mkdir -p data/sub; touch data/.gitkeep');
  await node.engine.mustDocker('kill', await node.container('shop_app'));
  const errors = (): Promise<string> =>
    node.daemon.mustDocker('service', 'ps', '--no-trunc', '--format={{.Error}}', 'shop_app');
  await until(
    async () => (await errors()).includes(`${project}/data is missing on its node one`),
    60_000,
    'the wait',
  );
  expect(await node.container('shop_app')).toBe('');
  await node.volume('restore', `${project}/data`);
  expect(await inApp('cat /data/table; ls /export /srv')).toBe('rows\n/export:\n\n/srv:');
});

test('a backup fails while the service writes to a directory that was replaced', async () => {
  await shellIn(project, 'mv data old; cp -a old data');
  await expect(node.volume('backup', `${project}/data`)).rejects.toThrow('has other files than');
  await shellIn(project, 'rm -r data; mv old data; sed -i s/v/V/ settings.ini');
  await node.volume('backup', `${project}/settings.ini`);
  await inApp('echo more >>/settings.ini');
  await shellIn(project, 'touch settings.ini');
  const refusal = (): Promise<string> =>
    node.volume('backup', `${project}/settings.ini`).then(() => 'backed up', String);
  expect(await refusal()).toContain('has other files than');
  // the node's file is now younger than the container's last write
  await shellIn(project, 'cp settings.ini copy; mv copy settings.ini');
  await shellIn(project, 'mv data old; cp -a old data');
  const [, advice = ''] = /"docker (exec .*) >saved.tar"/.exec(await refusal()) ?? [];
  expect(await node.engine.mustDocker(...advice.split(' '))).toContain('more\n');
  expect(advice.split(' ')).toContain('/data');
  await shellIn(project, 'rm -r data; mv old data');
});

test('a deploy that may start a service without its data says so', async () => {
  const checkout = join(node.engine.dir, 'checkout');
  mkdirSync(checkout);
  await shellIn(checkout, 'echo v1 >settings.ini');
  const left = (dir: string): string => `app starts without ${dir}/data on node one`;
  await expect(deploy({}, checkout)).rejects.toThrow(`the data is in ${project}/data`);
  expect(await deploy({}, checkout, '--allow-unsafe')).toContain(left(project));
  expect(await deploy({}, checkout)).not.toContain('starts without');

  await node.daemon.mustDocker('service', 'rm', 'shop_app');
  await shellIn(project, 'rm -r data');
  const output = await deploy();
  expect(output).toContain(left(checkout));
  expect(output).toContain(
    `Get its data back with "natswarm volume restore ${project}/data --overwrite"`,
  );
});

test('a task is warned if its directory is replaced before its data was noticed', async () => {
  await inApp('echo early >/export/file');
  await shellIn(project, 'rm -r export; mkdir export');
  await node.engine.mustDocker('kill', await node.container('shop_app'));
  const errors = (): Promise<string> =>
    node.daemon.mustDocker('service', 'ps', '--no-trunc', '--format={{.Error}}', 'shop_app');
  await until(
    async () => (await errors()).includes(`volume ${project}/export `),
    60_000,
    'the warning',
  );
  expect(await deploy()).toContain('has started empty');
});

test('a directory on another disk is restored there', async () => {
  const disk = join(node.engine.dir, 'disk');
  const onNode = async (script: string): Promise<string> =>
    said(await run([...node.engine.enter, 'sh', '-ec', script]));
  await onNode(`mount -m -t tmpfs disk ${disk}; mkdir ${disk}/media; echo photo >${disk}/media/a`);
  await node.daemon.mustDocker(
    ...'service create --detach --no-resolve-image --stop-grace-period=0s --name=media'.split(' '),
    `--mount=type=bind,src=${disk}/media,dst=/media`,
    `--label=natswarm.directories=${disk}/media`,
    SLEEP,
  );
  node.cheapRepositories(`${disk}/media`);
  await node.untilRunning('media');
  await node.volume('backup', `${disk}/media`, '--secret=restic');
  await onNode(`echo damaged >${disk}/media/a`);
  await node.volume('restore', `${disk}/media`, '--overwrite');
  expect(await onNode(`cat ${disk}/media/a ${disk}/.media.natswarm-*/_data/a`)).toBe(
    'photo\ndamaged',
  );
  await node.volume('prune', `${disk}/media`, '--force');
  expect(await onNode(`ls -A ${disk}`)).toBe('media');
});

test('a link to a system directory is neither backed up nor replaced', async () => {
  await shellIn(node.engine.dir, 'ln -s /var/log system');
  const link = join(node.engine.dir, 'system');
  await node.daemon.mustDocker(
    ...'service create --detach --no-resolve-image --stop-grace-period=0s --name=linked'.split(' '),
    `--mount=type=bind,src=${link},dst=/log,readonly`,
    `--label=natswarm.directories=${link}`,
    SLEEP,
  );
  await node.untilRunning('linked');
  await expect(node.volume('backup', link, '--secret=restic')).rejects.toThrow('system directory');
  await expect(node.volume('restore', link, '--source=nothing', '--overwrite')).rejects.toThrow(
    'system directory',
  );
});
