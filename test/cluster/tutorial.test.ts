// docs/tutorial.md as printed, from a laptop against servers without natswarm. Pebble, SeaweedFS and local images replace the internet.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, imageArchive, until } from '../support/engine.ts';
import { must } from '../support/hosts/processes.ts';
import { importTraefik, resultsDuring, through, TRAEFIK } from '../support/https.ts';
import { programs } from '../support/page-examples.ts';
import { Pebble } from '../support/pebble.ts';
import { readProjectFile } from '../support/project-files.ts';
import { Bucket } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { said } from '../support/swarm-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const page = 'docs/tutorial.md';
const compose = programs(page, 'yaml').join('');
const url = 'https://shop.example.org/';
let hosts: SshHosts;
let pebble: Pebble;
let bucket: Bucket;
/** The fourth one is the replacement, and has no images. */
let servers: readonly [SshHost, SshHost, SshHost];

beforeAll(async () => {
  hosts = await startSshHosts(4);
  const { dir, fabric } = hosts;
  servers = [hosts.host(1), hosts.host(2), hosts.host(3)];
  bucket = new Bucket(hosts);
  pebble = new Pebble(dir, fabric);
  await Promise.all([bucket.start(), pebble.start(), fabric.connectMachine(`nst${process.pid}`)]);
  await pebble.resolve('shop.example.org', hosts.host(2).ip);
  for (const host of servers) {
    await host.feed(await imageArchive(), 'docker', 'load');
    await must([...BASH, importTraefik('"$@"'), 'import', ...host.entering, 'docker']);
    await host.must(
      ...BASH,
      `docker tag ${TRAEFIK} traefik:v3.7; docker tag natswarm-web:1 nginx:1.28-alpine; docker tag natswarm-web:2 nginx:1.29-alpine`,
    );
  }
}, 300_000);

afterAll(async () => {
  pebble?.stop();
  await bucket?.stop();
  await hosts?.down();
});

function commandsOf(heading: string): string {
  const section = readProjectFile(page)
    .split('\n## ')
    .find((text) => text.startsWith(heading));
  const lines = section?.match(/(?<=^ {4}|^\$ )(natswarm|docker) .*/gm) ?? ['false'];
  return (
    ['set -e', ...lines]
      .join('\n')
      .replace('--email ADDRESS', pebble.flags.join(' '))
      // there is no terminal for the confirmation
      .replace('recovery restore', '$& --force')
  );
}

async function follow(heading: string): Promise<string> {
  const result = await hosts.laptop.exec([...BASH, `exec 2>&1; ${commandsOf(heading)}`], {
    timeoutMs: 240_000,
  });
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

const curl = async ({ ip }: SshHost): Promise<string> =>
  said(
    await hosts.fabric.exec([
      'curl',
      '-sS',
      '--max-time',
      '5',
      '--cacert',
      pebble.rootFile,
      '--connect-to',
      `::${ip}:`,
      url,
    ]),
  );

test('four commands give a site whose certificate curl accepts on every server', async () => {
  await hosts.laptop.write('compose.yaml', compose);
  await follow('Create the swarm');
  expect(await follow('Deploy a website')).toContain(url);
  for (const host of servers) expect(await curl(host)).toContain('version 1');
  expect(await hosts.laptop.must('natswarm', 'deploy', '--dry-run')).not.toContain('~ service');
}, 400_000);

test('no request fails during an update and node upgrade', async () => {
  await hosts.laptop.write('compose.yaml', compose.replace('1.28', '1.29'));
  await hosts.laptop.setVersion('9.0.0+abcdef0');
  const targets = servers.map(({ ip }) => through(ip, url, pebble.rootFile));
  const results = await resultsDuring(targets, async () => {
    await follow('Roll out an update');
    expect(await follow('Upgrade natswarm')).toContain('Upgraded 3 nodes');
  });
  expect(new Set(results.map((result) => result.replace(/ on .*/s, '')))).toEqual(
    new Set(['200 natswarm-web version 1', '200 natswarm-web version 2']),
  );
}, 400_000);

test('the site survives a server, and a backup restores it without the CA', async () => {
  const [s1, s2, s3] = servers;
  const ps =
    'docker service ps shop_web -f desired-state=running --format {{.Node}}:{{.CurrentState}}';
  const tasks = async (): Promise<string> => said(await hosts.laptop.run(...BASH, ps));
  const hadTask = (await tasks()).includes('s3:');
  const began = performance.now();
  await s3.stop();
  await until(
    async () => said(await hosts.laptop.run('docker', 'node', 'ls')).includes('Down'),
    30_000,
    's3 to be down',
  );
  // traffic moves before the tasks do
  for (const host of [s1, s2]) expect(await curl(host)).toContain('version 2');
  await until(
    async () => /^(s[12]:Running.*\n?){3}$/.test(await tasks()),
    30_000,
    'its tasks to run elsewhere',
  );
  // 15 s from its last heartbeat, which is at most 3 s old on a ready node
  expect(performance.now() - began).toBeGreaterThan(hadTask ? 12_000 : 0);
  await follow('Simulate a node failure');
  for (const host of [s1, s2]) expect(await curl(host)).toContain('version 2');

  const settings = Object.entries(bucket.settings).map((entry) => entry.join('='));
  await hosts.laptop.write('restic.env', settings.join('\n'));
  await follow('Back up the swarm');
  pebble.stop();
  await Promise.all([s1.stop(), s2.stop()]);
  expect(await follow('Restore the swarm')).toContain(hosts.host(4).ip);
  expect(await curl(hosts.host(4))).toContain('version 2');
}, 600_000);
