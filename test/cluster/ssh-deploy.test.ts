// Deploys with builds from a laptop. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { oldestComposeBin } from '../support/compose-files.ts';
import { BASH, type CommandResult, until, WEB_1 } from '../support/engine.ts';
import { on } from '../support/parity/servers.ts';
import { releasedCommand } from '../support/released-command.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let server: SshHost;
let released: string;

const run = (script: string): Promise<CommandResult> => hosts.laptop.run(...BASH, script);
const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, `set -e\n${script}`);
const containerOf = (service: string): Promise<string> =>
  on(server, `docker ps --quiet --filter label=com.docker.swarm.service.name=${service}`);
const pageOf = async (service: string): Promise<string> =>
  on(server, `docker exec ${await containerOf(service)} cat /www/page`);
const temporaryTags = (): Promise<string> =>
  on(server, 'docker image ls --format {{.Tag}} natswarm-build');

const shop = { web: { build: '.', image: 'shop/web' }, worker: { image: 'shop/web' } };

async function checkout(dir: string, page: string, services: object = shop): Promise<void> {
  await hosts.laptop.write(`${dir}/compose.yaml`, JSON.stringify({ services }));
  await hosts.laptop.write(`${dir}/Dockerfile`, `FROM ${WEB_1}\nCOPY page /www/\n`);
  await hosts.laptop.write(`${dir}/page`, page);
}

/** Runs `$AFTER_BUILD` between a build and the next step of its deploy. */
const slowDocker = `#!/bin/sh
PATH=\${PATH#*:}
"\${0##*/}" "$@" || exit
case "$*" in *' build '*) env -u DOCKER_HOST sh -c "$AFTER_BUILD" ;; esac`;

/** Deploys one checkout as `prod`. Just after its build, another one with the same image name is built and deployed. */
async function overlap(label: string, otherStack: string, path = '$PATH'): Promise<void> {
  await checkout('one', `one ${label}`);
  await checkout('other', `other ${label}`);
  await must(`export PATH=${path} AFTER_BUILD='cd ../other && natswarm deploy ${otherStack}'
    cd one; PATH=~/slow:$PATH natswarm deploy prod`);
  for (const service of ['prod_web', 'prod_worker'])
    expect(await pageOf(service)).toBe(`one ${label}`);
  expect(await on(server, 'docker run --rm shop/web cat /www/page')).toBe(`other ${label}`);
  expect(await temporaryTags()).toBe('');
}

beforeAll(async () => {
  hosts = await startSshHosts(1);
  server = hosts.host(1);
  released = await releasedCommand(hosts, '2ba1786b');
  await hosts.loadImage();
  await hosts.laptop.write('slow-docker', slowDocker);
  await must(`natswarm node add --init root@s1
    for name in docker docker-compose; do install -D slow-docker ~/slow/$name; done`);
});
afterAll(() => hosts?.down());

test('a stack that 0.4.0 has built keeps its containers, also those that share an image', async () => {
  await checkout('one', 'first');
  await must(`cd one; ${released} deploy prod`);
  const before = await on(server, 'docker ps --quiet');
  await must('cd one; natswarm deploy prod');
  expect(await on(server, 'docker ps --quiet')).toBe(before);
});

test('overlapping deploys of two stacks run their own builds of one image name', async () => {
  await overlap('without buildx', 'staging');
  expect(await pageOf('staging_web')).toBe('other without buildx');
});

test('so do those with the oldest Docker Compose, and each logs in once', async () => {
  const logins = await server.logins();
  await overlap('oldest', 'staging', `${oldestComposeBin}:$PATH`);
  expect(await server.logins()).toBe(logins + 2);
  expect(await pageOf('staging_web')).toBe('other oldest');
});

test('of two checkouts of one stack, the deploy that ends last runs its own build', async () => {
  await hosts.laptop.installPlugins();
  await overlap('with buildx', 'prod');
  expect(await must('natswarm release diff prod')).not.toContain('prod_web');
});

test('services with the same build keep the image that 0.4.0 gave them, and the dry run agrees', async () => {
  await hosts.laptop.installPlugins();
  const app = { build: '.', image: 'shop/app' };
  await checkout('twins', 'twins', { b: app });
  await must(`cd twins; ${released} deploy`);
  const before = await containerOf('twins_b');
  await checkout('twins', 'twins', { a: app, b: app });
  expect(await must('cd twins; natswarm deploy; natswarm deploy --dry-run')).toContain(
    'Nothing would change',
  );
  expect(await containerOf('twins_b')).toBe(before);
});

