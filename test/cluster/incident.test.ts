// Follows docs/guides/investigate-incident.md on a manager, while the tasks run on a worker.

import { mkdir, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { programs } from '../support/page-examples.ts';
import { RunningCommand } from '../support/running-command.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let hosts: Hosts;
let manager: Host;
/** The ID of the worker's task that crashed first. */
let crashed: string;

const service = (script: string, deploy: object = {}, more: object = {}): object => ({
  image: SLEEP,
  command: ['sh', '-c', script],
  stop_grace_period: '0s',
  deploy: { placement: { constraints: ['node.role == worker'] }, ...deploy },
  ...more,
});
const idle = 'sleep 10000';
const quickly = { delay: '100ms' };

const services = {
  web: service(idle),
  api: service(`head -c 80000000 /dev/zero >/cache/all; ${idle}`, {}, { tmpfs: ['/cache'] }),
  search: service(
    idle,
    {},
    {
      healthcheck: {
        test: '! test -e /broken || { echo index is read-only; exit 1; }',
        interval: '1s',
        retries: 2,
      },
    },
  ),
  worker: service(
    `mkdir /data/lock 2>/dev/null || { echo queue is locked; exit 1; }
     until [ -e /crash ]; do sleep 0.2; done; echo panic: corrupt message; exit 2`,
    { restart_policy: quickly },
    { volumes: ['queue:/data'] },
  ),
  report: service(
    'if mkdir /data/ran 2>/dev/null; then echo database timed out; exit 3; fi; echo report sent',
    {
      mode: 'replicated-job',
      restart_policy: quickly,
      labels: { 'natswarm.schedule': '*/2 * * * * *' },
    },
    { volumes: ['reports:/data'] },
  ),
};

const exec = (name: string, script: string): Promise<string> =>
  manager.mustDocker('exec', `shop_${name}.1`, 'sh', '-c', script);
const tasksOf = async (name: string): Promise<readonly string[]> =>
  (await manager.mustDocker('service', 'ps', '--quiet', '--no-trunc', `shop_${name}`)).split('\n');

/** Waits until the service has had more tasks than its history holds. */
async function untilHistoryIsOverrun(name: string): Promise<void> {
  const seen = new Set<string>();
  const isOverrun = async (): Promise<boolean> => {
    for (const id of await tasksOf(name)) seen.add(id);
    return seen.size > 7;
  };
  await until(isOverrun, 150_000, `eight tasks of ${name}`);
}

beforeAll(async () => {
  hosts = await startHosts(2);
  manager = hosts.host(1);
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(hosts.host(2), manager, 'worker');
  const file = `${manager.dir}/compose.yaml`;
  await writeFile(file, JSON.stringify({ services, volumes: { queue: {}, reports: {} } }));
  await mustRun(manager, 'deploy', '--resolve-image=never', '--file', file, 'shop');
  await mkdir(`${manager.dir}/bin`);
  const wrapper = `#!/bin/sh\nexec '${process.execPath}' '${builtEntry}' "$@"\n`;
  await writeFile(`${manager.dir}/bin/natswarm`, wrapper, { mode: 0o755 });

  await exec('web', 'echo POST /orders request=7f3a >/proc/1/fd/1');
  await exec('api', 'echo request=7f3a payment refused >/proc/1/fd/2');
  await exec('web', 'echo GET / request=91c0 >/proc/1/fd/1');
  [crashed = ''] = await tasksOf('worker');
  await exec('worker', 'touch /crash');
  await exec('search', 'touch /broken');
  await Promise.all(['worker', 'report'].map(untilHistoryIsOverrun));
}, 400_000);
afterAll(() => hosts?.down());

const examples = programs('docs/guides/investigate-incident.md', 'console').map((block) => {
  const [command = '', ...output] = block.trimEnd().split('\n');
  return [command.slice(2), output.filter((line) => line !== '…')] as const;
});

/** Removes what differs between runs: times, task IDs, hostnames, usage and the widths of columns. */
const general = (line: string): string =>
  line
    .replaceAll(/^\S+Z|\.\w{12}(?=@)|[\d.]+(?:%| [KM]iB)/g, '')
    .replaceAll(/\bh(\d)\b/g, 'node$1')
    .replaceAll(/ +/g, ' ');

test.each(examples)('%s prints the lines that the guide shows', async (command, shown) => {
  const path = `${manager.dir}/bin:${process.env['PATH']}`;
  const env = [`PATH=${path}`, `DOCKER_HOST=unix://${manager.daemon.socket}`];
  await using running = new RunningCommand([
    'env',
    ...env,
    'sh',
    '-c',
    `exec ${command.replace(/\w+@node2/, `${crashed.slice(0, 12)}@h2`)}`,
  ]);
  const missing = (): readonly string[] => {
    const left = shown.map(general);
    for (const line of running.stdout.split('\n')) if (general(line) === left[0]) left.shift();
    return left;
  };
  // one of the commands follows, and never ends
  await until(() => missing().length === 0 || running.child.stdout.closed, 30_000, command);
  expect(missing()).toEqual([]);
});
