// An administrator restarts and stops systemd units on a server that 0.4.0 has set up, and that was upgraded since.

import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { lookups, startApp } from '../support/dns-client.ts';
import { SLEEP } from '../support/engine.ts';
import { commandBlocks } from '../support/page-examples.ts';
import { on, succeeds, untilOn } from '../support/parity/servers.ts';
import { create } from '../support/parity/work.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { releasedCommand } from '../support/released-command.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const sockets = ['natswarm-dns.socket', 'natswarm.socket', 'natswarm-docker.socket'];

let hosts: SshHosts;
let host: SshHost;

async function expectWorking(): Promise<void> {
  for (const unit of [...sockets, 'natswarm']) await on(host, `systemctl is-active ${unit}`);
  for (const name of ['natswarm', 'docker'])
    await untilOn(host, `timeout 15 docker -H unix:///run/${name}.sock node ls`);
  await on(host, lookups('app'));
}

/** Runs the manual's block of commands that contains a text. */
function follow(text: string): Promise<string> {
  const blocks = commandBlocks('docs/operations.md').filter((block) => block.includes(text));
  expect(blocks).toHaveLength(1);
  return on(host, blocks.join(''));
}

beforeAll(async () => {
  hosts = await startSshHosts(1);
  host = hosts.host(1);
  await host.removeEngine();
  const release = await releasedCommand(hosts, '2ba1786b');
  await mustRunLong(hosts.laptop, `${release} node add --init root@s1`);
  await hosts.loadImage();
  await startApp(host);
  await mustRunLong(hosts.laptop, 'natswarm node upgrade');
});
afterAll(() => hosts?.down());

test.each([
  'natswarm-dns',
  'natswarm',
  'natswarm-shutdown',
  ...sockets,
  "'natswarm*'",
  "'natswarm*.socket'",
])('DNS, the sockets and containers survive "systemctl restart %s"', async (units) => {
  const containers = await on(host, 'docker ps --quiet');
  await on(host, `systemctl restart ${units}`);
  await expectWorking();
  expect(await on(host, 'docker ps --quiet')).toBe(containers);
});

test('a container can join an overlay network right after a restart', async () => {
  const run = `docker run --rm --network net ${SLEEP} echo joined`;
  expect(await on(host, `systemctl restart natswarm; ${run}`)).toBe('joined');
});

test('DNS and the sockets survive restarts in quick succession while clients connect', async () => {
  const client = `while sleep 0.05; do for name in docker natswarm; do
    curl -sm 0.1 --unix-socket /run/$name.sock http://docker/_ping; done; done`;
  await host.write('/srv/client', client);
  await on(host, 'systemd-run --unit client sh /srv/client');
  for (const units of ['natswarm-dns', "'natswarm*'"]) {
    const restart = `systemctl restart ${units} || { journalctl -o cat -n 50 _PID=1; exit 1; }`;
    await on(host, `for n in $(seq 7); do ${restart}; done`);
    await expectWorking();
  }
});

test('the manual’s recipe stops Docker and its containers cleanly, and brings everything back', async () => {
  const database = (name: string): string =>
    `--name ${name} --mount source=${name},target=/data ${SLEEP} \
      sh -c 'trap "sleep 5; rm /data/open; touch /data/closed; exit 0" TERM; touch /data/open; sleep 999 & wait'`;
  const bothOpen = 'ls /var/lib/docker/volumes/{task,standalone}/_data/open';
  await on(host, `${create} --restart-condition on-failure ${database('task')}`);
  await on(host, `docker run -d --network net --restart unless-stopped ${database('standalone')}`);
  await untilOn(host, bothOpen);
  // stands for containers that need more than the default of 90 s
  await host.write(
    '/etc/systemd/system/docker.service.d/short.conf',
    '[Service]\nTimeoutStopSec=2',
  );
  await on(host, 'systemctl daemon-reload');

  await follow('systemctl reload docker');
  await follow('systemctl stop docker');
  expect(await succeeds(host, 'docker ps')).toBe(false);
  await follow('cp -a');
  expect(await succeeds(host, "pgrep 'dockerd|containerd'")).toBe(false);
  await on(host, 'ls /srv/docker-copy/volumes/{task,standalone}/_data/closed');

  await follow('mv /etc/docker');
  await follow('systemctl start');
  await untilOn(host, bothOpen);
  await untilOn(host, lookups('app'));
  await expectWorking();
  expect(await on(host, "docker info --format '{{.LiveRestoreEnabled}}'")).toBe('true');
});
