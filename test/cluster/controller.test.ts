// A controller and the example relay run as services, from the packed SDK, while tasks fail and the swarm loses its parts.

import { randomBytes } from 'node:crypto';
import { chmod, copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { jetstream } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { installSdk, npmInstall } from '../support/install-sdk.ts';
import { type PlainNats, startPlainNats } from '../support/plain-nats.ts';
import { projectRoot } from '../support/project-files.ts';
import * as swarm from '../support/swarm-hosts.ts';

const burstSize = 40;
/** Without a fault to outlast, a few failures show that events still arrive. */
const lastBurstSize = 4;
const program = `
import { appendFile } from 'node:fs/promises';
import { Swarm } from 'natswarm/sdk';
const swarm = await Swarm.connect();
await swarm.consume('tickets', { types: ['natswarm.task.failed'] }, async ({ id, data }) => {
  await appendFile('/app/tickets', JSON.stringify({ id, task: data.id, service: data.service.name, code: data.exitCode }) + '\\n');
});`;

let hosts: Hosts;
let company: PlainNats;
let project: string;
let managers: readonly Host[];
let worker: Host;
const bursts: string[] = [];

/** Node.js comes from this machine, because there is no registry. */
const serviceOf = (file: string): object => ({
  image: SLEEP,
  command: ['/node', `/app/${file}`],
  user: '1000',
  environment: { NATS_URL: company.url },
  volumes: [`${process.execPath}:/node:ro`, '/lib:/lib:ro', '/lib64:/lib64:ro', `${project}:/app`],
  deploy: { replicas: 2, labels: { 'natswarm.client.allow': 'read' } },
});

beforeAll(async () => {
  hosts = await startHosts(5);
  project = join(hosts.dir, 'project');
  await installSdk(project);
  const clients = ['@nats-io/jetstream@3.5.0', '@nats-io/transport-node@3.5.0'];
  await npmInstall('--prefix', project, ...clients);
  await copyFile(join(projectRoot, 'deploy/examples/relay/relay.js'), join(project, 'relay.js'));
  await writeFile(join(project, 'tickets.js'), program);
  await writeFile(join(project, 'tickets'), '');
  await chmod(join(project, 'tickets'), 0o666);
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  const stream = { name: 'SWARM', subjects: ['natswarm.>'], duplicate_window: 3_600e9 };
  company = await startPlainNats(hosts.dir, hosts.host(1).ip.replace(/\d+$/, '253'), stream);
  await hosts.loadImage();
  await hosts.startDaemons();
  [managers, worker] = [hosts.all.slice(0, 3), hosts.host(4)];
  await swarm.swarmOfManagers(managers);
  await swarm.join(worker, hosts.host(1), 'worker');
  const services = { tickets: serviceOf('tickets.js'), relay: serviceOf('relay.js') };
  const input = JSON.stringify({ services });
  const deployed = await hosts.host(1).daemon.natswarm({ input }, 'deploy', '-f', '-', 'ops');
  expect(deployed).toMatchObject({ code: 0 });
  await holderOf('ops_relay');
});
afterAll(async () => {
  await company?.stop();
  await hosts?.down();
});

const manager = (except?: Host): Host => managers.findLast((one) => one !== except) as Host;

/** Waits until a task holds the service's consumer. */
async function holderOf(service: string): Promise<{ host: Host; container: string }> {
  let task: string | undefined;
  const isHeld = async (): Promise<boolean> => {
    const { body } = await manager().daemon.api('GET', `/natswarm/clients/${service}`);
    task = (body as { Consumers?: { Holder?: { Task: string } }[] }).Consumers?.[0]?.Holder?.Task;
    return task !== undefined;
  };
  await until(isHeld, 60_000, `a holder in ${service}`);
  const format = '{{.NodeID}} {{.Status.ContainerStatus.ContainerID}}';
  const shown = await manager().mustDocker('inspect', '--format', format, String(task));
  const [node = '', container = ''] = shown.split(' ');
  const name = await manager().mustDocker(
    'node',
    'inspect',
    '-f',
    '{{.Description.Hostname}}',
    node,
  );
  return { host: hosts.all.find((one) => one.name === name) as Host, container };
}

/** By the docker CLI, which knows nothing of events. */
async function failedTasks(services: readonly string[], on = manager()): Promise<string[]> {
  const format = '{{.ID}} {{.CurrentState}}';
  const { stdout } = await on.docker(
    'service',
    'ps',
    '--no-trunc',
    '--format',
    format,
    ...services,
  );
  return stdout.split('\n').flatMap((line) => /^(\w+) Failed/.exec(line)?.[1] ?? []);
}

/** Causes the fault when the first tasks of a burst have failed, and waits for the others. None of them runs on `victim`. */
async function duringBurst(
  victim: Host | undefined,
  fault: () => Promise<unknown>,
  size = burstSize,
): Promise<void> {
  const name = `burst${bursts.length}`;
  bursts.push(name);
  const on = manager(victim);
  const flags = `--detach --no-resolve-image --name ${name} --replicas ${size} --restart-condition none`;
  const away = `--constraint=node.hostname!=${victim?.name ?? 'none'}`;
  await on.mustDocker('service', 'create', ...flags.split(' '), away, SLEEP, 'false');
  const haveFailed = (count: number) => async () => (await failedTasks([name], on)).length >= count;
  await until(haveFailed(1), 60_000, `the first failure of ${name}`);
  await fault();
  await until(haveFailed(size), 120_000, `the last failure of ${name}`);
}

async function tickets(): Promise<readonly { id: string; task: string; code: number }[]> {
  const lines = (await readFile(join(project, 'tickets'), 'utf8')).split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line)).filter(({ service }) => bursts.includes(service));
}

