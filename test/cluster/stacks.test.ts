// The sample stacks of deploy/stacks, as their page says to deploy them. A second deploy changes nothing.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { untilPage } from '../support/network-hosts.ts';
import { projectRoot } from '../support/project-files.ts';
import { join as joinSwarm, swarmOfManagers } from '../support/swarm-hosts.ts';
import { loadTraefik, traefik } from '../support/https.ts';

const dir = join(projectRoot, 'deploy/stacks');
let hosts: Hosts;
let manager: Host;

/** What a published port of the stack answers, whichever host is asked. */
const answers: Readonly<Record<string, readonly [port: number, text: RegExp]>> = {
  careful: [8087, /version 1/],
  edge: [8084, /version 1/],
  environment: [8090, /backend\/ says:\nnatswarm-web/],
  monitoring: [8082, /on agent-h[12]/],
  private: [8085, /accounts\/ says:\nnatswarm-web/],
  repeated: [8089, /version 1/],
  settings: [8083, /This is settings_app on h[12]/],
  shop: [8081, /cache\/ says:\nnatswarm-web/],
  vote: [8092, /db\/ says:\nnatswarm-web/],
  zones: [8086, /version 1/],
};
const options = (stack: string) =>
  ['--resolve-image', 'never', '--compose-file', join(dir, `${stack}.yml`), stack] as const;
/** One of the files leaves something to the shell. */
const env = () => ({ DOCKER_SOCKET: manager.daemon.socket });
async function deploy(stack: string): Promise<void> {
  const args = ['stack', 'deploy', '--detach', ...options(stack)];
  const { code, stderr } = await manager.daemon.dockerWith({ env: env() }, ...args);
  if (code !== 0) throw new Error(stderr);
}

/** Every service has all of its tasks, and jobs have ended; but for one that waits for the night. */
async function isWhole(stack: string): Promise<boolean> {
  const shown = await manager.mustDocker(
    'stack',
    'services',
    '--format={{.Name}} {{.Replicas}}',
    stack,
  );
  return shown
    .split('\n')
    .filter((line) => !line.startsWith('jobs_report'))
    .every((line) => /(?:\((\d+)\/\1 completed\)| ([1-9]\d*)\/\2(?: \(max.*)?)$/.test(line));
}

const tasksOf = async (stack: string): Promise<readonly string[]> =>
  (await manager.mustDocker('stack', 'ps', '--quiet', '--no-trunc', stack)).split('\n').toSorted();

/** @param look at the stack when all of it runs */
async function tryTwice(stack: string, look?: () => Promise<void>): Promise<void> {
  await deploy(stack);
  await until(() => isWhole(stack), 90_000, `the services of ${stack}`);
  const page = answers[stack];
  if (page) for (const host of hosts.all) await untilPage(hosts, host, ...page);
  await look?.();

  const plan = await manager.daemon.natswarm({ env: env() }, 'plan', ...options(stack));
  if (stack === 'jobs') {
    // as in Swarm: each deploy runs them once more
    const anew = ['clean', 'import'].map((name) => `~ service jobs_${name}: the job runs again\n`);
    expect(plan.stdout).toBe(anew.join(''));
  } else {
    expect(plan.stdout).toBe('Nothing would change.\n');
    const before = await tasksOf(stack);
    await deploy(stack);
    expect(await tasksOf(stack)).toEqual(before);
  }
  await manager.mustDocker('stack', 'rm', stack);
}

beforeAll(async () => {
  hosts = await startHosts(2);
  const [first, second] = hosts.all as [Host, Host];
  manager = first;
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([first]);
  await joinSwarm(second, first, 'worker');
  for (const host of hosts.all)
    await manager.mustDocker('node', 'update', `--label-add=zone=${host.name}`, host.name);
  await manager.mustDocker('network', 'create', '--driver=overlay', '--attachable', 'commons');
});
afterAll(async () => {
  await hosts?.down();
});

const stacks = readdirSync(dir)
  .filter((file) => file.endsWith('.yml') && !['trial.yml', 'proxy.yml'].includes(file))
  .map((file) => file.replace('.yml', ''));

test.each(stacks)('%s', (stack) => tryTwice(stack));

/** `deploy/test` brings Traefik where it can. */
const withTraefik = existsSync(traefik) ? test : test.skip;
withTraefik('proxy: Traefik finds the service by its labels', async () => {
  await loadTraefik(manager);
  const asked = ['curl', '-sS', '--max-time', '5', '-H', 'Host: shop.example'];
  const isAnswered = async (): Promise<boolean> =>
    (await hosts.outside([...asked, `http://${manager.ip}:8093/`])).stdout.includes('version 1');
  await tryTwice('proxy', () => until(isAnswered, 60_000, 'the page behind Traefik'));
});
