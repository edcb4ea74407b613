// Three deploys from a laptop, and a rollback to the first from another workstation.

import { join } from 'node:path';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, imageArchive, SLEEP } from '../support/engine.ts';
import { must } from '../support/hosts/processes.ts';
import { importTraefik, through, TRAEFIK, visit } from '../support/https.ts';
import { Pebble } from '../support/pebble.ts';
import { domain, mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let pebble: Pebble;

const onLaptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const get = (path: string): Promise<string> =>
  visit({
    ...through(hosts.host(1).ip, `https://${domain}`, pebble.rootFile),
    method: 'GET',
    path,
  });
const pages = (): Promise<readonly string[]> =>
  Promise.all(['/image', '/config', '/data/starts'].map(async (path) => (await get(path)).trim()));

const project = (version: number): object => ({
  name: 'shop',
  services: {
    web: {
      build: { context: '.', args: { BUILD: version } },
      command: [
        'sh',
        '-c',
        'printf %s $$(cat /w/image) >>/w/data/starts; exec busybox httpd -f -h /w',
      ],
      stop_grace_period: '0s',
      configs: [{ source: 'page', target: '/w/config' }],
      volumes: ['data:/w/data'],
      labels: { 'natswarm.http.host': domain, 'natswarm.http.port': '80' },
    },
  },
  configs: { page: { content: `page${version}` } },
  volumes: { data: {} },
});

beforeAll(async () => {
  hosts = await startSshHosts(2);
  pebble = new Pebble(hosts.dir, hosts.fabric);
  await Promise.all([pebble.start(), hosts.fabric.connectMachine(`nsh${process.pid}`)]);
  const first = hosts.host(1);
  await pebble.resolve(domain, first.ip);
  await must([...BASH, importTraefik('"$@"'), 'import', ...first.entering, 'docker']);
  await first.feed(await imageArchive(), 'docker', 'load');
  await onLaptop(`set -e
    natswarm node add root@s1 --init
    natswarm node add root@s2
    natswarm proxy enable ${pebble.flags.join(' ')} --image=${TRAEFIK}`);
}, 400_000);
afterAll(async () => {
  pebble?.stop();
  await hosts?.down();
});

test('the first version answers through HTTPS with today’s data', async () => {
  const { laptop } = hosts;
  await laptop.write(
    'Dockerfile',
    `FROM ${SLEEP}\nARG BUILD\nRUN mkdir /w && echo v$BUILD >/w/image`,
  );
  // so that neither a task nor the previous spec holds the first image, but only its release
  await onLaptop('docker swarm update --task-history-limit=2');
  for (const version of [1, 2, 3]) {
    await laptop.write('compose.yaml', JSON.stringify(project(version)));
    await onLaptop('natswarm deploy');
  }
  const node = () =>
    onLaptop("docker service ps shop_web -f desired-state=running --format '{{.Node}}'");
  const target = (await node()) === 's1' ? 's2' : 's1';
  await onLaptop(`natswarm volume move shop_data --to ${target}`);
  for (const host of hosts.all) await host.must('docker', 'container', 'prune', '--force');
  await onLaptop('natswarm image prune --force');

  const other = join(laptop.home, 'other');
  const output = await onLaptop(`mkdir ${other} && cd ${other} &&
    XDG_CONFIG_HOME=${other} DOCKER_CONFIG=${other} natswarm release rollback shop 1 --host ssh://ops@s1`);
  expect(output).toMatch(new RegExp(`config shop_page: another version[^]*https://${domain}/`));
  expect(await pages()).toEqual(['200 v1', '200 page1', '200 v1v2v3v3v1']);
  expect(await node()).toBe(target);
}, 600_000);
