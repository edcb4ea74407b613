// `pause` backups of real databases under writes: every copy is consistent and has what was acknowledged before it.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { acknowledgedIn, buildDatabase, mariadb, postgres, sqlite } from '../support/databases.ts';
import { until } from '../support/engine.ts';

/** One into an empty repository, and one that builds on it. */
const backups = 2;
const databases = { postgres: postgres(), mariadb: mariadb(), sqlite: sqlite() };

let node: BackupNode;
beforeAll(async () => {
  node = await BackupNode.start();
  for (const [name, database] of Object.entries(databases))
    await buildDatabase(node.engine, database, name);
});
afterAll(() => node?.stop());

async function serve(name: string, image: string, mount: string): Promise<string> {
  node.cheapRepositories(name);
  const flags = `--name=${name} --label=natswarm.volumes=pinned --mount=src=${name},${mount}`;
  const create = `service create --detach --no-resolve-image --stop-grace-period=0s ${flags}`;
  await node.daemon.mustDocker(...create.split(' '), image);
  await node.untilRunning(name);
  const container = await node.container(name);
  const isReady = async (): Promise<boolean> =>
    (await node.engine.docker('exec', container, 'sh', '-c', 'echo "select 1;" | /sql')).code === 0;
  await until(isReady, 20_000, `${name} to accept queries`);
  return container;
}

const backUp = (name: string): Promise<string> =>
  node.volume('backup', name, '--secret=restic', '--pause');

describe.each(Object.entries(databases))('%s', (name, database) => {
  const mount = `dst=${database.dataDir}`;

  test(`${backups} backups under writes pass the database's own check`, async () => {
    const container = await serve(name, name, mount);
    await node.engine.mustDocker('exec', '--detach', container, '/write');
    let acknowledged = 0;
    for (let n = 0; n < backups; n++) {
      const before = acknowledged;
      const hasWritten = async (): Promise<boolean> =>
        (acknowledged = await acknowledgedIn(node.engine, container)) > before;
      await until(hasWritten, 10_000, 'writes');
      await backUp(name);
      await node.volume('verify', name, `--check=/check ${acknowledged}`);
    }
    expect(await node.container(name)).toBe(container);
    await node.daemon.mustDocker('service', 'rm', name);
  });
});

test('a valid backup of an empty database fails only the verification with a check', async () => {
  const label = 'volume-label=natswarm.backup.check.timeout=15s';
  await serve('empty', 'postgres', `dst=${databases.postgres.dataDir},${label}`);
  await backUp('empty');
  await node.volume('verify', 'empty');
  await expect(node.volume('verify', 'empty', '--check=/check 1')).rejects.toThrow(
    'relation "entries" does not exist',
  );
});
