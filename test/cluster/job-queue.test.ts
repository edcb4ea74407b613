// The stack of the guide "Run a job for each message" handles 300 orders on three servers, through the events of an ordinary month.
// Each container reports its start to this test, and its result must have its output. The tests build on each other.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cp } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { SLEEP, until } from '../support/engine.ts';
import { installSdk, npmInstall } from '../support/install-sdk.ts';
import { type PlainNats, startPlainNats } from '../support/plain-nats.ts';
import { projectRoot } from '../support/project-files.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let company: PlainNats;
let orders = 0;
const runs: { readonly id: number; readonly run: string; readonly node: string }[] = [];
const results: { readonly id: number; readonly outcome: string; readonly output: string }[] = [];
/** The jobs on these nodes keep running. */
const held = new Set<string>();

const witness = createServer(({ url = '' }, response) => {
  const [, step, node = '', id, run = ''] = url.split('/');
  if (step === 'start') runs.push({ id: Number(id), run, node });
  response.end(held.has(node) ? 'wait' : 'go');
});
const jobScript = (url: string): string => `read run </proc/sys/kernel/random/uuid
echo start $run
answer=$(busybox wget -qO- ${url}/start/$NODE/$FILE/$run)
while [ "$answer" = wait ]; do sleep 1; answer=$(busybox wget -qO- ${url}/held/$NODE); done
echo end $run`;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const onAll = (script: string) => Promise.all(hosts.all.map((host) => mustRunLong(host, script)));
const doctor = (): Promise<string> => mustRunLong(hosts.host(1), 'natswarm doctor 2>&1 || true');
const availabilityOf = (name: string): Promise<string> =>
  must(`docker node inspect --format '{{.Spec.Availability}}' ${name}`);

async function deploy(): Promise<void> {
  await hosts.loadImage();
  // Node.js comes from the servers, because there is no registry.
  await onAll(`docker tag ${SLEEP} node:26-slim`);
  await must('natswarm deploy -f compose.yaml -f test.json');
}

async function send(count: number): Promise<void> {
  for (const end = orders + count; orders < end; orders++)
    await jetstream(company.bus).publish(
      'orders.new',
      JSON.stringify({ id: orders, file: `${orders}` }),
    );
}

async function expectEachRanOnce(): Promise<void> {
  await until(() => new Set(results.map(({ id }) => id)).size === orders, 120_000, 'all results');
  expect(runs.map(({ id }) => id).sort((a, b) => a - b)).toEqual([...Array(orders).keys()]);
  const outputs = new Map(runs.map(({ id, run }) => [id, `start ${run}\nend ${run}\n`]));
  expect(
    results.filter(
      ({ id, outcome, output }) => outcome !== 'succeeded' || output !== outputs.get(id),
    ),
  ).toEqual([]);
}

/** Sends orders until a job runs on the node, where it is held. Resolves with that order's ID. */
async function holdJobOn(node: string): Promise<number> {
  const first = orders;
  const found = () => runs.find((one) => one.id >= first && one.node === node);
  held.add(node);
  await send(4);
  await until(
    async () => {
      if (!found() && runs.length === orders) await send(4);
      return found() !== undefined;
    },
    60_000,
    `a job on ${node}`,
  );
  return found()?.id ?? -1;
}

beforeAll(async () => {
  hosts = await startSshHosts(3, true);
  const { fabric, laptop } = hosts;
  await fabric.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  const address = fabric.address(253);
  await once(witness.listen(0, address), 'listening');
  company = await startPlainNats(hosts.dir, address, { name: 'ORDERS', subjects: ['orders.*'] });
  const { consumers } = await jetstreamManager(company.bus);
  await consumers.add('ORDERS', {
    durable_name: 'render',
    filter_subject: 'orders.new',
    ack_policy: 'explicit',
    ack_wait: 6e9,
    max_ack_pending: 20,
  });
  company.bus.subscribe('orders.done', {
    callback: (_, message) => void results.push(message.json()),
  });

  const project = join(laptop.home, 'project');
  await installSdk(project);
  await npmInstall(
    '--prefix',
    project,
    '@nats-io/jetstream@3.5.0',
    '@nats-io/transport-node@3.5.0',
  );
  await cp(join(projectRoot, 'deploy/examples/jobs'), project, { recursive: true });
  const command = [
    'sh',
    '-c',
    jobScript(`http://${address}:${(witness.address() as AddressInfo).port}`),
  ];
  await laptop.write('render/Dockerfile', `FROM ${SLEEP}\nCMD ${JSON.stringify(command)}`);
  const volumes = ['/usr/local/bin/node:/bin/node:ro', '/lib:/lib:ro', '/lib64:/lib64:ro'];
  const render = { environment: { NODE: '{{.Node.Hostname}}' } };
  await laptop.write('test.json', JSON.stringify({ services: { render, runner: { volumes } } }));
  await laptop.write('package.json', '{ "type": "module" }');
  await laptop.write('.env', `NATS_URL=${company.url}`);
  await laptop.installPlugins();
  await must('natswarm node add --init --manager root@s1 root@s2 root@s3');
  await onAll('systemctl add-wants machine.target ssh.service docker.service natswarm.service');
  await deploy();
}, 400_000);
afterAll(async () => {
  witness.close();
  await company?.stop();
  await hosts?.down();
});

