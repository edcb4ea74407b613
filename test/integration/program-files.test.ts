// What the built program loads. An upgrade replaces its files while a daemon runs from them.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { withManager } from '../support/one-manager.ts';

test('a daemon needs none of its files after its start', async () => {
  const built = dirname(builtEntry);
  const program = join(dirname(built), `running-${process.pid}`, 'cmd');
  mkdirSync(program, { recursive: true });
  for (const name of readdirSync(built))
    if (/^(cli|part-.*)\.js$/.test(name)) cpSync(join(built, name), join(program, name));
  const remove = (): void => rmSync(dirname(program), { recursive: true, force: true });
  try {
    await withManager(
      'program-files',
      async ({ daemon }) => {
        remove();
        // loaded with the first request
        expect((await daemon.api('GET', '/metrics')).text).toContain('natswarm_command_seconds');
        await daemon.mustDocker('swarm', 'leave', '--force');
        await daemon.mustDocker('swarm', 'init');
        await daemon.mustDocker('service', 'create', '--detach', '--name', 'web', 'natswarm-test');
        expect(await daemon.mustDocker('service', 'ls')).toContain('web');
      },
      { netns: '', entry: join(program, 'cli.js') },
    );
  } finally {
    remove();
  }
});

test.each(['--help', 'daemon --help'])(
  '`natswarm %s` loads neither undici nor HTTP/2, which a plain import of node:http would',
  (args) => {
    const list = 'process.on("exit", () => console.error(process.moduleLoadList.join()))';
    const command = ['--import', `data:text/javascript,${list}`, builtEntry, ...args.split(' ')];
    const { status, stderr } = spawnSync(process.execPath, command, { encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, expect.stringContaining('NativeModule net,')]);
    expect(stderr).not.toMatch(/undici|NativeModule http2/);
  },
);
