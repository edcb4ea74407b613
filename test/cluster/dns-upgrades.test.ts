// Proxies such as nginx and HAProxy send all their queries from one UDP socket, which outlives any version of the daemon.

import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { encode } from 'dns-packet';
import { must } from '../support/debian-host.ts';
import { BASH, SLEEP } from '../support/engine.ts';
import { on, untilOn } from '../support/parity/servers.ts';
import { releasedCommand } from '../support/released-command.ts';
import { create } from '../support/parity/work.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const query = encode({ questions: [{ type: 'A', name: 'app' }] }).toString('hex');

/** Sends 20 queries a second, and never repeats one. Prints the ID of each that is answered. */
const client = `
const socket = require('dgram').createSocket('udp4');
const query = Buffer.from('${query}', 'hex');
socket.on('message', (reply) => reply.readUInt16BE(6) > 0 && console.log('' + reply.readUInt16BE(0)));
setInterval(() => {
  query.writeUInt16BE(query.readUInt16BE(0) + 1);
  socket.send(Buffer.from(query), 53, process.argv[2]);
}, 50);`;

let hosts: SshHosts;
let packaged: SshHost;
let released: SshHost;

async function startClient(host: SshHost): Promise<void> {
  await host.write('/srv/client.cjs', client);
  await untilOn(host, 'docker ps | grep app');
  await on(
    host,
    `id=$(docker ps --quiet)
    server=$(docker exec $id sed -n 's/^nameserver //p' /etc/resolv.conf)
    node=$(readlink /proc/$(systemctl show --value -p MainPID natswarm)/exe)
    systemd-run -p StandardOutput=append:/srv/answered \
      nsenter -n -t $(docker inspect -f '{{.State.Pid}}' $id) $node /srv/client.cjs $server`,
  );
}

async function untilAnswered(host: SshHost): Promise<void> {
  const count = Number(await on(host, 'touch /srv/answered; wc -l </srv/answered'));
  await untilOn(host, `[ $(wc -l </srv/answered) -gt ${count + 20} ]`);
}

async function queriesLostBy(host: SshHost, script: string): Promise<number> {
  await untilAnswered(host);
  await on(host, ': >/srv/answered');
  await untilAnswered(host);
  await on(host, script);
  await untilAnswered(host);
  const ids = (await on(host, 'cat /srv/answered')).split('\n').map(Number);
  return Math.max(...ids) - Math.min(...ids) + 1 - ids.length;
}

beforeAll(async () => {
  hosts = await startSshHosts(2);
  packaged = hosts.host(1);
  released = hosts.host(2);
  const quickly = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const deb = await must(['deploy/deb', hosts.dir], quickly);
  // A test host may inherit this file from a container image. Servers have none, so their packages restart services.
  await on(packaged, 'rm -f /usr/sbin/policy-rc.d');
  await packaged.feed(deb, ...BASH, 'cat >/srv/n.deb && dpkg -i --force-depends /srv/n.deb');
  await hosts.loadImage();
  // two swarms; the Docker context stays at the second one
  const commands = ['natswarm', await releasedCommand(hosts, '9b3a56a3')];
  for (const [index, command] of commands.entries()) {
    await mustRunLong(hosts.laptop, `${command} node add --init root@s${index + 1}`);
    await mustRunLong(hosts.laptop, 'docker network create --driver overlay net');
    await mustRunLong(hosts.laptop, `${create} --name app --network net ${SLEEP}`);
  }
  await Promise.all(hosts.all.map(startClient));
});
afterAll(() => hosts?.down());

test('an upgrade of the Debian package loses no query', async () => {
  const upgrade = `pid() { systemctl show --value -p MainPID natswarm; }
    before=$(pid); dpkg -i --force-depends /srv/n.deb; [ $(pid) != $before ]`;
  expect(await queriesLostBy(packaged, upgrade)).toBe(0);
});

test('a socket from before the upgrade from 0.3.0 loses no query in a restart', async () => {
  await untilAnswered(released);
  await mustRunLong(hosts.laptop, 'natswarm node upgrade s2');
  await untilOn(released, 'nft list chain ip natswarm dns_redirect');
  expect(await queriesLostBy(released, 'systemctl restart natswarm')).toBe(0);
});

test('leaving the swarm removes the route to the held sockets', async () => {
  const route = 'ip route show table local 169.254.80.53';
  expect(await on(packaged, route)).not.toBe('');
  await on(packaged, 'docker -H unix:///run/natswarm.sock swarm leave --force');
  expect(await on(packaged, route)).toBe('');
});
