// A task on a server with systemd that looks up its own service, `app`.

import { encode } from 'dns-packet';
import { SLEEP } from './engine.ts';
import { on, untilOn } from './parity/servers.ts';
import { create } from './parity/work.ts';
import type { SshHost } from './ssh-hosts.ts';

/** Bind mounts stand in for an image with glibc and the host's programs. */
export const hostPrograms = ['/usr', '/lib', '/lib64', '/srv']
  .map((path) => `--mount type=bind,source=${path},target=${path},readonly`)
  .join(' ');

export const appContainer = '$(docker ps -q --filter label=com.docker.swarm.service.name=app)';

/** A script that looks up a name ten times each over UDP and TCP, without retries. */
export const lookups = (name: string): string => `timeout 15 docker exec ${appContainer} sh -ec '
  for n in $(seq 10); do for transport in "" use-vc; do
    RES_OPTIONS="attempts:1 timeout:2 $transport" /usr/bin/getent ahostsv4 ${name}
  done; done'`;

const query = encode({ questions: [{ type: 'A', name: 'app' }] }).toString('hex');

/** Opens another socket every 50 ms until one gets an address, and then waits for all of them, as well as one from before the script. */
const outageProgram = `
const { once } = require('events');
const [server, script] = process.argv.slice(2);
const waiting = new Set();
let isBack = false;
function open() {
  const socket = require('dgram').createSocket('udp4');
  waiting.add(socket);
  return socket.on('message', (reply) => {
    if (reply.readUInt16BE(6) > 0) isBack = waiting.delete(socket) || isBack;
  });
}
const ask = (socket) => socket.send(Buffer.from('${query}', 'hex'), 53, server);
const first = open();
ask(first);
once(first, 'message').then(() => {
  require('child_process').execFileSync('nsenter', ['-n', '-t', '1', 'sh', '-ec', script]);
  const start = Date.now();
  isBack = false;
  waiting.add(first);
  setInterval(() => {
    if (waiting.size === 0 || Date.now() - start > 10000) {
      console.log('' + (Date.now() - start));
      process.exit();
    }
    if (!isBack) open();
    waiting.forEach(ask);
  }, 50);
});`;

export async function startApp(host: SshHost): Promise<void> {
  await host.write('/srv/outage.cjs', outageProgram);
  await on(host, 'docker network create --driver overlay --attachable net');
  await on(host, `${create} --name app --network net ${hostPrograms} ${SLEEP}`);
  await untilOn(host, lookups('app'));
}

/** Runs a script on the host, and returns the time until the name resolves on UDP sockets that stay open. It gives up after 10 s. */
export async function outageMs(host: SshHost, script: string): Promise<number> {
  const measure = `id=${appContainer}
    server=$(docker exec $id sed -n 's/^nameserver //p' /etc/resolv.conf)
    timeout 20 nsenter -n -t $(docker inspect -f '{{.State.Pid}}' $id) node /srv/outage.cjs $server '${script}'`;
  return Number(await on(host, measure));
}
