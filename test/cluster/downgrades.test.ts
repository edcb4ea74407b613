// No way of installing gives a manager a program that cannot read its state. Each test continues from the previous one.

import { chmodSync } from 'node:fs';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { version } from '../../daemon/version.ts';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { must } from '../support/debian-host.ts';
import { BASH, type CommandResult, until } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let built: string;

const on = (n: number, script: string): Promise<string> => hosts.host(n).must(...BASH, script);
const tryOn = (n: number, script: string): Promise<CommandResult> =>
  hosts.host(n).exec([...BASH, script]);
const laptop = (script: string): Promise<CommandResult> => hosts.laptop.run(...BASH, script);

beforeAll(async () => {
  hosts = await startSshHosts(2);
  built = await hosts.laptop.must('natswarm', 'version');
  await hosts.laptop.must('natswarm', 'node', 'add', 'root@s1', '--init');
  const quickly = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const deb = await must(['deploy/deb', hosts.dir], quickly);
  await hosts.host(1).feed(deb, ...BASH, 'cat >/tmp/natswarm.deb');
  await on(1, 'mkdir -p /tmp/copy/dist; cd /usr/local/lib/natswarm; cp -r cmd page /tmp/copy/dist');
  await on(1, 'cp -r /usr/local/lib/natswarm/deploy /tmp/copy');
});
afterAll(() => hosts?.down());

/** The installed files, and the daemon's process. */
const installation = (): Promise<string> =>
  on(
    1,
    `find /usr/{,local/}{bin,lib}/natswarm /etc/systemd/system/natswarm* -type f -printf '%p %i %T@\n' 2>/dev/null
    systemctl show natswarm --property MainPID`,
  );

async function expectRefusal(attempt: () => Promise<CommandResult>, later: string): Promise<void> {
  const before = await installation();
  const { code, stderr } = await attempt();
  expect(code).not.toBe(0);
  expect(stderr).toContain(`natswarm ${version}`);
  expect(stderr).toContain(later);
  expect(stderr).toContain(`feature level ${newestLevel + 1}`);
  expect(await installation()).toBe(before);
}

const untilShown = (shown: string): Promise<void> =>
  until(async () => (await laptop('docker node ls')).stdout.includes(shown), 10_000, shown);

const installer = (): Promise<CommandResult> => tryOn(1, 'bash /tmp/copy/deploy/install --copy');
const dpkg = (): Promise<CommandResult> => tryOn(1, 'dpkg -i --force-depends /tmp/natswarm.deb');

test('the command of 4b02f0cd refuses to downgrade a node', async () => {
  const released = releasedProgram('4b02f0cd', hosts.laptop.home);
  chmodSync(released, 0o644);
  const before = await installation();
  expect(await laptop(`node ${released} node upgrade`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`s1: it runs ${version}; upgrade this client first`),
  });
  expect(await installation()).toBe(before);
});

test('a later release that has not raised the level is replaced by the installer, but not by node upgrade', async () => {
  await on(1, `sed -i 's/${built}/9.0.0+abcdef0/g' /usr/local/lib/natswarm/cmd/*.js`);
  await on(1, 'systemctl restart natswarm');
  await untilShown('9.0.0.abcdef0');
  expect((await laptop('natswarm node upgrade')).stderr).toContain(
    `it runs 9.0.0, which is later than this client's ${built}`,
  );
  expect((await laptop('natswarm node add root@s1')).stderr).toContain('upgrade this client first');
  expect(await installer()).toMatchObject({ code: 0 });
  expect(await on(1, 'natswarm version')).toBe(built);
});

const laterBuild = `${version}+abcdef0`;

test('a later build of this release raises the level, and every installation is refused', async () => {
  await on(1, `sed -i 's/${built}/${laterBuild}/g' /usr/local/lib/natswarm/cmd/*.js`);
  await on(1, `echo NATSWARM_TEST_FEATURE_LEVEL=${newestLevel + 1} >/etc/default/natswarm`);
  await on(1, 'systemctl restart natswarm');
  const hasRisen = async (): Promise<boolean> =>
    (await tryOn(1, 'curl -s --unix-socket /run/natswarm.sock l/natswarm/log')).stdout.includes(
      `"FeatureLevel":${newestLevel + 1}`,
    );
  await until(hasRisen, 20_000, 'the higher level');
  await untilShown(`${version}.abcdef0`);
  await expectRefusal(() => laptop('natswarm node upgrade'), laterBuild);
  await expectRefusal(installer, laterBuild);
  await expectRefusal(dpkg, laterBuild);
  await expectRefusal(() => laptop('natswarm node add root@s2 --manager'), laterBuild);
  await on(2, 'test ! -e /usr/local/bin/natswarm');
});

test('a worker may still run this version, but cannot be promoted', async () => {
  expect((await laptop('natswarm node add root@s2')).stdout).toContain('1 manager and 1 worker');
  expect((await laptop('natswarm node upgrade s2 --reinstall')).stdout).toContain('Upgraded 1');
  expect((await laptop('docker node promote s2')).stderr).toContain('s2 is too old');
});

test('the state is protected after it has moved, and after the program is uninstalled', async () => {
  await on(
    1,
    `systemctl stop natswarm.socket natswarm
    mkdir '/srv/my state' /etc/systemd/system/natswarm.service.d
    mv /var/lib/natswarm/* '/srv/my state'
    echo 'DIR=/srv/my state' >/etc/other.env
    printf '%s\\n' '[Service]' EnvironmentFile=/etc/other.env ExecStart= \\
      'ExecStart=/usr/local/bin/natswarm daemon --state-dir \${DIR}' >/etc/systemd/system/natswarm.service.d/moved.conf
    systemctl daemon-reload
    systemctl start natswarm`,
  );
  await untilShown('Leader');
  await on(1, 'natswarm uninstall');
  await expectRefusal(installer, laterBuild);
  await expectRefusal(dpkg, laterBuild);
  await expectRefusal(() => laptop('natswarm node add root@s1 --init'), laterBuild);
});
