// `natswarm backup` is the first step of an upgrade, so it works with the daemon of every release.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { decodeCheckpoint } from '../../actors/manager/replica/checkpoint.ts';
import { parseUnlockKey } from '../../pki/mod.ts';
import { openBackup } from '../../workflows/recovery/state-backup.ts';
import { startDaemon } from '../support/daemon.ts';
import { type Engine, SLEEP, startEngine } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { releases } from '../support/releases.ts';

let engine: Engine;
beforeAll(async () => {
  engine = await startEngine({ name: 'released-backup' });
});
afterAll(() => engine?.stop());

test.each(releases)('a swarm of %s is backed up', async (release) => {
  const daemon = await startDaemon(engine, { entry: releasedProgram(release, engine.dir) });
  try {
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    const create = 'service create --detach --no-resolve-image --replicas=0 --name=web';
    await daemon.mustDocker(...create.split(' '), SLEEP);
    const [file, keyFile] = [join(daemon.dir, 'backup'), join(daemon.dir, 'key')];
    expect(await daemon.natswarm({}, 'backup', file, '--key-file', keyFile)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('1 nodes, 1 services'),
    });
    const parsed = parseUnlockKey(readFileSync(keyFile, 'utf8').trim());
    if (!parsed.ok) throw new Error('the key file is invalid');
    const { objects } = decodeCheckpoint(openBackup(readFileSync(file), parsed.key).data);
    expect(objects.service).toMatchObject([{ spec: { Name: 'web' } }]);
  } finally {
    await daemon.stop();
  }
});
