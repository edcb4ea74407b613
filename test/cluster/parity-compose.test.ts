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
  expect(await mustUp('modes', withMode('0400'))).not.toContain('lose access');
  expectParity('modes', {
    modes: await inside('modes', 'stat -c "%n %a" /run/secrets/key /settings'),
    isKept: (await containersOf('modes')) === before,
  });
});

natswarmTest('a deploy that corrects the mode that 0.3 gave a secret warns', async () => {
  await mustUp('corrected', withMode('0256'));
  expect(await mustUp('corrected', withMode('0400'))).toMatch(
    /secret key: .*0256 .*0400.*may lose access/,
  );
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
