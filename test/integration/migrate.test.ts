// A swarm of one host: to natswarm and back, and what is refused on the way.

import { existsSync } from 'node:fs';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { encryptionOf, isWhole, migrate, mustMigrate, switchNode } from '../support/migrate.ts';
import { breakWg } from '../support/network-hosts.ts';

let hosts: Hosts;
let host: Host;
let dir: string;

beforeAll(async () => {
  hosts = await startHosts(1);
  host = hosts.host(1);
  dir = join(hosts.dir, 'files');
  await Promise.all([hosts.loadImage(), mkdir(dir)]);
  await writeFile(join(dir, 'password'), 'sesame');
});
afterAll(async () => {
  await hosts?.down();
});

const refusal = async (...args: string[]): Promise<string> => {
  const { code, stderr } = await migrate(host, '', ...args);
  expect(code).toBe(1);
  return stderr;
};
const portsIn = async (docker: Pick<Host, 'mustDocker'>): Promise<readonly string[]> => {
  const format =
    '{{range .Endpoint.Ports}}{{.PublishedPort}}/{{.Protocol}}/{{.PublishMode}} {{end}}';
  return (await docker.mustDocker('service', 'inspect', `--format=${format}`, 'db'))
    .split(' ')
    .sort();
};
const password = async (): Promise<string> => {
  const id = await host.engine.mustDocker('ps', '--quiet', '--filter=name=^db[.]');
  return host.engine.mustDocker('exec', id, 'cat', '/data/mark', '/run/secrets/password');
};

test('a single host without WireGuard goes to natswarm and back', async () => {
  const { engine } = host;
  const [there, back] = [join(dir, 'there'), join(dir, 'back')];
  expect(await refusal('plan')).toContain('h1 (unix:///');
  await engine.mustDocker('swarm', 'init', '--advertise-addr', host.ip);
  await engine.mustDocker('secret', 'create', 'password', join(dir, 'password'));
  await engine.mustDocker('network', 'create', '--driver=overlay', 'back');
  // Swarm publishes a port even if a program listens on it
  await host.exec(['sh', '-c', 'busybox httpd -p 127.0.0.1:8080 >/dev/null 2>&1']);
  const flags =
    '--detach --no-resolve-image --secret=password --name=db --network=back --mount=source=db,target=/data ' +
    '-p 8080:80 -p 80 -p 8080:80/udp -p 80/udp -p mode=host,published=8081,target=80';
  await engine.mustDocker('service', 'create', ...flags.split(' '), 'natswarm-sleep:1');
  // Swarm also lets two stacks write to one volume.
  for (const stack of ['one', 'two']) {
    const label = `com.docker.stack.namespace=${stack}`;
    const sharing = `--detach --no-resolve-image --stop-grace-period=0s --name=${stack}_app --label=${label} --mount=source=shared,target=/data,volume-label=${label}`;
    await engine.mustDocker('service', 'create', ...sharing.split(' '), 'natswarm-sleep:1');
  }
  const inEngine = () => isWhole((...args) => engine.mustDocker(...args));
  await until(inEngine, 30_000, 'the service');
  const id = await engine.mustDocker('ps', '--quiet', '--filter=name=^db[.]');
  await engine.mustDocker('exec', id, 'sh', '-c', 'echo rows >/data/mark');

  const ports = await portsIn(engine);
  expect(new Set(ports).size).toBe(5);

  const job =
    '--mode=replicated-job --name=import --no-resolve-image --quiet natswarm-sleep:1 true';
  await engine.mustDocker('service', 'create', ...job.split(' '));
  expect(await mustMigrate(host, '', 'plan')).toContain('job import is complete and left out');
  await engine.mustDocker('service', 'rm', 'import');

  // a typing error, a folder without an export: nothing has happened
  expect(await refusal('plan', '--once', 'bd')).toContain('there are: db');
  expect(await refusal('switch', there)).toContain(`natswarm migrate export ${there}`);
  expect(await refusal('switch')).toContain('--join ADDRESS:PORT');
  await engine.mustDocker('node', 'update', '--availability=drain', 'h1');
  expect(await refusal('export', there)).toContain('--availability active h1');
  await engine.mustDocker('node', 'update', '--availability=active', 'h1');
  await mustMigrate(host, '', 'export', there);
  expect(await refusal('export', there)).toContain('--replace');
  await until(inEngine, 30_000, 'the service');

  expect(await host.exec(['sh', '-ec', breakWg])).toMatchObject({ code: 0 });
  await switchNode(host, '', there);
  await until(() => isWhole((...args) => host.mustDocker(...args)), 30_000, 'it in natswarm');
  expect(await password()).toBe('rows\nsesame');
  expect(existsSync(join(there, 'secrets'))).toBe(false);
  expect(await host.mustDocker('service', 'ps', '--format={{.Error}}', 'db')).toBe('');
  expect(await portsIn(host)).toEqual(ports);
  expect(await host.mustDocker('stack', 'ls', '--format={{.Name}}')).toBe('one\ntwo');
  expect(await host.mustDocker('service', 'inspect', 'db')).toContain('publish.take-over');
  await host.mustDocker('service', 'update', '--quiet', '--publish-add=8082:80', 'db');
  const more = [...ports, '8082/tcp/ingress'].sort();
  expect(await portsIn(host)).toEqual(more);

  // as after an interruption between the swarm's creation and its opt-out
  expect(await encryptionOf(host)).toMatchObject({ Encrypted: true });
  await mustMigrate(host, '', 'switch', there, '--no-encrypt');
  expect(await encryptionOf(host)).toMatchObject({ Encrypted: false, Chosen: true });

  const [natswarm, docker] = [`unix://${host.daemon.socket}`, `unix://${engine.socket}`];
  await mkdir(join(back, 'secrets'), { recursive: true });
  await writeFile(join(back, 'secrets', 'tls.key'), 'not from the export');
  await mustMigrate(host, '', 'export', back, '--from', natswarm, '--no-secrets');
  await mustMigrate(host, '', 'export', back, '--from', natswarm, '--replace');
  await mustMigrate(host, '', 'switch', back, '--from', natswarm, '--host', docker);
  await until(inEngine, 30_000, 'it in Docker again');
  expect(await portsIn(engine)).toEqual(more);
  expect(await readdir(join(back, 'secrets'))).toEqual(['tls.key']);
  expect(await password()).toBe('rows\nsesame');
});