async function untilReported(on = manager()): Promise<void> {
  const failed = await failedTasks(bursts, on);
  const hasAll = async (): Promise<boolean> => {
    const reported = new Set((await tickets()).map(({ task }) => task));
    return failed.every((task) => reported.has(task));
  };
  await until(hasAll, 90_000, `${failed.length} tickets`);
}

async function unplugDuringBurst(victim: Host): Promise<void> {
  await duringBurst(victim, () => hosts.cut(victim));
  await untilReported(manager(victim));
  await hosts.heal();
  await swarm.untilManagers(managers);
}

test('the holders are killed', async () => {
  const holders = [await holderOf('ops_tickets'), await holderOf('ops_relay')];
  await duringBurst(undefined, () =>
    Promise.all(holders.map(({ host, container }) => host.engine.mustDocker('kill', container))),
  );
  await untilReported();
});

test('the holder’s node is unplugged', async () => {
  await unplugDuringBurst((await holderOf('ops_tickets')).host);
});

test('the leader is unplugged', async () => {
  await unplugDuringBurst(await swarm.untilManagers(managers));
});

test('the first manager is replaced', async () => {
  const [first, next] = [hosts.host(1), hosts.host(5)];
  await duringBurst(first, async () => {
    await swarm.join(next, manager(), 'manager');
    await swarm.untilManagers([...managers, next]);
    await manager().mustDocker('node', 'demote', first.name);
    managers = [next, ...managers.slice(1)];
    await swarm.untilManagers(managers);
    await first.powerOff();
    await manager().mustDocker('node', 'rm', '--force', first.name);
  });
  await untilReported();
});

test('the CA is rotated', async () => {
  await manager().mustDocker('swarm', 'ca', '--rotate', '--detach');
  const isRotating = async (): Promise<boolean> =>
    (await manager().mustDocker('info', '-f', '{{.Swarm.Cluster.RootRotationInProgress}}')) ===
    'true';
  await duringBurst(undefined, () =>
    until(async () => !(await isRotating()), 180_000, 'the new root'),
  );
  await duringBurst(undefined, async () => undefined, lastBurstSize);
  await untilReported();
});

test('the controller has every failure in order, and the relay’s stream has each exactly once', async () => {
  const failed = (await failedTasks(bursts)).toSorted();
  expect(failed).toHaveLength(5 * burstSize + lastBurstSize);
  const firsts = [...new Map((await tickets()).map((one) => [one.id, one])).values()];
  expect(firsts.map(({ task }) => task).toSorted()).toEqual(failed);
  expect(new Set(firsts.map(({ code }) => code))).toEqual(new Set([1]));
  const ids = firsts.map(({ id }) => id);
  expect(ids).toEqual(ids.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })));

  const filter_subjects = ['natswarm.task.failed', 'natswarm.gap'];
  const consumer = await jetstream(company.bus).consumers.get('SWARM', { filter_subjects });
  const relayed: (string | undefined)[] = [];
  const hasAll = async (): Promise<boolean> => {
    for await (const message of await consumer.fetch({ max_messages: 1_000, expires: 1_000 })) {
      const { data } = message.json<{ data: { service?: { name: string } } }>();
      if (!data.service?.name.startsWith('ops_')) relayed.push(message.headers?.get('Nats-Msg-Id'));
    }
    return relayed.length >= ids.length;
  };
  await until(hasAll, 90_000, 'the relay');
  expect(relayed).toEqual(ids);
});
