// docs/tutorial.md as printed, from a laptop against servers without natswarm. Pebble, SeaweedFS and local images replace the internet.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { markersDuring } from '../support/capture.ts';
import { postgresArchive, postgresBin } from '../support/databases.ts';
import { BASH, type CommandResult, imageArchive, until } from '../support/engine.ts';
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
/** The fourth one is the replacement, and has no images. The fifth joins for a while. */
let servers: readonly [SshHost, SshHost, SshHost];

beforeAll(async () => {
  hosts = await startSshHosts(5, true);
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
      '--cookie',
      'session=MARKER-cookie-',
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

const onLaptop = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, `set -e; ${script}`], { timeoutMs: 400_000 });

/** A database on s2 with a client on s1, and a published port whose only task is on s2. */
async function addMarkedServices(): Promise<void> {
  const archive = await postgresArchive(hosts.dir);
  for (const host of servers.slice(0, 2)) await host.feed(archive, 'docker', 'load');
  const create =
    'docker service create --quiet --no-resolve-image --network=shop_default --constraint';
  const created = await onLaptop(`${create} node.hostname==s2 --name=db database:1
    ${create} node.hostname==s1 --name=client database:1 /bin/start-sleep
    ${create} node.hostname==s2 --name=mesh --publish=8080:80 natswarm-web:1`);
  expect(created).toMatchObject({ code: 0 });
}

/** Sends a query, and through each server a cookie and a mesh request. Resolves with whether all got a response. */
async function sendMarkers(entries: readonly SshHost[]): Promise<boolean> {
  const query = `docker exec $(docker ps -qf name=client) timeout 5 ${postgresBin()}/psql -h db -U postgres -c "select 'MARKER-query-'"`;
  const [pages, results] = await Promise.all([
    Promise.all([...entries, ...entries].map(curl)),
    Promise.all([
      hosts.host(1).run(...BASH, query),
      ...entries.map(({ ip }) => hosts.fabric.exec(['curl', '-fsm5', `${ip}:8080/?MARKER-mesh-`])),
    ]),
  ]);
  return pages.every((text) => text.includes('version')) && results.every(({ code }) => code === 0);
}

test('no cookie, query or mesh request is readable between the servers, also during a reboot and a join', async () => {
  await addMarkedServices();
  const joining = hosts.host(5);
  const entries = [...servers, joining];
  const readableDuring = (work: () => Promise<void>): Promise<readonly string[]> =>
    markersDuring(
      hosts.fabric,
      entries.map(({ ip }) => ip),
      async () => {
        const done = new AbortController();
        const keepSending = async (): Promise<void> => {
          while (!done.signal.aborted) await Promise.all([sendMarkers(entries), sleep(1_000)]);
        };
        await Promise.all([keepSending(), work().finally(() => done.abort())]);
        await until(() => sendMarkers(entries), 60_000, 'responses through all servers');
      },
    );
  const availability = (): Promise<string> =>
    hosts.laptop.must('docker', 'node', 'inspect', '--format={{.Spec.Availability}}', 's5');
  const block = 'INPUT -p udp --dport 7946 -j DROP'.split(' ');

  const encrypted = await readableDuring(async () => {
    await hosts.host(2).reboot();
    await until(() => sendMarkers(servers), 60_000, 'the services to return');
    await joining.must('iptables', '-I', ...block);
    const blocked = await onLaptop('natswarm node add root@s5');
    expect(blocked.code).toBe(1);
    expect(said(blocked)).toContain('the tunnel does not pass between s1 and s5');
    expect(await availability()).toBe('pause');
    await joining.must('iptables', '-D', ...block);
    expect(await onLaptop('natswarm node add root@s5')).toMatchObject({ code: 0 });
    expect(await availability()).toBe('active');
  });
  expect(encrypted).toEqual([]);

  expect(await onLaptop('natswarm swarm encrypt --off')).toMatchObject({ code: 0 });
  expect(await readableDuring(async () => {})).toEqual(['cookie', 'mesh', 'query']);
  const mtu = 'docker exec $(docker ps -qf name=client) cat /sys/class/net/eth0/mtu';
  expect(await hosts.host(1).must(...BASH, mtu)).toBe('1450');
  const undone = await onLaptop(
    'natswarm swarm encrypt; docker service rm db client mesh; docker node rm --force s5',
  );
  expect(undone).toMatchObject({ code: 0 });
  await joining.stop();
});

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