test('an image gets this deploy’s build of its base, or the deploy fails', async () => {
  const linked = { context: 'child', additional_contexts: { 'shop/web': 'service:worker' } };
  await checkout('based', 'based', {
    web: shop.web,
    worker: shop.web,
    child: { build: 'child' },
    linked: { build: linked },
  });
  await hosts.laptop.write('based/child/Dockerfile', 'FROM shop/web\n');
  await must('cd based; natswarm deploy');
  expect(await pageOf('based_child')).toBe('based');
  expect(await pageOf('based_linked')).toBe('based');
  expect(await temporaryTags()).toBe('');
  const overlapped = `cd based; AFTER_BUILD='docker tag ${WEB_1} shop/web' PATH=~/slow:$PATH natswarm deploy`;
  expect(await run(overlapped)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('replaced the base image shop/web'),
  });
  expect(await pageOf('based_child')).toBe('based');
});

test('a deploy logs in once, names its steps, and removes only abandoned temporary tags', async () => {
  const [old, recent] = [25, 23].map((hours) => `${Date.now() - hours * 3_600_000}-0123456789ab-0`);
  await on(
    server,
    `for tag in ${old} ${recent} own; do docker tag ${WEB_1} natswarm-build:$tag; done`,
  );
  const [logins, container] = [await server.logins(), await containerOf('prod_web')];
  expect(await must('cd one; natswarm deploy prod')).toMatch(
    /^Connecting to root@s1\nBuilding web\n[^]*Resolving image digests\n/,
  );
  expect(await server.logins()).toBe(logins + 1);
  expect(await containerOf('prod_web')).toBe(container);
  expect((await temporaryTags()).split('\n').toSorted()).toEqual([recent, 'own']);
});

test('a deploy that loses its SSH connection says so at once, and its release continues', async () => {
  await checkout('one', 'disconnected');
  const deploy = run('cd one; natswarm deploy prod >~/progress');
  const isUpdating = async (): Promise<boolean> =>
    (await run('grep updating ~/progress')).code === 0;
  await until(isUpdating, 60_000, 'the update');
  await on(server, 'kill $(ps -o pid= --ppid $(systemctl show --value --property MainPID ssh))');
  expect(await deploy).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/SSH connection was lost.*"natswarm release ls prod"/),
  });
  const hasEnded = async (): Promise<boolean> =>
    !(await must('natswarm release ls prod')).includes('running');
  await until(hasEnded, 30_000, 'the end of the release');
  expect(await pageOf('prod_web')).toBe('disconnected');
});

test.each([10, 2])(
  'a sudo user outside the docker group builds six services with MaxSessions %i',
  async (sessions) => {
    await on(
      server,
      `sed -i '1i MaxSessions ${sessions}' /etc/ssh/sshd_config; systemctl restart ssh`,
    );
    const names = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const name of names) await checkout(`many/${name}`, `${name} ${sessions}`);
    await checkout('many', '', Object.fromEntries(names.map((name) => [name, { build: name }])));
    await must('cd many; natswarm deploy --host ssh://ops@s1');
    for (const name of names) expect(await pageOf(`many_${name}`)).toBe(`${name} ${sessions}`);
  },
);

test('a sign-in link is shown while the login waits for it', async () => {
  await server.write('/etc/ssh/banner', 'To authenticate, visit: https://login.example/a/1\n');
  const gate =
    '#!/bin/sh\nuntil [ -e /run/signed-in ]; do sleep 0.1; done; cat /etc/ssh/test_authorized';
  await server.write('/etc/ssh/gate', gate, '755');
  const settings = String.raw`Banner /etc/ssh/banner\nAuthorizedKeysFile none\nAuthorizedKeysCommand /etc/ssh/gate\nAuthorizedKeysCommandUser root`;
  await on(server, `sed -i '1i ${settings}' /etc/ssh/sshd_config; systemctl restart ssh`);
  const command = must('natswarm release ls prod 2>~/said');
  const isShown = async (): Promise<boolean> =>
    (await run('cat ~/said')).stdout.includes('root@s1: To authenticate, visit: https://login');
  await until(isShown, 20_000, 'the link');
  await on(server, 'touch /run/signed-in');
  expect(await command).toContain('succeeded');
});

test('the sign-in link of a proxy command is shown too', async () => {
  const proxy =
    'echo Open https://access.example >&2; until grep -q access.example ~/said; do sleep 0.1; done; exec ssh -W localhost:22 root@s1';
  await hosts.laptop.write('proxy', proxy);
  await must(String.raw`printf 'Host gated\n HostKeyAlias s1\n ProxyCommand sh proxy\n' >>~/.ssh/config
    natswarm tree --host ssh://root@gated 2>~/said`);
  expect(await must('cat ~/said')).toContain('root@gated: Open https://access.example');
});

test.each(['desktop-linux', 'default'])(
  'after a switch to the context %s, the error names the context of the swarm',
  async (context) => {
    await run('docker context create desktop-linux --docker host=unix://$HOME/desktop.sock');
    await must(`docker context use ${context}`);
    const { code, stderr } = await run('cd one; natswarm deploy prod');
    expect(code).toBe(1);
    const [, remedy = 'false'] = /"(docker context use natswarm-s1)"/.exec(stderr) ?? [];
    expect(await must(`${remedy}; natswarm release ls prod`)).toContain('succeeded');
  },
);
