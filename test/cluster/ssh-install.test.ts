// `natswarm node add` with other kinds of servers and clients. Each test continues from the previous one.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { must } from '../support/debian-host.ts';
import { BASH } from '../support/engine.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

beforeAll(async () => {
  hosts = await startSshHosts(2);
});
afterAll(() => hosts?.down());

const on = (n: number, script: string): Promise<string> =>
  hosts.host(n).must('bash', '--norc', '-ec', script);
const output = async (script: string): Promise<string> =>
  (await hosts.laptop.run(...BASH, `${script} 2>&1`)).stdout;

/** Runs a command in a terminal, and answers its prompts. */
async function withPassword(
  command: string,
  password: string,
  confirmation = 'n',
): Promise<string> {
  const [program, ...args] = [...hosts.laptop.entering, 'script', '-qc', command, '/dev/null'];
  const child = spawn(program, args, { env: { PATH: process.env['PATH'] } });
  let shown = '';
  child.stdout.on('data', (chunk: Buffer) => {
    shown += String(chunk);
    if (/password for \S+: $/.test(shown)) child.stdin.write(`${password}\r`);
    if (String(chunk).includes('[y/N]')) child.stdin.write(`${confirmation}\r`);
  });
  await once(child, 'close');
  return shown;
}

const password = `it's "$ecret"`;

test('a server without Node.js gets the release, through sudo with a password', async () => {
  await hosts.host(1).exec(['chpasswd'], { input: `ops:${password}\n` });
  await on(
    1,
    `echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops
    echo 'Defaults env_file=/etc/environment' >>/etc/sudoers.d/ops
    echo NODE_RELEASES=copy:/srv >>/etc/environment
    mkdir -p /srv/latest-v26.x/node/bin && cd /srv/latest-v26.x
    cp /usr/local/bin/node node/bin
    tar -c node | gzip -1 >node-v26.0.0-linux-${process.arch}.tar.gz
    rm -f /usr/{,local/}bin/node
    sed -i '/^Package: nodejs$/,/^$/d' /var/lib/dpkg/status`,
  );
  const add = 'natswarm node add ops@s1 --init';
  expect(await withPassword(add, 'wrong')).toContain('cannot become root');
  expect(await withPassword(add, password)).toMatch(/failed: .*could not download Node.js/);
  await on(1, 'cd /srv/latest-v26.x; sha256sum *.gz >SHASUMS256.txt');
  const shown = await withPassword(add, password);
  expect(shown).toContain('The swarm has 1 manager');
  expect(shown + (await on(1, 'journalctl'))).not.toContain('$ecret');
});

test('node upgrade asks for the sudo password only for a recorded or confirmed destination', async () => {
  const upgrade = 'natswarm node upgrade --reinstall';
  const forget = (): Promise<string> =>
    hosts.laptop.must(...BASH, 'rm ~/.config/natswarm/servers.json');
  expect(await withPassword(upgrade, 'wrong')).toContain('[sudo]');
  await forget();
  const declined = await withPassword(upgrade, password);
  expect(declined).toContain('--trust ops@s1');
  expect(declined).not.toContain('[sudo]');
  expect(await withPassword(`${upgrade} --trust ops@s2`, password)).not.toContain('[sudo]');
  expect(await withPassword(upgrade, password, 'y')).toContain('Upgraded 1 node');
  expect(await withPassword(upgrade, 'wrong')).toContain('[sudo]');
  await forget();
  expect(await withPassword(`${upgrade} --trust ops@s1`, password)).toContain('Upgraded 1 node');

  const label = (destination: string): Promise<string> =>
    output(`docker node update --label-add ssh.destination=${destination} s1`);
  await on(2, "echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops");
  await label('ops@s2');
  const redirected = await withPassword(upgrade, password);
  expect(redirected).toContain('has recorded ops@s1');
  expect(redirected).not.toContain('[sudo]');
  await label('root@s1');
});

test('a server with the Debian package uses it, and is not taken from another swarm', async () => {
  const deb = await must(['deploy/deb', hosts.dir], {
    BUILD: 'no',
    DPKG_DEB_COMPRESSOR_TYPE: 'none',
  });
  await hosts.host(2).feed(deb, ...BASH, 'cat >/tmp/n.deb && dpkg -i --force-depends /tmp/n.deb');
  expect(await output('natswarm node add root@s2 --init')).toContain('The swarm has 1 manager');
  await on(2, 'test ! -e /usr/local/bin/natswarm');
  await hosts.laptop.must('docker', 'context', 'use', 'natswarm-s1');
  const [, remedy = ''] =
    /another swarm.*"(.*)"/.exec(await output('natswarm node add root@s2')) ?? [];
  await hosts.laptop.must(...remedy.split(' '), '--force');
});

test('a closed port is reported, and the join succeeds once it is open', async () => {
  const rule = 'INPUT -p tcp --dport 2377 -j DROP';
  await on(1, `iptables -I ${rule}`);
  expect(await output('natswarm node add root@s2')).toContain('TCP ports 2377');
  await on(1, `iptables -D ${rule}`);
  expect(await output('natswarm node add root@s2')).toContain('1 manager and 1 worker');
  expect(await output('natswarm node add root@s2 --manager')).toContain('docker node promote');
  expect(await output('natswarm node add root@s2 --init')).toContain('already in a swarm');
});

test.each([
  ['/usr/local', 1],
  ['the Debian package', 2],
])('a client from %s can install itself', async (_, n) => {
  await hosts.laptop.must(
    ...'docker node update --label-add ssh.destination=root@s1 s1'.split(' '),
  );
  await on(n, 'rm -rf /root/.ssh; mkdir /root/.ssh');
  for (const file of ['config', 'known_hosts', 'id_ed25519'])
    await hosts
      .host(n)
      .feed(`${hosts.laptop.home}/.ssh/${file}`, ...BASH, `umask 077; cat >/root/.ssh/${file}`);
  expect(await on(n, 'natswarm node upgrade s1 --reinstall -H ssh://s1')).toContain('Upgraded 1');
});

test('a node with the Debian package is upgraded only after its removal', async () => {
  await hosts.laptop.setVersion('9.0.0+abcdef0');
  expect(await output('natswarm node upgrade')).toMatch(/Debian package.*\nNo node was upgraded/);
  await on(2, 'dpkg --remove natswarm');
  // a destination that needs no password needs no confirmation, and is not recorded
  expect(await withPassword('natswarm node upgrade', password)).toContain('Upgraded 2 nodes');
  expect(await output('cat ~/.config/natswarm/servers.json')).not.toContain('root@s1');
});
