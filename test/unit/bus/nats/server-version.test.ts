import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { serverFault } from '../../../../bus/nats/server-version.ts';

let dir: string;
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-version-'));
});
afterAll(() => rm(dir, { recursive: true }));

async function serverThatSays(words: string): Promise<string> {
  const file = join(dir, 'nats-server');
  await writeFile(file, `#!/bin/sh\necho '${words}'\n`, { mode: 0o755 });
  return file;
}

test.each(['2.9.25', '2.12', '2.12.4', '2.12.15', '2.14.5-RC.1', '2.15.0'])(
  'nats-server %s is refused, with what to install',
  async (version) => {
    const binary = await serverThatSays(`nats-server: v${version}`);
    expect(await serverFault(binary)).toMatch(
      /^nats-server 2\.[0-9.]+ \(.*\) is too old: install nats-server 2\.15\.1 or newer/,
    );
  },
);

test.each(['nats-server: v2.15.1', 'nats-server: v2.16.0', 'nats-server: v3.0', 'dev', ''])(
  'one that says "%s" is started',
  async (words) => {
    expect(await serverFault(await serverThatSays(words))).toBeUndefined();
  },
);

test('one that is missing shows at its start', async () => {
  expect(await serverFault(join(dir, 'nowhere'))).toBeUndefined();
});
