// Servers that run 0.4.0 get the rules of docs/guides/restrict-port.md, and are upgraded. Each test continues from the previous one.

import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { must } from '../support/debian-host.ts';
import { BASH, until, WEB_1 } from '../support/engine.ts';
import { programs } from '../support/page-examples.ts';
import { on } from '../support/parity/servers.ts';
import { releasedCommand } from '../support/released-command.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const guide = 'docs/guides/restrict-port.md';
const restrictedPort = 8080;
const publicPort = 8081;

let hosts: SshHosts;
let withIptables: SshHost;
let withUfw: SshHost;
let admin: string;
let stranger: string;

const laptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);

async function responds(host: SshHost, client: string, port: number): Promise<boolean> {
  const curl = ['curl', '--max-time', '2', '--interface', client, `http://${host.ip}:${port}/`];
  return (await hosts.fabric.exec(curl)).code === 0;
}

async function untilAdmitted(client: string, port: number): Promise<void> {
  for (const host of hosts.all)
    await until(() => responds(host, client, port), 30_000, `${host.name}:${port} for ${client}`);
}

async function expectRestricted(): Promise<void> {
  await untilAdmitted(admin, restrictedPort);
  await untilAdmitted(stranger, publicPort);
  for (const host of hosts.all) expect(await responds(host, stranger, restrictedPort)).toBe(false);
}

/** Runs a command after checking that the guide prints it. */
async function follow(host: SshHost, command: string): Promise<void> {
  expect(programs(guide, 'console').join('')).toContain(`$ ${command}\n`);
  await on(host, command);
}

async function expectNotUpgraded(): Promise<void> {
  for (const host of hosts.all) expect(await on(host, 'natswarm version')).toMatch(/^0\.4\.0/);
}

const upgradeInTerminal = (answer: string): Promise<string> =>
  laptop(`echo ${answer} | script -qc 'natswarm node upgrade' /dev/null`);

beforeAll(async () => {
  hosts = await startSshHosts(2, true);
  withIptables = hosts.host(1);
  withUfw = hosts.host(2);
  stranger = hosts.fabric.gateway;
  admin = hosts.fabric.address(200);
  await hosts.fabric.exec(['ip', 'address', 'add', `${admin}/24`, 'dev', 'fab0']);
  await laptop(`${await releasedCommand(hosts, '2ba1786b')} node add --init root@s1 root@s2`);
  await hosts.loadImage();
  const ports = `--publish ${restrictedPort}:80 --publish ${publicPort}:80`;
  await laptop(`docker service create --quiet --no-resolve-image --name web ${ports} ${WEB_1}`);

  const rules = programs(guide, 'iptables').join('').replace('203.0.113.5', admin);
  await withIptables.write('/etc/docker-user.rules', rules);
  await withIptables.write(
    '/etc/systemd/system/docker-user.service',
    programs(guide, 'ini').join(''),
  );
  await follow(withIptables, 'systemctl enable --now docker-user');
  await on(
    withUfw,
    `ufw allow from ${withIptables.ip}; ufw allow 22; ufw logging off; ufw --force enable
    systemctl enable ufw
    echo '${rules}' >>/etc/ufw/after.rules`,
  );
  await follow(withUfw, 'ufw reload');
  // 0.4.0 inserts its ACCEPT rule before them
  await untilAdmitted(stranger, restrictedPort);
});
afterAll(() => hosts?.down());

test('node upgrade lists all servers’ dormant rules and the published ports, and changes nothing', async () => {
  const { code, stderr } = await hosts.laptop.run('natswarm', 'node', 'upgrade');
  expect(code).toBe(1);
  for (const { name } of hosts.all)
    expect(stderr).toContain(`root@${name}: iptables -A DOCKER-USER ! -s ${admin}/32 -i eth0`);
  expect(stderr).toContain(`web: ${restrictedPort}->80/tcp`);
  expect(stderr).toContain('--force');
  await expectNotUpgraded();
});

test('node upgrade lists a forward chain that drops by default, until the rule that it names is added', async () => {
  const chain = 'inet own forward';
  await on(
    withIptables,
    `nft 'add table inet own; add chain ${chain} { type filter hook forward priority 0; policy drop; }'`,
  );
  await untilAdmitted(stranger, publicPort);
  const warning = async (): Promise<string> =>
    (await hosts.laptop.run('natswarm', 'node', 'upgrade')).stderr;
  const before = await warning();
  expect(before).toContain(`root@${withIptables.name}: nft ${chain}: policy drop`);
  await on(withIptables, `nft 'insert rule ${chain} ${/oifname .*/.exec(before)?.[0]}'`);
  expect(await warning()).not.toContain(chain);
  await expectNotUpgraded();
});

test('a declined prompt changes nothing', async () => {
  expect(await upgradeInTerminal('n')).toContain('not confirmed');
  await expectNotUpgraded();
});

test('the Debian package warns of dormant rules', async () => {
  const quickly = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const deb = await must(['deploy/deb', hosts.dir], quickly);
  await withUfw.feed(deb, ...BASH, 'cat >/srv/n.deb && dpkg-deb --control /srv/n.deb /srv/control');
  const output = await on(withUfw, '/srv/control/preinst upgrade 0.4.0 2>&1');
  expect(output).toMatch(/^warning: .*\niptables -A DOCKER-USER /);
});

test('a confirmation or --force puts the rules in force, and the installer warns', async () => {
  await laptop('docker node update --label-rm ssh.destination s2');
  expect(await upgradeInTerminal('y')).toContain('Upgraded 1 node');
  await laptop('docker node update --label-add ssh.destination=root@s2 s2');
  expect(await laptop('natswarm node upgrade --force')).toContain('Upgraded 1 node');
  const log = await on(withUfw, 'cat /var/log/natswarm-install.log');
  expect(log).toMatch(/^warning: .*\niptables -A DOCKER-USER /m);
  await expectRestricted();
});

test('rules that are in force need no confirmation', async () => {
  expect(await laptop('natswarm node upgrade s2 --reinstall 2>&1')).not.toContain('firewall');
});

test('the rules survive a firewall reload and the task’s replacement', async () => {
  await on(withIptables, 'systemctl restart docker-user');
  await on(withUfw, 'ufw reload');
  await laptop('docker service update --quiet --force web');
  await expectRestricted();
});

test('the rules survive a reboot', async () => {
  for (const host of hosts.all) {
    // the network namespace of a test server outlives its reboot
    await on(host, 'systemctl stop "natswarm*.socket" natswarm; nft flush ruleset');
    await host.reboot();
  }
  await expectRestricted();
});
