// Projects behave under `natswarm deploy` as under `docker compose up`. Both use the oldest supported Docker Compose.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { oldestComposeBin } from '../support/compose-files.ts';
import { builtEntry } from '../support/daemon.ts';
import { type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { dockerOracle, isDocker } from '../support/parity/oracle.ts';
import { said, swarmOfManagers } from '../support/swarm-hosts.ts';

const expectParity = dockerOracle('compose');
const natswarmTest = isDocker ? test.skip : test;
const web = `image: "${SLEEP}", command: start-web, stop_grace_period: 1s`;

let hosts: Hosts;
let host: Host;

beforeAll(async () => {
  hosts = await startHosts(1);
  host = hosts.host(1);
  await hosts.loadImage();
  if (isDocker) return;
  await host.startDaemon();
  await swarmOfManagers([host]);
});
afterAll(() => hosts?.down());

async function up(name: string, project: string): Promise<CommandResult> {
  const file = join(host.dir, `${name}.yaml`);
  await writeFile(file, `name: ${name}\n${project}`);
  const command = isDocker
    ? [
        `DOCKER_HOST=unix://${host.engine.socket}`,
        'docker-compose',
        '--file',
        file,
        'up',
        '--detach',
      ]
    : [
        process.execPath,
        builtEntry,
        'deploy',
        `--host=unix://${host.daemon.socket}`,
        '--file',
        file,
        '--resolve-image=never',
        '--timeout=30s',
      ];
  return run(['env', `PATH=${oldestComposeBin}:${process.env['PATH']}`, 'KEY=secret', ...command], {
    timeoutMs: 60_000,
  });
}

async function mustUp(name: string, project: string): Promise<string> {
  const result = await up(name, project);
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

const containersOf = (name: string): Promise<string> =>
  host.engine.mustDocker('ps', '--quiet', `--filter=name=${name}`);

const inside = async (name: string, script: string): Promise<string> =>
  host.engine.mustDocker('exec', await containersOf(name), 'sh', '-c', script);

test('a hostname may equal the container_name', async () => {
  await mustUp(
    'names',
    `services: { portal: { ${web}, hostname: the-portal, container_name: the-portal }, client: { ${web} } }`,
  );
  const request = (): Promise<string> =>
    inside('client', 'timeout 2 wget -qO /dev/null http://the-portal/ && echo yes || echo no');
  await until(async () => (await request()) === 'yes', 15_000, 'the portal responds');
  expectParity('hostname', {
    hostname: await inside('portal', 'hostname'),
    responds: await request(),
  });
});

const withMode = (mode: string): string => `
services: { web: { ${web}, secrets: [{ source: key, mode: ${mode} }], configs: [{ source: settings, mode: 0440 }] } }
secrets: { key: { environment: KEY } }
configs: { settings: { content: text } }`;

test('secrets and configs have their declared modes, and a redeploy keeps the container', async () => {
  await mustUp('modes', withMode('0400'));
  const before = await containersOf('modes');
  await mustUp('modes', withMode('0400'));
  expectParity('modes', {
    modes: await inside('modes', 'stat -c "%n %a" /run/secrets/key /settings'),
    isKept: (await containersOf('modes')) === before,
  });
});

natswarmTest('a deploy applies a changed mode of a secret', async () => {
  await mustUp('corrected', withMode('0256'));
  expect(await inside('corrected', 'stat -c %a /run/secrets/key')).toBe('256');
  await mustUp('corrected', withMode('0400'));
  expect(await inside('corrected', 'stat -c %a /run/secrets/key')).toBe('400');
});

test('a ulimit may be 0', async () => {
  await mustUp(
    'limits',
    `services: { web: { ${web}, ulimits: { core: 0, memlock: { soft: 0, hard: 4096 } } } }`,
  );
  expectParity('ulimits', {
    limits: await inside('limits', 'grep -E "core|locked" /proc/1/limits | tr -s " "'),
  });
});

test('a port may be published on both 0.0.0.0 and [::]', async () => {
  await mustUp(
    'ports',
    `services: { web: { ${web}, ports: ["0.0.0.0:8181:80", "[::]:8181:80"] } }`,
  );
  const responds = async (): Promise<boolean> => {
    const { code } = await host.engine.docker(
      'run',
      '--rm',
      '--network=host',
      SLEEP,
      'timeout',
      '2',
      'wget',
      '-qO-',
      `http://${host.ip}:8181/`,
    );
    return code === 0;
  };
  await until(responds, 15_000, 'the port responds');
  expectParity('ports', { respondsOverIPv4: await responds() });
});

test('a dependency cycle is refused by name', async () => {
  const result = await up(
    'cycle',
    `services: { a: { ${web}, depends_on: [b] }, b: { ${web}, links: [a] } }`,
  );
  const cycle = /\w(?: -> \w)+/.exec(said(result))?.[0].split(' -> ');
  expectParity('cycle', {
    isRefused: result.code !== 0,
    named: [...new Set(cycle)].sort(),
    containers: await containersOf('cycle'),
  });
});

/** A service that binds ports 80 and 81 of `name` when the test tells it to, after its task has begun to serve. httpd resolves no names. */
const binding = (name: string): string =>
  `image: "${SLEEP}", stop_grace_period: 1s, command: [sh, -c, 'until [ -e /tmp/go ]; do sleep 0.2; done;
    ip=$$(ping -c1 -W1 ${name} | head -1 | tr "()" "  " | xargs | cut -d" " -f3);
    httpd -p $$ip:81 -h /www; httpd -p $$ip:80 -h /www; exec start-sleep']`;

/** Returns the addresses that a container cannot reach after repeated attempts. */
async function unreachableFrom(name: string, addresses: readonly string[]): Promise<string[]> {
  const failed = await inside(
    name,
    `reach() { for i in $(seq 15); do timeout 1 wget -qO /dev/null http://$1/ && return; sleep 0.5; done; echo $1; }
    for one in ${addresses.join(' ')}; do reach $one & done; wait`,
  );
  return failed.split('\n').filter(Boolean).sort();
}

test('a service that listens on $HOSTNAME works at its published port and by name', async () => {
  const app = binding('$$HOSTNAME');
  const project = `
services:
  plain: { ${app}, ports: ["8201:80"] }
  local: { ${app}, hostname: custom, ports: ["127.0.0.1:8202:80"] }
  direct: { ${app}, ports: [{ mode: host, published: "8203", target: 80 }, "8205:81"] }
  owner: { image: "${SLEEP}", ports: ["8204:80"] }
  sidecar: { ${app}, network_mode: "service:owner" }
  peer: { ${web} }
  outsider: { image: "${SLEEP}", network_mode: host }`;
  await mustUp('bound', project);
  const before = await containersOf('bound');
  for (const name of ['plain', 'local', 'direct', 'sidecar'])
    await inside(`bound.${name}`, 'touch /tmp/go');
  const published = ['127.0.0.1:8202', ...[8201, 8203, 8204].map((port) => `${host.ip}:${port}`)];
  const names = ['plain', 'local', 'direct', 'owner'].flatMap((name) => [name, `${name}:81`]);
  await mustUp('bound', project);
  expectParity('listens on its hostname', {
    deadPorts: await unreachableFrom('outsider', published),
    deadNames: await unreachableFrom('bound.peer', names),
    deadForItself: await unreachableFrom('bound.plain', ['plain', '$HOSTNAME']),
    isKept: (await containersOf('bound')) === before,
  });
}, 120_000);

test('an only replica binds its own name', async () => {
  await mustUp(
    'own',
    `
services:
  kafka: { ${binding('kafka')}, ports: ["8211:80"] }
  queue: { ${binding('the-queue')}, container_name: the-queue }
  visitor: { image: "${SLEEP}", network_mode: host }
  reader: { ${web} }`,
  );
  for (const name of ['kafka', 'queue']) await inside(name, 'touch /tmp/go');
  expectParity('binds its own name', {
    deadNames: await unreachableFrom('reader', ['kafka', 'kafka:81', 'the-queue']),
    deadPorts: await unreachableFrom('visitor', [`${host.ip}:8211`]),
    deadForItself: await unreachableFrom('kafka', ['kafka']),
  });
});

natswarmTest(
  'peers keep the virtual IP, and so does a replica that is no longer the only one',
  async () => {
    const project = (replicas: number): string =>
      `services: { store: { ${web}, deploy: { replicas: ${replicas} } }, asker: { ${web} } }`;
    await mustUp('scaled', project(1));
    const [first, asker] = [await containersOf('scaled_store'), await containersOf('asker')];
    const lookUp = (id: string, name: string): Promise<string> =>
      host.engine.mustDocker(
        'exec',
        id,
        'sh',
        '-c',
        `nslookup -type=a ${name}. | grep '^Address: '`,
      );
    const virtualIp = await lookUp(asker, 'store');
    expect(await lookUp(first, 'store')).toBe(await lookUp(asker, 'tasks.store'));
    expect(await lookUp(first, 'store')).not.toBe(virtualIp);
    await mustUp('scaled', project(2));
    expect(await lookUp(first, 'store')).toBe(virtualIp);
  },
);

/** Sends from one UDP socket in the network namespace of a container, until it gets a response. */
const udpClient = `const socket = require('dgram').createSocket('udp4').on('message', () => process.exit());
setInterval(() => socket.send('x', 8221, process.argv[1]), 100);`;
const udpServer = `const socket = require('dgram').createSocket('udp4').bind(99, process.argv[1]);
socket.on('message', (data, { port, address }) => socket.send(data, port, address, () => process.exit()));`;

natswarmTest('a restarted daemon forwards a UDP flow that began before the listener', async () => {
  await mustUp('udp', `services: { echo: { ${web}, ports: ["8221:99/udp"] }, sender: { ${web} } }`);
  const inspect = async (name: string, field: string): Promise<string> =>
    host.engine.mustDocker('inspect', `--format={{${field}}}`, await containersOf(name));
  const runIn = async (name: string, program: string, address: string): Promise<CommandResult> => {
    const namespace = `--net=/proc/${await inspect(name, '.State.Pid')}/ns/net`;
    return run(
      [...host.engine.enter, 'nsenter', namespace, process.execPath, '--eval', program, address],
      {
        timeoutMs: 40_000,
      },
    );
  };
  const address = await inspect('udp_echo', '.NetworkSettings.Networks.udp_default.IPAddress');
  const client = runIn('sender', udpClient, host.ip);
  await host.daemon.stop();
  await host.startDaemon();
  expect(await Promise.all([client, runIn('udp_echo', udpServer, address)])).toMatchObject([
    { code: 0 },
    { code: 0 },
  ]);
});
