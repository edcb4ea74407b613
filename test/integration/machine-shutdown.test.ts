import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { isShuttingDown } from '../../daemon/systemd.ts';

test.each([
  ['systemd ends the machine', 'echo stopping; exit 1', true, true],
  ['systemd does not', 'echo degraded; exit 1', true, false],
  ['systemctl is not installed', undefined, true, false],
  ['systemd does not run: nobody is asked', 'echo stopping; exit 1', false, false],
])('whether the machine is on its way to its end: %s', async (_, script, isManaged, is) => {
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-systemctl-'));
  const program = join(dir, 'systemctl');
  try {
    if (script !== undefined) {
      await writeFile(program, `#!/bin/sh\n${script}\n`);
      await chmod(program, 0o755);
    }
    expect(await isShuttingDown({ systemctl: program, isManaged })).toBe(is);
  } finally {
    await rm(dir, { recursive: true });
  }
});
