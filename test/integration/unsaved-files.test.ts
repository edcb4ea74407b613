// Files that a backup, a prune or a deploy could lose: on an inner disk, in a leftover copy, and in an earlier clone.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { type CommandResult, run, SLEEP } from '../support/engine.ts';
import { said } from '../support/swarm-hosts.ts';

let node: BackupNode;
beforeAll(async () => {
  node = await BackupNode.start();
});
afterAll(() => node?.stop());

/** Runs a script in the node's mount namespace. */
async function onNode(script: string): Promise<string> {
  const result = await run([...node.engine.enter, 'sh', '-ec', `cd ${node.engine.dir}; ${script}`]);
  if (result.code !== 0) throw new Error(said(result));
  return result.stdout.trim();
}

/** Deploys a service that mounts `./data` from the checkout. */
function deploy(stack: string, checkout: string, directories?: string): Promise<CommandResult> {
  const labels = { 'natswarm.directories': directories };
  const app = {
    image: SLEEP,
    stop_grace_period: '0s',
    volumes: ['./data:/data'],
    deploy: { labels, update_config: { monitor: '1s' } },
  };
  const file = join(node.engine.dir, checkout, 'compose.yaml');
  writeFileSync(file, JSON.stringify({ services: { app } }));
  const args = ['deploy', stack, '-c', file, '--resolve-image=never'];
  return node.daemon.natswarm({ timeoutMs: 180_000 }, ...args);
}

test('a backup keeps its snapshot and fails until the label lists or excludes an inner disk with files', async () => {
  const data = join(node.engine.dir, 'photos/data');
  const media = `${data}/media`;
  mkdirSync(data, { recursive: true });
  node.cheapRepositories(data, media);
  await onNode(`echo rows >${data}/table
    truncate -s 16M disk.img; mkfs.ext4 -q disk.img; mount -m -o loop disk.img ${media}`);
  const backUp = (path = data): Promise<string> => node.volume('backup', path, '--secret=restic');
  try {
    expect(await deploy('photos', 'photos')).toMatchObject({ code: 0 });
    expect(await backUp()).toContain(`of ${data} omits ${media}, which is another file system`);

    await onNode(`echo photo >${media}/a`);
    await expect(backUp()).rejects.toThrow(`Add "${media}" to the service's label`);
    expect(await node.snapshots(data)).toHaveLength(2);
    const listed = await node.volume('ls');
    expect(listed).toContain('needs its own "natswarm volume backup"');
    expect(listed).not.toContain('is complete');

    expect(await deploy('photos', 'photos', `${media}=none`)).toMatchObject({ code: 0 });
    expect(await backUp()).not.toContain('omits');

    expect(await deploy('photos', 'photos', './data/media')).toMatchObject({ code: 0 });
    expect(await backUp()).not.toContain('omits');
    await backUp(media);
    await onNode(`echo damaged >${media}/a`);
    await node.volume('restore', media, '--overwrite');
    await node.untilRunning('photos_app', 60_000);
    const container = await node.container('photos_app');
    expect(await node.engine.mustDocker('exec', container, 'cat', '/data/media/a')).toBe('photo');
  } finally {
    await onNode(`umount --lazy ${media}`);
  }
});

test('a prune keeps a copy with files while the live volume has only empty directories', async () => {
  node.cheapRepositories('db');
  await node.serve('db', 'mkdir $(seq 256); echo rows >7/table');
  await node.volume('backup', 'db', '--secret=restic');
  await node.volume('restore', 'db', '--overwrite');
  await node.shell('db', 'rm 7/table');
  const refusal = await node.volume('prune', 'db', '--force').catch(String);
  expect(refusal).toContain('only empty directories were found in volume db');

  const [, advice = ''] = /"natswarm volume (adopt .*?)"/.exec(refusal) ?? [];
  await node.volume(...advice.split(' '));
  expect(await node.shell('db', 'cat 7/table')).toBe('rows');
  expect(await node.volume('prune', 'db', '--force')).toContain(': deleted');
});

test('a deploy from a second clone is refused although Git tracks data/README.md', async () => {
  await onNode(`git init -q first; cd first; mkdir data; echo text >data/README.md; git add .
    git -c user.name=a -c user.email=a@example.com commit -qm files; git clone -q . ../second`);
  expect(await deploy('shop', 'first')).toMatchObject({ code: 0 });
  await onNode('echo rows >first/data/table');
  const container = await node.container('shop_app');

  expect(await deploy('shop', 'second')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`the data is in ${node.engine.dir}/first/data`),
  });
  expect(await node.container('shop_app')).toBe(container);

  await onNode('cp first/data/table second/data');
  expect(await deploy('shop', 'second')).toMatchObject({ code: 0 });
});