test('100 jobs run although one engine cannot create containers', async () => {
  const folder = '/var/lib/docker/containers';
  await mustRunLong(hosts.host(3), `mount --bind -o ro ${folder} ${folder}`);
  await send(100);
  await expectEachRanOnce();
  await mustRunLong(hosts.host(3), `umount --lazy ${folder}`);
  const attempts = await must('docker service ls -q -f label=natswarm.job.template=shop_render');
  expect(attempts.split('\n').length).toBeGreaterThan(100);
  expect(attempts.split('\n').length).toBeLessThan(110);
}, 400_000);

test('a label filter finds the job of an order', async () => {
  const logs = await must(
    'docker service logs --raw $(docker service ls -q -f label=natswarm.job.key=77)',
  );
  expect(`${logs}\n`).toBe(results.find(({ id }) => id === 77)?.output);
});

test('a prune is reported before a job needs the build, and waiting jobs run after a deploy', async () => {
  expect(await doctor()).not.toContain('shop_render');
  await onAll('docker system prune --all --force');
  const isReported = async (): Promise<boolean> =>
    /shop_render +cannot start its jobs[^]*Deploy its stack again/.test(await doctor());
  await until(isReported, 60_000, 'the problem');
  await send(100);
  const errors =
    "docker service ps --no-trunc --format '{{.Error}}' $(docker service ls -q -f label=natswarm.job.key=100)";
  await until(
    async () => (await must(`${errors} || true`)).includes('no node has the pinned build'),
    30_000,
    'a waiting job',
  );
  await deploy();
  await expectEachRanOnce();
  expect(await doctor()).not.toContain('shop_render');
}, 600_000);

test.each(['reboot s2', 'retire s2 --force'])(
  'node %s names a running job, and Ctrl+C makes the node active again',
  async (command) => {
    const id = await holdJobOn('s2');
    // A terminal sends the signal to the command's SSH connections too.
    const log = await must(`set -m; : >log; natswarm node ${command} >log 2>&1 &
      until grep -q 'takes no new jobs' log; do kill -0 $! || { cat log; exit 1; }; sleep 0.1; done
      docker node inspect --format '{{.Spec.Availability}}' s2
      kill -INT -- -$!; wait $!; echo "exit $?"; cat log`);
    expect(log).toMatch(new RegExp(`^pause\nexit 130\n[^]*\\(key ${id}\\)[^]*Interrupted`));
    expect(await availabilityOf('s2')).toBe('active');
    expect(await must('docker node inspect s2')).not.toContain('reboot.');
    held.clear();
    await expectEachRanOnce();
  },
  300_000,
);

test('all nodes reboot, each after its running jobs', async () => {
  for (const { name } of hosts.all) held.add(name);
  await send(300 - orders);
  let isOver = false;
  const reboots = must('natswarm node reboot --all >log 2>&1; cat log').finally(
    () => (isOver = true),
  );
  // Each node keeps its jobs until the command waits for them.
  for (const _ of hosts.all)
    await until(
      async () => {
        const log = await must('cat log');
        const name = [...held].find((one) => log.includes(`${one} takes no new jobs`));
        return isOver || held.delete(name ?? '');
      },
      300_000,
      'the next node',
    );
  const log = await reboots;
  held.clear();
  expect(log).toMatch(/takes no new jobs[^]*Rebooted 3 nodes/);
  await expectEachRanOnce();
  expect(orders).toBe(300);
}, 900_000);
