import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BASH, SLEEP, WEB_1, WEB_2 } from '../support/engine.ts';
import { lastRelease } from '../support/outages/systems.ts';
import { releasedCommand } from '../support/released-command.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { median, timed } from './statistics.ts';

const rounds = 3;
const roundTripsMs = { Near: 0, Far: 100 } as const;
const delayedPort = 2_222;

/** Relays connections to sshd with the round-trip time that a file gives, because not every kernel has netem. */
const delayer = `
const net = require('net');
const options = { allowHalfOpen: true, noDelay: true };
net.createServer(options, (client) => {
  const ms = Number(require('fs').readFileSync('/run/round-trip', 'utf8')) / 2;
  const later = (work) => (ms === 0 ? work() : setTimeout(work, ms));
  const relay = (from, to) => from
    .on('data', (data) => later(() => to.write(data)))
    .on('end', () => later(() => to.end()))
    .on('error', () => to.destroy());
  // TCP's handshake takes one round trip
  setTimeout(() => {
    const server = net.connect({ ...options, host: '127.0.0.1', port: 22 });
    relay(client, server);
    relay(server, client);
  }, 2 * ms);
}).listen(${delayedPort});`;

const project = {
  services: {
    web: { build: 'web' },
    api: { build: 'api' },
    db: { image: SLEEP, volumes: ['data:/data'] },
    cache: { image: WEB_1 },
    queue: { image: WEB_2 },
  },
  volumes: { data: {} },
};

interface Side {
  readonly name: 'natswarm' | 'compose' | 'released';
  readonly server: SshHost;
  readonly command: string;
}

async function prepare(hosts: SshHosts): Promise<readonly Side[]> {
  const { laptop } = hosts;
  const released = await releasedCommand(hosts, lastRelease);
  await hosts.loadImage();
  await laptop.installPlugins();
  await laptop.must(...BASH, `${released} node add --init root@s2`);
  await laptop.must(...BASH, 'natswarm node add --init root@s1');
  for (const server of hosts.all) {
    await server.write('/run/delayer.cjs', delayer);
    await server.allow(delayedPort);
    // test hosts use a faster key exchange than real servers
    await server.must(
      ...BASH,
      `sed -i /^KexAlgorithms/d /etc/ssh/sshd_config; systemctl restart ssh
      echo 0 >/run/round-trip; systemd-run /usr/local/bin/node /run/delayer.cjs
      until ss -Hlt sport = ${delayedPort} | grep -q .; do sleep 0.1; done`,
    );
  }
  await appendFile(join(laptop.home, '.ssh/config'), `Host *\n  Port ${delayedPort}\n`);
  await laptop.write('compose.yaml', JSON.stringify(project));
  for (const dir of ['web', 'api']) {
    await laptop.write(`${dir}/Dockerfile`, `FROM ${WEB_1}\nCOPY page /www/\n`);
    await laptop.write(`${dir}/page`, dir);
  }
  const up = 'docker --host ssh://root@s1 compose --project-name plain up --detach --build --wait';
  return [
    { name: 'natswarm', server: hosts.host(1), command: 'natswarm deploy shop' },
    { name: 'compose', server: hosts.host(1), command: up },
    {
      name: 'released',
      server: hosts.host(2),
      command: `DOCKER_CONTEXT=natswarm-s2 ${released} deploy shop`,
    },
  ];
}

/** From an edit to the prompt, over SSH: `natswarm deploy` beside `docker compose up` and the last release. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startSshHosts(2);
  try {
    const sides = await prepare(hosts);
    const times: { readonly cell: string; readonly name: Side['name']; readonly ms: number }[] = [];
    const measure = async (cell: string, { name, server, command }: Side): Promise<void> => {
      const before = await server.logins();
      const ms = await timed(() => hosts.laptop.must(...BASH, command));
      times.push({ cell, name, ms });
      progress(
        `${cell}, ${name}: ${ms.toFixed(0)} ms, logins: ${(await server.logins()) - before}`,
      );
    };
    for (const { command } of sides) await hosts.laptop.must(...BASH, command);
    for (let round = 1; round <= rounds; round++)
      for (const [distance, ms] of Object.entries(roundTripsMs))
        for (const side of sides) {
          await side.server.write('/run/round-trip', String(ms));
          // each side builds its own line, because two share a build cache
          await hosts.laptop.write('web/page', `${round} ${distance} ${side.name}`);
          await measure(`edit${distance}`, side);
          await measure(`same${distance}`, side);
        }
    const figures = [...new Set(times.map(({ cell }) => cell))].flatMap((cell) => {
      const of = (name: Side['name']): number =>
        median(times.filter((one) => one.cell === cell && one.name === name).map(({ ms }) => ms));
      return [
        [`${cell}Ms`, of('natswarm')],
        [`${cell}ComposeRatio`, of('natswarm') / of('compose')],
        [`${cell}ReleasedRatio`, of('natswarm') / of('released')],
      ] as const;
    });
    return Object.fromEntries(figures);
  } finally {
    await hosts.down();
  }
}
