// deploy/install and `natswarm uninstall`, on a machine that systemd runs.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { run, SLEEP, until } from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';
import { canRunSystemd, type SystemdMachine, startSystemd } from '../support/systemd-machine.ts';

let machine: SystemdMachine;

beforeAll(async () => {
  if (canRunSystemd) machine = await startSystemd();
});
afterAll(async () => {
  await machine?.stop();
});

const must = (command: string): Promise<string> => machine.must(...command.split(' '));
const onEngine = 'docker --host unix:///run/docker.sock';
const onSwarm = 'docker --host unix:///run/natswarm.sock';
const restartSettings = 'find /etc -path /etc/needrestart/conf.d/~natswarm*.conf';
const containers = (): Promise<string> => must(`${onEngine} ps --quiet --no-trunc`);

(canRunSystemd ? test : test.skip)(
  'removing the Debian package returns Docker’s socket',
  async () => {
    const own = await startSystemd();
    const dir = await mkdtemp(join(projectRoot, 'dist/deb-'));
    try {
      const env = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
      const { stdout: deb } = await run([join(projectRoot, 'deploy/deb'), dir], { env });
      await own.must('sh', '-c', 'rm /usr/local/bin/natswarm /etc/systemd/system/natswarm.*');
      await own.must('dpkg', '--install', '--force-depends', deb.trim());
      await own.must('systemctl', 'start', 'docker', 'natswarm');
      await own.must('natswarm', 'install', '--take-socket', '--yes');
      expect(await own.must(...restartSettings.split(' '))).toContain('natswarm');
      await own.must('dpkg', '--purge', 'natswarm');
      expect(await own.must(...restartSettings.split(' '))).toBe('');
      expect(await own.run('docker', 'ps')).toMatchObject({ code: 0 });
    } finally {
      await own.stop();
      await rm(dir, { recursive: true });
    }
  },
);

(canRunSystemd ? test : test.skip)(
  'a service runs, and its container outlives natswarm',
  async () => {
    const install = join(projectRoot, 'deploy/install');
    // an interrupted run has left a file, over which the install of uutils cannot copy a pipe
    const uutils = '[ "$3" = /dev/stdin ] && [ -e "$4" ] && exit 1; exec /usr/bin/install "$@"';
    await machine.write('/usr/local/bin/install', `#!/bin/sh\n${uutils}\n`);
    await must('chmod +x /usr/local/bin/install');
    await must('touch /usr/local/bin/natswarm.new');
    expect(await must(install)).toMatch(/waiting for natswarm \.* ok/);
    expect(await must(restartSettings)).toContain('natswarm');
    await must(`${onSwarm} swarm init --advertise-addr 127.0.0.1`);
    await must(`${join(projectRoot, 'deploy/test-image')} /run/docker.sock ${SLEEP}`);
    await must(`${onSwarm} network create --driver overlay back`);
    await must(
      `${onSwarm} service create --no-resolve-image --detach --network back --name web ${SLEEP}`,
    );
    await until(async () => (await containers()) !== '', 10_000, 'the container');
    const container = await containers();

    await must('systemd-run --quiet natswarm dashboard --port 7951');
    const page = async (): Promise<string> =>
      (await machine.run('wget', '-qO-', 'http://127.0.0.1:7951/')).stdout;
    await until(async () => (await page()).includes('page.js'), 20_000, 'the live page');

    // an npm package takes over from this installation
    await must('mkdir -p /tmp/package/dist');
    await must(`cp -r ${projectRoot}/deploy ${projectRoot}/package.json /tmp/package`);
    await must(`cp -r ${projectRoot}/dist/cmd /tmp/package/dist`);
    await must('/tmp/package/deploy/install');
    await must('rm /usr/local/lib/natswarm/cmd/cli.js');
    expect(await must('natswarm --version')).toMatch(/^\d+\.\d+\.\d+/);

    const said = await must('natswarm uninstall');
    expect(said).toContain('1 container of the swarm: docker rm');
    expect(said).toContain('/var/lib/natswarm');
    expect(await containers()).toBe(container);
    expect(await must(restartSettings)).toBe('');
    expect((await machine.run('systemctl', 'cat', 'natswarm.service')).code).not.toBe(0);

    // once more, from the clone: the command is gone
    const program = `node ${join(projectRoot, 'dist/cmd/cli.js')}`;
    expect(await must(`${program} uninstall`)).not.toContain('removed');
    expect(await must(`${program} uninstall --containers --state`)).toContain('removed container');
    expect(await containers()).toBe('');

    expect(await must(`${/docker network prune[^;]*/.exec(said)?.[0]} --force`)).toContain('back');

    await must('mv /tmp/package /tmp/100%');
    expect((await machine.run('/tmp/100%/deploy/install')).stderr).toContain('move the package');
    await machine.must('mv', '/tmp/100%', '/tmp/my package');
    expect(await machine.must('/tmp/my package/deploy/install')).toContain('keep that directory');
    await machine.must('sh', '-c', 'echo NATSWARM_BUS_PORT=none >/etc/default/natswarm');
    expect(await machine.run('/tmp/my package/deploy/install')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('natswarm does not answer'),
    });
    expect(await must('natswarm uninstall')).toContain('removed /usr/local/bin/natswarm');
  },
);
