// deploy/release in a copy of the project, and a service from each of its packages on a server with systemd.

import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { version } from '../../daemon/version.ts';
import { BASH, type CommandResult, run, until } from '../support/engine.ts';
import { projectFiles, projectRoot } from '../support/project-files.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const timeoutMs = 900_000;
const commit = 'git -c user.name=test -c user.email=test@localhost commit -qam change';
let hosts: SshHosts;

const inCopy = (script: string): Promise<CommandResult> =>
  run([...BASH, `set -e; cd "$0"; ${script}`, join(hosts.dir, 'copy'), projectRoot], { timeoutMs });
const release = (change = 'true'): Promise<CommandResult> =>
  inCopy(`git reset -q --hard start; ${change}; deploy/release ../out`);

beforeAll(async () => {
  hosts = await startSshHosts(2);
  await hosts.loadImage();
  for (const file of projectFiles)
    cpSync(join(projectRoot, file), join(hosts.dir, 'copy', file), { verbatimSymlinks: true });
  const setup = `cp -a "$1/node_modules" .; git init -q; git add -A; ${commit}; git tag start`;
  expect(await inCopy(setup)).toMatchObject({ code: 0 });
}, timeoutMs);
afterAll(() => hosts?.down());

test.each([
  ['README.md', 'echo >>README.md'],
  ['released already', `npm pkg set version=0.2.0; ${commit}`],
  ['has no notes', `echo '## ${version}' >CHANGELOG.md; ${commit}`],
  ['OWN_VERSION', `sed -i s/^OWN_VERSION=/\\&9/ deploy/lib.sh; ${commit}`],
  ['could not read', "chmod 600 README.md; trap 'chmod 644 README.md' EXIT"],
  ['--leave-out', `sed -i /--leave-out/d cmd/migrate/command.ts; ${commit}`],
])(
  'a refusal says "%s", and leaves no package',
  async (text, change) => {
    expect(await release(change)).toMatchObject({ code: 1, stderr: expect.stringContaining(text) });
    expect(existsSync(join(hosts.dir, 'out'))).toBe(false);
  },
  timeoutMs,
);

test('Ctrl+C while npm packs leaves no process, and no change in package.json', async () => {
  const interrupted =
    await inCopy(`git reset -q --hard start; set -m; deploy/release ../out >/dev/null 2>&1 &
    while grep -q '"prepare"' package.json; do kill -0 $!; sleep 0.1; done
    kill -INT -$!; echo $!`);
  expect(interrupted).toMatchObject({ code: 0 });
  const hasEnded = async (): Promise<boolean> =>
    (await inCopy(`kill -0 -${interrupted.stdout.trim()}`)).code !== 0;
  await until(hasEnded, 10_000, 'its processes to end');
  expect(await inCopy('git status --porcelain')).toMatchObject({ stdout: '' });
});

test('SIGTERM during the build leaves no change in package.json', async () => {
  const result =
    await inCopy(`git reset -q --hard start; mkdir -p dist/package; touch dist/package/old
    set -m; deploy/release ../out >/dev/null 2>&1 &
    while [ -e dist/package/old ]; do kill -0 $!; sleep 0.1; done
    kill $!; while kill -0 -$!; do sleep 0.1; done
    git status --porcelain; test ! -e ../out`);
  expect(result).toMatchObject({ code: 0, stdout: '' });
});

test('npm pack builds although a failed attempt has left package.json edited', async () => {
  const result =
    await inCopy(`git reset -q --hard start; npm pkg delete scripts.prepare; rm -rf dist
    npm pack --dry-run >/dev/null; git status --porcelain; ls dist/cmd/cli.js`);
  expect(result).toMatchObject({ code: 0, stdout: 'dist/cmd/cli.js\n' });
});

test('the prepare script changes nothing if npm 10 calls it despite --ignore-scripts', async () => {
  const prepare = 'npm_command=pack npm_config_ignore_scripts=true node deploy/prepare.js';
  const result = await inCopy(`git reset -q --hard start; ${prepare}; git status --porcelain`);
  expect(result).toMatchObject({ code: 0, stdout: '', stderr: '' });
});

test(
  'each package matches its checksum, and runs a service',
  async () => {
    const stale = 'mkdir -p dist/package; touch dist/package/stale.js';
    expect(await release(`${stale}; umask 077`)).toMatchObject({ code: 0 });
    const { stdout: entries } = await inCopy('tar -tvf ../out/*.tgz');
    expect(entries).toContain('dist/package/sdk/mod.js');
    expect(entries).not.toMatch(/stale\.js|^-rw-------/m);
    expect(await inCopy('git status --porcelain')).toMatchObject({ stdout: '' });
    const { stdout: sums } = await inCopy('cd ../out; sha256sum --check SHA256SUMS');
    const installers = {
      tgz: 'tar -xzC /opt && /opt/package/deploy/install',
      // these servers have no apt sources for kmod; package.test.ts checks the dependencies
      deb: 'cat >/tmp/n.deb && dpkg -i --force-depends /tmp/n.deb && systemctl enable --now natswarm',
    };
    for (const [i, [type, install]] of Object.entries(installers).entries()) {
      const host = hosts.host(i + 1);
      const file = new RegExp(`^(.*\\.${type}): OK$`, 'm').exec(sums)?.[1] ?? '';
      await host.feed(join(hosts.dir, 'out', file), ...BASH, install);
      expect(await host.must('natswarm', '--version')).toContain(`${version}+`);
      await mustRunLong(
        host,
        `export DOCKER_HOST=unix:///run/natswarm.sock
      docker swarm init && docker service create -d --no-resolve-image -p 8080:80 natswarm-web:1`,
      );
      const page = () => hosts.laptop.run('curl', '-sm2', `http://${host.ip}:8080/`);
      await until(async () => (await page()).stdout.includes('version 1'), 30_000, 'the page');
    }
  },
  timeoutMs,
);
