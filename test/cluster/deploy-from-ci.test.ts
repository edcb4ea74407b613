// The second workflow of the guide "Deploy from CI", run by an ordinary user without a terminal. Each test continues from the previous one.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { run, until } from '../support/engine.ts';
import { must } from '../support/hosts/processes.ts';
import { npmInstall, packBuild } from '../support/install-sdk.ts';
import { commandBlocks } from '../support/page-examples.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { startRegistry } from '../support/registry.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';
import { ending, runWorkflow, type Values, workflowNamed } from '../support/workflow-runner.ts';

const test = canRunSystemd ? always : always.skip;
const page = 'docs/guides/deploy-from-ci.md';
const registry = '127.0.0.1:5000';
/** The values of the workflow's expressions. */
const settings: Values = {
  'vars.REGISTRY': registry,
  'vars.REGISTRY_USER': 'ci',
  'secrets.REGISTRY_TOKEN': 'pull-token',
  'inputs.release': '',
};
let hosts: SshHosts;

const onLaptop = (script: string): Promise<string> =>
  mustRunLong(hosts.laptop, `set -e; ${script}`);
const onServer = (script: string): Promise<string> =>
  mustRunLong(hosts.host(1), `set -e; ${script}`);
const version = (): Promise<string> =>
  onServer(`docker exec $(docker ps -q) sh -c 'echo $VERSION'`);

function commit(fields: object): Promise<void> {
  const web = { image: `${registry}/web:2`, ...fields };
  return hosts.laptop.write('compose.yaml', JSON.stringify({ services: { web } }));
}

async function runJob(given: Values = {}): Promise<object> {
  await onLaptop('rm -rf ~/.ssh');
  return runWorkflow(hosts.laptop, workflowNamed(page, 'Deploy'), { ...settings, ...given });
}

/** The runner has no internet access, so npm finds the package's dependencies in its cache. */
async function providePackage(): Promise<void> {
  const { home } = hosts.laptop;
  const cache = join(home, '.npm');
  const tarball = await packBuild(home);
  await npmInstall('--global', '--prefix', join(hosts.dir, 'npm'), '--cache', cache, tarball);
  await must(['chown', '-R', `--reference=${home}`, cache]);
  const source = await run(['npm', 'config', 'get', 'registry'], { env: process.env as Values });
  await writeFile(join(home, '.npmrc'), `offline=true\nregistry=${source.stdout}`);
  settings['vars.NATSWARM_PACKAGE'] = tarball;
}

async function pushPrivateImages(): Promise<void> {
  await hosts.loadImage();
  await onServer('touch /run/login');
  await startRegistry({ enter: hosts.host(1).entering }, 5000, '127.0.0.1', '/run/login');
  await onServer(`for n in 1 2; do
      docker tag natswarm-web:$n ${registry}/web:$n
      docker push ${registry}/web:$n
      docker rmi natswarm-web:$n ${registry}/web:$n
    done
    printf ci:pull-token >/run/login`);
}

/** Follows the guide's commands, on a server that has its keys in the usual places. */
async function createKey(): Promise<void> {
  await onServer(`cd /etc/ssh; cp test_key.pub ssh_host_ed25519_key.pub
    sed -i 's|^AuthorizedKeysFile.*|& .ssh/authorized_keys|' sshd_config; systemctl restart ssh`);
  const { ip } = hosts.host(1);
  settings['vars.NATSWARM_HOST'] = `ssh://root@${ip}`;
  settings['vars.KNOWN_HOSTS'] = `${ip} ${await onLaptop(commandBlocks(page).join(''))}`;
  settings['secrets.SSH_KEY'] = await onLaptop('cat ~/.ssh/shop-ci');
}

beforeAll(async () => {
  hosts = await startSshHosts(1);
  await Promise.all([providePackage(), pushPrivateImages(), createKey()]);
  // The laptop then becomes the runner, without the CLI and its context.
  await onLaptop(
    'natswarm node add root@s1 --init; rm -r ~/{bin/natswarm,natswarm,.docker,.config}',
  );
});
afterAll(() => hosts?.down());

test.each(['1', '2'])('the job deploys version %s of a private image', async (tag) => {
  await commit({ image: `${registry}/web:${tag}` });
  expect(await runJob()).toEqual(ending('Deploy', 0, 'Stack shop is running.'));
  expect(await version()).toBe(tag);
});

const login = 'Log in to the registry';

test.each([
  ['a failed build', { build: '.' }, {}, ending('Deploy', 1, 'Dockerfile')],
  ['an invalid file', { portz: [] }, {}, ending('Deploy', 1, 'portz')],
  ['a wrong tag', { image: `${registry}/web:typo` }, {}, ending('Deploy', 1, 'web:typo')],
  ['a refused login', {}, { 'secrets.REGISTRY_TOKEN': 'expired' }, ending(login, 1, registry)],
  ['an unknown host', {}, { 'vars.KNOWN_HOSTS': '' }, ending(login, 1, 'host key is unknown')],
])('%s fails the job, and the healthy container keeps running', async (_, fields, given, end) => {
  const before = await onServer('docker ps -q');
  await commit(fields);
  expect(await runJob(given)).toEqual(end);
  expect(await onServer('docker ps -q')).toBe(before);
});

test('a crashing release waits for another pipeline’s deploy, and is rolled back to that one', async () => {
  const healthcheck = { test: 'test -e /gate/open', interval: '1s', start_period: '5m' };
  const web = { image: `${registry}/web:2`, environment: ['VERSION=other'], healthcheck };
  const services = { web: { ...web, volumes: ['/run/gate:/gate:ro'] } };
  await hosts.host(1).write('/srv/other.yaml', JSON.stringify({ services }));
  await onServer('mkdir /run/gate');
  const other = onServer(
    'PATH=$PATH:/usr/local/lib/natswarm/bin natswarm deploy shop -f /srv/other.yaml',
  );
  await until(async () => (await version().catch(() => '')) === 'other', 90_000, 'its container');
  await commit({ command: ['false'] });
  let hasEnded = false;
  const job = runJob().finally(() => {
    hasEnded = true;
  });
  await until(
    async () => hasEnded || (await onLaptop('cat ~/step.log')).includes('waiting for release'),
    90_000,
    'the queue',
  );
  await onServer('touch /run/gate/open');
  expect(await other).toContain('Stack shop is running.');
  expect(await job).toEqual(ending('Deploy', 1, 'shop was rolled back'));
  expect(await version()).toBe('other');
});

test('a run with a release number rolls back to it, and needs no valid token or file', async () => {
  await commit({ portz: [] });
  const given = { 'inputs.release': '1', 'secrets.REGISTRY_TOKEN': 'expired' };
  expect(await runJob(given)).toEqual(ending('Roll back', 0, 'which restores 1'));
  expect(await version()).toBe('1');
});
