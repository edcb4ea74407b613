// Deploys and rollbacks of projects whose directories are replaced, deleted or linked.
// Each test has its own stack. They run concurrently, because most of their time is spent waiting for releases to prove stable.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { BackupNode } from '../support/backup-node.ts';
import { builtEntry } from '../support/daemon.ts';
import { type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { said } from '../support/swarm-hosts.ts';
import { shellIn } from '../support/volumes.ts';

let node: BackupNode;
let version01: string;
beforeAll(async () => {
  node = await BackupNode.start();
  version01 = releasedProgram('4b02f0cd', node.engine.dir);
  const output = `--output=${join(node.engine.dir, 'recovery.json')}`;
  await succeeds(natswarm(['recovery', 'enable', '--secret=restic', output]));
});
afterAll(() => node?.stop());

const natswarm = (args: readonly string[], entry = builtEntry): Promise<CommandResult> =>
  run([process.execPath, entry, ...args, `--host=unix://${node.daemon.socket}`], {
    timeoutMs: 180_000,
  });

async function succeeds(command: Promise<CommandResult>): Promise<string> {
  const result = await command;
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

/** Runs the `natswarm volume VERB` that a message advises. */
const follow = (message: string, verb: string, ...flags: string[]): Promise<string> =>
  node.volume(
    verb,
    ...(new RegExp(`"natswarm volume ${verb} (.*?)"`).exec(message)?.[1]?.split(' ') ?? []),
    ...flags,
  );

interface Deploying {
  /** A new one replaces the task. */
  readonly version?: number;
  readonly directories?: string;
  readonly entry?: string;
  readonly flags?: readonly string[];
}

/** A stack with one service, whose checkouts are in `root`. */
function project(stack: string, volumes: readonly string[] = ['./data:/data']) {
  const [root, service] = [join(node.engine.dir, stack), `${stack}_app`];
  mkdirSync(root);
  const tryDeploy = (
    checkout: string,
    { version = 1, directories, entry, flags = [] }: Deploying = {},
  ): Promise<CommandResult> => {
    const deploy = {
      labels: { 'natswarm.directories': directories },
      restart_policy: { delay: '1s' },
      update_config: { monitor: '1s' },
    };
    const app = {
      image: SLEEP,
      stop_grace_period: '0s',
      environment: { version },
      volumes,
      deploy,
    };
    const file = join(root, checkout, 'compose.yaml');
    writeFileSync(file, JSON.stringify({ services: { app } }));
    return natswarm(
      ['deploy', stack, '-c', file, '--resolve-image=never', '--timeout=40s', ...flags],
      entry,
    );
  };
  const container = (): Promise<string> => node.container(service);
  return {
    root,
    tryDeploy,
    container,
    deploy: (checkout: string, options?: Deploying) => succeeds(tryDeploy(checkout, options)),
    rollback: (to: number) => succeeds(natswarm(['release', 'rollback', stack, `${to}`])),
    shell: (script: string) => shellIn(root, script),
    async inApp(script: string): Promise<string> {
      await node.untilRunning(service, 60_000);
      return node.engine.mustDocker('exec', await container(), 'sh', '-c', script);
    },
    async tracked(): Promise<readonly LocalVolume[]> {
      const { body } = await node.daemon.api('GET', '/natswarm/volumes');
      return (body as LocalVolume[]).filter(({ Path }) => Path?.startsWith(`${root}/`));
    },
  };
}

test.concurrent('a deploy warns of what a new clone at the same path has replaced, if the service writes to it', async () => {
  const ci = project('ci', ['./data:/data', './db.json:/db.json', './conf:/conf:ro']);
  const clone = 'rm -rf 1; mkdir -p 1/data 1/conf; touch 1/data/README 1/conf/ini 1/db.json';
  node.cheapRepositories(...['data', 'db.json', 'conf'].map((name) => `${ci.root}/1/${name}`));
  await ci.shell(clone);
  await ci.deploy('1');
  await ci.inApp('echo rows >/data/table');
  await node.volume('backup', `${ci.root}/1/data`);
  // an editor gives the file another inode
  await ci.shell('sed -i s/a/b/ 1/db.json');
  expect(await ci.deploy('1', { version: 2 })).not.toMatch(/Warning|replaced/);

  await ci.shell(clone);
  // 0.2 has left no such note
  await ci.shell(`rm ${node.engine.dataRoot}/natswarm-directories/*.ci.1.data/*origin`);
  const output = await ci.deploy('1', { version: 2 });
  for (const name of ['data', 'db.json'])
    expect(output).toContain(`Warning: ${ci.root}/1/${name} was replaced`);
  expect(output).not.toContain('/conf');
  // The advice omits --overwrite, so that the user sees both copies before choosing one.
  await expect(follow(output, 'restore')).rejects.toThrow(/Snapshot .*add --overwrite/s);
  await follow(output, 'restore', '--overwrite');
  expect(await ci.inApp('cat /data/table')).toBe('rows');
  expect(await ci.deploy('1', { version: 3 })).not.toContain('data was replaced');

  // the task restarts between the clone and the deploy
  await ci.shell(clone);
  await node.engine.mustDocker('kill', await ci.container());
  await ci.inApp('true');
  expect(await ci.deploy('1', { version: 4 })).toContain(
    `${ci.root}/1/data was replaced on node one`,
  );
  expect(await ci.deploy('1', { version: 5 })).not.toContain('was replaced on node one');
});

test.concurrent('a deploy after one by 0.1, and a rollback, name both paths of a writable mount', async () => {
  const shop = project('moved', ['./data:/data', './conf:/conf:ro']);
  await shop.shell('mkdir 1 2');
  await shop.deploy('1', { entry: version01 });
  const warnings = (output: string): readonly string[] => output.match(/^Warning.*/gm) ?? [];
  const change = (from: number, to: number): unknown =>
    expect.stringMatching(`without ${shop.root}/${from}/data.* ${shop.root}/${to}/data`);
  expect(warnings(await shop.deploy('2'))).toEqual([change(1, 2)]);
  expect(warnings(await shop.rollback(1))).toEqual([change(2, 1)]);
});

test.concurrent('a task is not stopped for one that lacks its directory, and each advice leads out', async () => {
  const shop = project('wiped', ['./cache:/cache']);
  node.cheapRepositories(`${shop.root}/1/cache`);
  await shop.shell('mkdir -p 1/cache; echo page >1/cache/index');
  await shop.deploy('1');
  await shop.deploy('1', { version: 2 });
  const refusal = async (version: number): Promise<string> => {
    const state = async (): Promise<readonly string[]> => [
      await shop.container(),
      await node.daemon.mustDocker('service', 'inspect', '--format={{json .Spec}}', 'wiped_app'),
    ];
    const before = await state();
    await shop.shell('rm -rf 1/cache');
    const result = await shop.tryDeploy('1', { version });
    expect([result.code, await state()]).toEqual([1, before]);
    return result.stderr;
  };
  await node.volume('backup', `${shop.root}/1/cache`);
  const message = await refusal(3);
  expect(await shop.deploy('1', { version: 2 })).toContain('cache is missing');
  expect(said(await shop.tryDeploy('1', { version: 3, flags: ['--dry-run'] }))).toContain(
    'cache is missing',
  );
  await expect(shop.rollback(1)).rejects.toThrow('nothing was changed');
  await follow(message, 'restore');
  await shop.deploy('1', { version: 3 });
  expect(await shop.inApp('cat /cache/index')).toBe('page');

  await expect(follow(message, 'release', '--force')).rejects.toThrow('is running');
  await follow(await refusal(4), 'release', '--force');
  await shop.deploy('1', { version: 4 });
  expect(await shop.inApp('touch /cache/new; ls /cache')).toBe('new');
  await node.volume('backup', `${shop.root}/1/cache`, '--new-history');

  await shop.deploy('1', { version: 5 });
  expect(await refusal(6)).toContain('"./cache=none"');
  expect(await shop.deploy('1', { version: 6, directories: './cache=none' })).not.toContain(
    'cache',
  );
});

test.concurrent('a rollback stops no task for one whose mount is gone, even if that never had data', async () => {
  const shop = project('pruned', ['./conf:/conf:ro', './cache:/cache']);
  await shop.shell('mkdir 1 2');
  for (const checkout of ['1', '2']) await shop.deploy(checkout, { directories: './cache=none' });
  const container = await shop.container();
  await shop.shell('rm -r 1');
  const absent = (name: string): string => `${shop.root}/1/${name}, which no longer exists`;
  const refused = shop.rollback(1);
  for (const name of ['cache', 'conf']) await expect(refused).rejects.toThrow(absent(name));
  expect(await shop.container()).toBe(container);
  await shop.shell('mkdir -p 1/cache');
  // the node creates a tracked directory, so this rollback succeeds, as it did in 0.2
  expect((await shop.rollback(1)).match(/^Warning.*/gm)).toEqual([
    expect.stringContaining(absent('conf')),
  ]);
  await shop.inApp('touch /cache/page');
  expect(await shop.shell('ls 1/cache')).toBe('page');
});

const linkedCheckouts =
  'mkdir shared; echo rows >shared/table; for n in 1 2 3 4; do mkdir $n; ln -s ../shared $n/data; done';

test.concurrent('checkouts that link to the same directory share one record, which outlasts the first of them', async () => {
  const shop = project('linked');
  node.cheapRepositories(`${shop.root}/2/data`);
  await shop.shell(linkedCheckouts);
  await shop.deploy('1', { entry: version01 });
  expect(await shop.deploy('2')).not.toContain('Warning');
  expect(await shop.rollback(1)).not.toContain('Warning');
  expect(await shop.deploy('3')).not.toContain('Warning');
  const Path = `${shop.root}/2/data`;
  await node.volume('backup', Path);

  await shop.shell('rm -r 1 2');
  expect(await shop.deploy('4', { version: 2 })).not.toContain('Warning');
  expect(await shop.tracked()).toMatchObject([{ Path }]);
  for (const verb of ['backup', 'restore', 'snapshots'])
    await expect(node.volume(verb, `${shop.root}/shared`)).rejects.toThrow(`tracked as ${Path}`);
  await shop.inApp('echo more >>/data/table');
  await node.volume('backup', Path);
  expect(await node.frozenSeconds(await shop.container())).toHaveLength(1);
  expect(await node.snapshots(Path)).toHaveLength(2);
  await shop.inApp('echo damaged >/data/table');
  await node.volume('restore', Path, '--overwrite');
  expect(await shop.inApp('cat /data/table')).toBe('rows\nmore');
  expect(await shop.shell('cat shared/table')).toBe('rows\nmore');
  expect(existsSync(`${shop.root}/2`)).toBe(false);
});

test.concurrent('of several records for one directory, only that in use is backed up, and the others keep their snapshots', async () => {
  const shop = project('twice');
  const [first, second] = [`${shop.root}/1/data`, `${shop.root}/2/data`];
  node.cheapRepositories(first);
  await shop.shell(linkedCheckouts);
  await shop.deploy('1');
  await node.volume('backup', first);
  // as a deploy by 0.2 does
  await node.daemon.mustDocker(
    'service',
    'update',
    '--no-resolve-image',
    `--mount-add=type=bind,src=${second},dst=/data`,
    `--label-add=natswarm.directories=${second}`,
    'twice_app',
  );
  const container = await shop.container();
  expect(await shop.deploy('3')).not.toContain('Warning');
  expect(await shop.container()).toBe(container);
  const saved = async (): Promise<string> =>
    (await shop.tracked()).flatMap(({ Path, BackupJob }) => (BackupJob ? Path : [])).join();
  await until(async () => (await saved()) === second, 40_000, 'one backup job');
  await shop.inApp('echo damaged >/data/table');
  await node.volume('restore', second, `--source=${first}`, '--overwrite');
  expect(await shop.inApp('cat /data/table')).toBe('rows');
});

test.concurrent('a directory stays tracked after a rollback to a release of 0.1', async () => {
  const shop = project('old');
  node.cheapRepositories(`${shop.root}/1/data`);
  await shop.shell('mkdir -p 1/data 2; echo rows >1/data/table');
  await shop.deploy('1', { entry: version01 });
  for (const checkout of ['1', '2']) {
    await shop.deploy(checkout, { version: 2, flags: ['--allow-unsafe'] });
    await node.volume('backup', `${shop.root}/1/data`);
    await shop.rollback(1);
    await shop.inApp('echo damaged >/data/table');
    await node.volume('restore', `${shop.root}/1/data`, '--overwrite');
    expect(await shop.inApp('echo $version; cat /data/table')).toBe('1\nrows');
  }
});
