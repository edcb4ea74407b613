// With an invalid daemon.json, a command that moves Docker's socket either completes or changes nothing.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, imageArchive, run, SLEEP } from '../support/engine.ts';
import { canRunSystemd, startSystemd, type SystemdMachine } from '../support/systemd-machine.ts';

const withSystemd = canRunSystemd ? test : test.skip;
const engineFile = '/etc/docker/daemon.json';
const daemonFile = '/etc/natswarm/daemon.json';
/** A syntax error, an unknown setting, and a conflict with the flags of docker.service. */
const invalidForEngine = [
  '{"debug": true,}',
  '{"typo": 1}',
  '{"hosts": ["unix:///run/other.sock"]}',
];
let machine: SystemdMachine;

const containerPid = (): Promise<string> =>
  machine.must('docker', 'inspect', '--format={{.State.Pid}}', 'app');
const snapshot = (): Promise<readonly string[]> =>
  Promise.all([
    machine.must('grep', '-r', '', '/etc/docker', '/etc/natswarm', '/etc/systemd/system'),
    machine.must('systemctl', 'show', '--property=MainPID', 'docker', 'natswarm'),
    containerPid(),
  ]);

async function expectRefusal(command: string, path: string, text: string): Promise<void> {
  const valid = await machine.must('cat', path);
  await machine.write(path, text);
  const before = await snapshot();
  expect(await machine.run('natswarm', ...command.split(' '))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(path),
  });
  expect(await snapshot()).toEqual(before);
  await machine.write(path, valid);
}

beforeAll(async () => {
  if (!canRunSystemd) return;
  machine = await startSystemd();
  for (const path of [engineFile, daemonFile]) await machine.write(path, '{}');
  await machine.must('systemctl', 'enable', '--now', 'docker', 'natswarm.socket', 'natswarm');
  await run([...BASH, '"$@" <"$0"', await imageArchive(), ...machine.entering, 'docker', 'load']);
  await machine.must('docker', 'run', '--detach', '--name=app', SLEEP);
  await machine.must('docker', '--host=unix:///run/natswarm.sock', 'info');
});
afterAll(() => machine?.stop());

withSystemd('the socket is not taken if either file is invalid', async () => {
  for (const text of invalidForEngine)
    await expectRefusal('install --take-socket --yes', engineFile, text);
  for (const path of [engineFile, daemonFile])
    await expectRefusal('install --take-socket --live-restore', path, '{"typo": 1}');
});

withSystemd('the socket is taken if the daemon’s file has a byte order mark', async () => {
  await machine.write(daemonFile, '\uFEFF{}');
  await machine.must('natswarm', 'install', '--take-socket', '--keep-containers');
  expect(await machine.must('cat', daemonFile)).toContain('docker-engine.sock');
});

withSystemd.each([
  'uninstall',
  // The removal of the Debian package tries these two.
  'install --return-socket --keep-containers',
  'install --return-socket --yes',
])('%s changes nothing if the engine’s file is invalid', async (command) => {
  for (const text of invalidForEngine) await expectRefusal(command, engineFile, text);
});

withSystemd(
  'uninstall completes while an invalid file keeps the daemon from starting',
  async () => {
    const pid = await containerPid();
    await machine.write(daemonFile, '{"engine": "unix:///run/docker-engine.sock",}');
    await machine.must('systemctl', 'restart', 'natswarm');
    expect(await machine.must('natswarm', 'uninstall')).toContain(daemonFile);
    expect(await containerPid()).toBe(pid);
    expect(await machine.must('find', '/etc/systemd/system', '-name', '*natswarm*')).toBe('');
  },
);
