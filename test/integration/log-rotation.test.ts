// Followed logs that a real engine rotates while their reader is stalled.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { BASH, loadImages, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { RunningCommand } from '../support/running-command.ts';

let manager: OneManager;

beforeAll(async () => {
  manager = await startManager('log-rotation');
  await loadImages(manager.engine);
});
afterAll(() => manager?.stop());

const count = 300_000;
const lastLine = `| ${count}\n`;
const docker = (...args: string[]): Promise<string> => manager.daemon.mustDocker(...args);
const host = (): string => `--host=unix://${manager.daemon.socket}`;
const natswarm = (...args: string[]): string[] => [process.execPath, builtEntry, ...args, host()];

/** Creates a service that prints 0 at once, and runs the script when its task has the file /tmp/go. */
async function service(name: string, script: string, ...flags: string[]): Promise<void> {
  const create = 'service create --detach --no-resolve-image --restart-condition=none'.split(' ');
  const run = ['sh', '-c', `echo 0; until [ -e /tmp/go ]; do sleep 0.1; done; ${script}`];
  await docker(...create, `--name=${name}`, '--stop-grace-period=0s', ...flags, SLEEP, ...run);
  await until(async () => (await docker('service', 'logs', name)) !== '', 60_000, 'the task');
}

const rotation = (driver: string, size: string, files: number): string[] => [
  `--log-driver=${driver}`,
  `--log-opt=max-size=${size}`,
  `--log-opt=max-file=${files}`,
  `--log-opt=compress=${files > 1}`,
];

/** Follows the service, and reads nothing while it writes its numbers. Returns the runs of consecutive numbers that arrive. */
async function followStalled(name: string, argv: readonly string[]) {
  await using command = new RunningCommand(argv);
  await until(() => command.stdout.includes('| 0'), 30_000, 'the first line');
  command.child.stdout.pause();
  await docker('exec', `${name}.1`, 'touch', '/tmp/go');
  const isWritten = async (): Promise<boolean> =>
    (await docker('service', 'logs', '--tail=1', name)).endsWith(lastLine.trim());
  await until(isWritten, 90_000, 'the task to write all lines');
  command.child.stdout.resume();
  const isRead = (): boolean => command.stdout.slice(-20).replace('\r', '').endsWith(lastLine);
  await until(isRead, 90_000, 'the last line');
  await docker('service', 'rm', name);
  const runs: [from: number, to: number][] = [];
  for (const [, digits] of command.stdout.matchAll(/\| (\d+)/g)) {
    const run = runs.at(-1);
    if (run?.[1] === Number(digits) - 1) run[1] += 1;
    else runs.push([Number(digits), Number(digits)]);
  }
  return { runs, stderr: command.stderr };
}

const write = `seq ${count}; sleep 1000`;
const whole = { runs: [[0, count]], stderr: '' };

test.each([
  ['json', rotation('json-file', '2m', 30)],
  ['local', rotation('local', '1m', 30)],
])('a stalled reader gets each line that is still stored, once: %s', async (name, flags) => {
  await service(name, write, ...flags);
  expect(await followStalled(name, natswarm('logs', '--follow', name))).toEqual(whole);
});

test('docker service logs gets each stored line too', async () => {
  await service('plain', write, ...rotation('json-file', '2m', 30));
  const argv = ['docker', host(), 'service', 'logs', '--follow', 'plain'];
  expect(await followStalled('plain', argv)).toEqual(whole);
});

test.each([
  ['few', 3, write],
  ['single', 1, write],
  ['ended', 3, `seq ${count}`],
])(
  'a stalled reader is warned once of deleted lines, and gets the stored lines: %s',
  async (name, files, script) => {
    await service(name, script, ...rotation('json-file', '2m', files));
    const { runs, stderr } = await followStalled(name, natswarm('logs', '--follow', name));
    const ends = runs.flat();
    expect(ends).toEqual(ends.toSorted((a, b) => a - b));
    expect(runs.length).toBeGreaterThan(1);
    // A file has more than 20,000 lines.
    expect(count - (runs.at(-1)?.[0] ?? count)).toBeGreaterThanOrEqual((files - 1) * 20_000);
    // With one file, the engine skips no stored line, which would confirm the gap.
    const verb = files > 1 ? 'has' : '(has|may have)';
    const warning = expect.stringMatching(
      `^Warning: log rotation ${verb} deleted lines of ${name}.1.`,
    );
    expect(stderr.trimEnd().split('\n')).toEqual([warning]);
  },
);

test('following ends when its pipe is closed, even if nothing more is printed', async () => {
  await service('quiet', 'true');
  for (const args of [
    ['logs', '--follow', 'quiet'],
    ['events', '--since=1h', '--kind=node'],
  ]) {
    const script = 'set -o pipefail; timeout 20 "$@" | (head -1; sleep 1)';
    await using piped = new RunningCommand([...BASH, script, 'sh', ...natswarm(...args)]);
    expect([await piped.ended, piped.stderr]).toEqual([0, '']);
    expect(piped.stdout).toMatch(/^.+\n$/);
  }
});
