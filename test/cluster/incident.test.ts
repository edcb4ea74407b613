// Follows docs/guides/investigate-incident.md on a manager, while the tasks run on a worker.

import { mkdir, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { programs } from '../support/page-examples.ts';
import { RunningCommand } from '../support/running-command.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun, shellIn } from '../support/volumes.ts';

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
const withData = { volumes: ['/data'] };
const restart_policy = { delay: '100ms' };

const services = {
  web: service(idle),
  api: service(`head -c 80000000 /dev/zero >/cache/all; ${idle}`, {}, { tmpfs: ['/cache'] }),
  search: service(idle, {}, {
    healthcheck: {
      test: '! test -e /broken || { echo index is read-only; exit 1; }',
      interval: '1s',
      retries: 2,
    },
  }),
  worker: service(
    `mkdir /data/lock 2>/dev/null || { echo queue is locked; exit 1; }
     until [ -e /crash ]; do sleep 0.2; done; echo panic: corrupt message; exit 2`,
    { restart_policy },
    { volumes: ['queue:/data'] },
  ),
  report: service(
    'if mkdir /data/ran 2>/dev/null; then echo database timed out; exit 3; fi; echo report sent',
    { mode: 'replicated-job', restart_policy, labels: { 'natswarm.schedule': '*/2 * * * * *' } },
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
  return [command.slice(2), output] as const;
});

test.each(examples)('%s', async (command, output) => {
  const socket = `unix://${manager.daemon.socket}`;
  const line = `export PATH=$PWD/bin:$PATH DOCKER_HOST=${socket} NATSWARM_HOST=${socket}; ${command.replace('TASKID', crashed)}`;
  const got = await shellIn(manager.dir, line.replace('natswarm events --since 2h', 'timeout 4 natswarm events --since 2h || true'));
  process.stderr.write(`$ ${command}\n${got}\n`);
});
