import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { taskNameservers } from '../../../daemon/task-nameservers.ts';
import { ResolvFiles } from '../../../netplane/dns/resolv-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-nameservers-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('a task that edits its resolv.conf does not change the servers that the daemon asks', async () => {
  const task = { id: 't1', spec: { ContainerSpec: { Image: 'i' }, ForceUpdate: 0 } };
  const { resolvConf } = await new ResolvFiles({ resolvDir: dir }).write(
    task,
    '10.0.1.1',
    [],
    undefined,
  );
  writeFileSync(resolvConf, 'nameserver 192.0.2.1\n');
  expect(await taskNameservers(resolvConf)).toEqual(['10.0.1.1']);
});

test('a huge file yields three servers, and a pipe none', async () => {
  const [huge, pipe] = [join(dir, 'huge'), join(dir, 'pipe')];
  writeFileSync(huge, 'nameserver 192.0.2.1\n'.repeat(10));
  truncateSync(huge, 2 ** 32);
  expect(await taskNameservers(huge)).toHaveLength(3);
  execFileSync('mkfifo', [pipe]);
  expect(await taskNameservers(pipe)).toEqual([]);
});
