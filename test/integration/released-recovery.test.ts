// What each release stores outside of the swarm's state: its snapshots of volumes, its recovery file, and the backups that the file leads to.

import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { readState } from '../../workflows/recovery/read-backups.ts';
import { parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { launch } from '../../storage/volumes/programs.ts';
import { BackupNode } from '../support/backup-node.ts';
import { builtEntry } from '../support/daemon.ts';
import { run, until } from '../support/engine.ts';
import { releasesOfTier } from '../support/extended.ts';
import { releasedProgram } from '../support/released-program.ts';
import { releases } from '../support/releases.ts';
import { cheapenKeys } from '../support/restic-keys.ts';
import { said } from '../support/swarm-hosts.ts';

/** From 8 MB on, 0.2.0 copies only the changed files, and takes the others from its first pass. */
const fill = `mkdir sub; for name in still sub/changed gone; do head -c 9000000 /dev/urandom >$name; done
  ln still link; ln -s still symlink; chown 70:71 sub; chmod 750 sub`;
const change = 'echo more >>sub/changed; mv sub renamed; rm gone; echo new >new';
const contents = String.raw`find . ! -name log -printf '%p %y %m %U:%G %n %l\n' | sort; find . -type f ! -name log | sort | xargs sha256sum`;
/** Changes the volume during its backup, too. */
const writer = 'n=0; while n=$((n + 1)); do echo $n >>/data/log; sleep 0.1; done';

/** The first release that backed up volumes. It had no recovery file yet. */
const firstWithBackups = '60a07b41';

describe.each(releasesOfTier(releases.slice(releases.indexOf(firstWithBackups))))(
  '%s',
  (commit) => {
    const hasRecovery = commit !== firstWithBackups;
    /** The contents of the volume `large` at each of its backups. */
    const backedUp: string[] = [];
    let dir: string;
    let file: string;
    let node: BackupNode;

    beforeAll(async () => {
      dir = mkdtempSync(join(tmpdir(), 'natswarm-released-'));
      file = join(dir, 'recovery.json');
      const entry = join(dir, 'natswarm.mjs');
      symlinkSync(releasedProgram(commit, dir), entry);
      node = await BackupNode.start(entry);
      const released = async (line: string, ...more: string[]): Promise<string> => {
        const words = [...line.split(' '), ...more, `--host=unix://${node.daemon.socket}`];
        const result = await run([process.execPath, entry, ...words], { timeoutMs: 180_000 });
        expect(result).toMatchObject({ code: 0 });
        return said(result);
      };
      if (hasRecovery) {
        await node.serve('db', 'echo rows >table');
        // a run at 03:00 UTC would find the default schedule's snapshot among its own
        const later = `--schedule=0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
        await released(`recovery enable --secret=restic --output=${file}`, later);
      }
      await node.serve('large', 'touch log');
      await node.engine.mustDocker(
        'exec',
        '--detach',
        await node.container('large'),
        'sh',
        '-c',
        writer,
      );
      for (const script of [fill, change]) {
        backedUp.push(await node.shell('large', `${script}; ${contents}`));
        const method = hasRecovery ? '--pause' : '--stop';
        expect(await released(`volume backup large --secret=restic ${method}`)).not.toContain(
          'Warning',
        );
      }

      await node.daemon.signal('SIGTERM');
      cheapenKeys(node.repositories, 'x', file);
      rmSync(entry);
      symlinkSync(builtEntry, entry);
      await node.daemon.start();
      await until(() => node.snapshots('large').then(Boolean, () => false), 60_000, 'the upgrade');
    });
    afterAll(async () => {
      await node?.stop();
      rmSync(dir, { recursive: true });
    });

    test('each of its snapshots of a large volume that changes is restored whole', async () => {
      const restored: string[] = [];
      for (const { ID } of await node.snapshots('large')) {
        await node.volume('restore', 'large', '--overwrite', `--snapshot=${ID}`);
        restored.push(
          await node.shell('large', `[ -s log ]; seq $(wc -l <log) | cmp - log; ${contents}`),
        );
      }
      expect(restored).toEqual(backedUp);
    });

    if (!hasRecovery) return;

    test('its recovery file opens its backup of the state', async () => {
      const saved = await readState(
        parseRecoveryFile(readFileSync(file, 'utf8')),
        {
          path: 'restic',
          launch: (command, { scope, env = {} }) => launch(command, { scope, env }),
        },
        Date.now(),
      );
      expect(saved.store.serviceByName('db')).toBeDefined();
    });

    test('its snapshot of a volume is restored, and its backups continue', async () => {
      expect(await node.restored('db', 'cat table')).toBe('rows');
      await node.untilRunning('db');
      expect(
        await node.daemon.natswarm({ timeoutMs: 180_000 }, 'recovery', 'backup'),
      ).toMatchObject({
        code: 0,
        stdout: expect.not.stringContaining('outdated'),
      });
    });
  },
);
