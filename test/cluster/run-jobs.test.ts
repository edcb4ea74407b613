// The example deploy/examples/jobs runs 200 jobs through faults: first with `runJob`, and then as the guide's stack with a template.
// Its results are compared with what the containers wrote to shared storage.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { filtered } from '../../domain/model/docker-api.ts';
import { letIn } from '../support/bus-clients.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { installSdk, npmInstall } from '../support/install-sdk.ts';
import { type PlainNats, startPlainNats } from '../support/plain-nats.ts';
import { projectRoot } from '../support/project-files.ts';
import * as swarm from '../support/swarm-hosts.ts';

interface Result {
  readonly id: number;
  readonly outcome: string;
  readonly exitCode?: number | null;
  readonly output: string;
  readonly outputComplete: boolean;
}

const ordersPerFault = 50;
/** Longer than a restart or a failover delays an order, which would otherwise run again by design. */
const retainMs = 45_000;
const exitCodeOf = (id: number): number => (id % 5 === 0 ? 1 + id / 5 : 0);
const scriptOf = (id: number): string => `#!/bin/sh
read run </proc/sys/kernel/random/uuid
echo $run >>/files/${id}.runs
echo start $run
while [ -e /files/hold ]; do touch /files/${id}.held; sleep 1; done
echo end $run
exit ${exitCodeOf(id)}
`;

/** Replaces the example's render.js. */
const renderWithRunJob = `
const { IMAGE, FILES, RETAIN_MS } = process.env;
const Mounts = [{ Type: 'bind', Source: FILES, Target: '/files' }];
export const render = (swarm, { id, file }) =>
  swarm.runJob('render-' + id, {
    spec: { TaskTemplate: { ContainerSpec: { Image: IMAGE, Args: [file], Mounts } } },
    timeoutMs: 600_000,
    retainMs: Number(RETAIN_MS),
  });`;

let hosts: Hosts;
let company: PlainNats;
let managers: readonly Host[];
let identity: string;
let program: ChildProcess | undefined;
let stderr = '';
const orders: number[] = [];
/** An order has several results if the program was killed before it acknowledged the order. */
const results: Result[] = [];
/** The orders that were unfinished on a node while it was away. Only they may be lost, or lack logs. */
const disrupted = new Set<number>();

const shared = (name = ''): string => join(hosts.dir, 'files', name);
const unfinished = (): number[] => orders.filter((id) => !results.some((one) => one.id === id));
const runsOf = (id: number): string[] =>
  existsSync(shared(`${id}.runs`))
    ? readFileSync(shared(`${id}.runs`), 'utf8')
        .split('\n')
        .slice(0, -1)
    : [];
const ordersIn = (names: string): number[] =>
  [...names.matchAll(/render-(\d+)/g)].map(([, id]) => Number(id));

function startProgram(): void {
  const settings = { IMAGE: SLEEP, FILES: shared(), RETAIN_MS: String(retainMs) };
  program = spawn('setpriv', ['--pdeathsig', 'KILL', process.execPath, 'main.js'], {
    cwd: join(hosts.dir, 'project'),
    env: { ...process.env, ...settings, NATS_URL: company.url, NATSWARM_CLIENT: identity },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  program.stderr?.on('data', (data: Buffer) => (stderr += data.toString()));
}

async function killProgram(): Promise<void> {
  if (program?.kill('SIGKILL')) await once(program, 'exit');
  program = undefined;
}

beforeAll(async () => {
  hosts = await startHosts(4);
  const project = join(hosts.dir, 'project');
  await installSdk(project);
  await npmInstall(
    '--prefix',
    project,
    '@nats-io/jetstream@3.5.0',
    '@nats-io/transport-node@3.5.0',
  );
  await cp(join(projectRoot, 'deploy/examples/jobs'), project, { recursive: true });
  await writeFile(join(project, 'render.js'), renderWithRunJob);
  await mkdir(shared());
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  company = await startPlainNats(hosts.dir, hosts.host(1).ip.replace(/\d+$/, '253'), {
    name: 'ORDERS',
    subjects: ['orders.*'],
  });
  const { consumers } = await jetstreamManager(company.bus);
  await consumers.add('ORDERS', {
    durable_name: 'render',
    filter_subject: 'orders.new',
    ack_policy: 'explicit',
    ack_wait: 6e9,
    max_ack_pending: 20,
  });
  company.bus.subscribe('orders.done', {
    callback: (_, message) => {
      results.push(message.json<Result>());
    },
  });
  await hosts.loadImage();
  await hosts.startDaemons();
  managers = hosts.all.slice(0, 3);
  await swarm.swarmOfManagers(managers);
  await swarm.join(hosts.host(4), hosts.host(1), 'worker');
  identity = await letIn(hosts.host(1).daemon.socket, hosts.dir, 'render', 'services');
});
afterAll(async () => {
  await killProgram();
  await company?.stop();
  await hosts?.down();
});

/** Like `until`, but fails as soon as the program exits, and reports the state of the orders. */
async function waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const hasExited = (): boolean => program !== undefined && program.exitCode !== null;
  try {
    await until(() => hasExited() || condition(), 30_000, what);
    if (hasExited()) throw new Error(`the program exited before ${what}`);
  } catch (error) {
    const names = unfinished()
      .slice(0, 20)
      .map((id) => `render-${id}`);
    const query = program ? ['ps', '--no-trunc', ...names] : ['logs', '--tail=20', 'shop_runner'];
    const report = [
      String(error),
      `unfinished orders: ${unfinished().join()}`,
      swarm.said(await hosts.host(2).docker('service', ...query)),
      `last results: ${JSON.stringify(results.slice(-3))}`,
      `stderr: ${stderr.slice(-3_000)}`,
    ];
    throw new Error(report.join('\n'), { cause: error });
  }
}

async function sendOrder(script: string): Promise<number> {
  const id = orders.length;
  orders.push(id);
  await writeFile(shared(`${id}.sh`), script, { mode: 0o755 });
  const order = { id, file: `/files/${id}.sh` };
  await jetstream(company.bus).publish('orders.new', JSON.stringify(order));
  return id;
}

/** Sends more orders, and waits for the first results, so that a fault meets jobs in every phase. */
async function sendOrders(): Promise<void> {
  for (let n = 0; n < ordersPerFault; n++) await sendOrder(scriptOf(orders.length));
  await waitFor('ten more results', () => unfinished().length <= ordersPerFault - 10);
}

async function noteDisrupted(victim: Host, candidates: readonly number[]): Promise<void> {
  const { daemon } = managers.find((one) => one !== victim) as Host;
  const path = filtered('/v1.51/tasks', { node: [victim.name] });
  await waitFor(`the tasks of ${victim.name}`, async () => {
    const { status, text } = await daemon.api('GET', path);
    for (const id of candidates) if (text.includes(`/files/${id}.sh`)) disrupted.add(id);
    return status === 200;
  });
}

async function restartProgram(): Promise<void> {
  await sendOrders();
  await killProgram();
  startProgram();
}

async function killLeader(): Promise<void> {
  await sendOrders();
  const seen = await swarm.managersSeenBy(hosts.host(1));
  const leader = managers.find(({ name }) => seen[name] === 'Leader') as Host;
  const candidates = unfinished();
  expect(candidates).not.toEqual([]);
  await leader.killDaemon();
  const witness = managers.find((one) => one !== leader) as Host;
  await waitFor('another leader', async () =>
    Object.entries(await swarm.managersSeenBy(witness).catch(() => ({}))).some(
      ([name, status]) => status === 'Leader' && name !== leader.name,
    ),
  );
  await leader.startDaemon();
  await noteDisrupted(leader, candidates);
}

/** Returns orders whose containers were certainly running on the worker. They finish while it is unplugged. */
async function unplugWorker(): Promise<readonly number[]> {
  const worker = hosts.host(4);
  await sendOrders();
  await writeFile(shared('hold'), '');
  let held: number[] = [];
  await waitFor('a running job on the worker', async () => {
    const names = await worker.engine.mustDocker('ps', '--format={{.Names}}');
    held = ordersIn(names).filter((id) => existsSync(shared(`${id}.held`)));
    return held.length > 0;
  });
  const candidates = unfinished();
  await hosts.cut(worker);
  await rm(shared('hold'));
  await waitFor(
    'the results of the lost jobs',
    () => !unfinished().some((id) => held.includes(id)),
  );
  await noteDisrupted(worker, candidates);
  await waitFor('all results', () => unfinished().length === 0);
  await hosts.heal();
  return held;
}

function isCorrect({ id, outcome, exitCode, output, outputComplete }: Result): boolean {
  const written = runsOf(id)
    .map((run) => `start ${run}\nend ${run}\n`)
    .join('');
  if (!written.startsWith(output)) return false;
  if (outputComplete ? output !== written : !disrupted.has(id)) return false;
  if (outcome === 'lost') return disrupted.has(id) && exitCode !== 0;
  const expected = exitCodeOf(id) === 0 ? 'succeeded' : 'failed';
  return written.length > 0 && outcome === expected && exitCode === exitCodeOf(id);
}

test('200 jobs end while the program is killed twice, the leader is killed and a worker is unplugged', async () => {
  startProgram();
  await restartProgram();
  await restartProgram();
  await killLeader();
  const held = await unplugWorker();
  expect(new Set(results.map(({ id }) => id)).size).toBe(200);
  expect(results.filter(({ id, outcome }) => held.includes(id) && outcome !== 'lost')).toEqual([]);
});

test('no service, task or container is left after the retention, without the program', async () => {
  await killProgram();
  let left: unknown[] = [];
  const isClean = async (): Promise<boolean> => {
    left = [...(await swarm.serviceNames(hosts.host(1)))];
    if (left.length > 0) return false;
    left = [(await hosts.host(1).daemon.api('GET', '/v1.51/tasks')).body].flat();
    for (const { name, engine } of hosts.all) {
      const containers = await engine.mustDocker('ps', '--all', '--format={{.Names}} {{.Status}}');
      if (containers !== '') left.push(`${name}: ${containers}`);
    }
    return left.length === 0;
  };
  await until(isClean, retainMs, 'the removal').catch((error: unknown) => left.push(String(error)));
  expect(left).toEqual([]);
});

test('no job ran twice', () => {
  expect(orders.filter((id) => runsOf(id).length > 1)).toEqual([]);
});

test('each result has the outcome, exit code and output of its container', () => {
  const wrong = results
    .filter((result) => !isCorrect(result))
    .map((result) => ({
      result,
      container: { runs: runsOf(result.id), exitCode: exitCodeOf(result.id) },
      isDisrupted: disrupted.has(result.id),
    }));
  expect(wrong).toEqual([]);
});

test('no fault made runJob reject', () => {
  expect(stderr.match(/^message \d+: .*/gm)).toBeNull();
});

describe('the guide’s stack', () => {
  const stackFile = (name = ''): string => join(hosts.host(1).dir, 'shop', name);
  const versionOf = (id: number): string => readFileSync(shared(`${id}.sh.version`), 'utf8').trim();

  /** Both images are new, because the runner's build context contains the job's. */
  async function deploy(version: number): Promise<void> {
    const command = ['sh', '-c', `echo ${version} >$FILE.version; exec $FILE`];
    await writeFile(
      stackFile('render/Dockerfile'),
      `FROM ${SLEEP}\nCMD ${JSON.stringify(command)}`,
    );
    const files = ['-f', stackFile('compose.yaml'), '-f', stackFile('test.json')];
    const deployed = await hosts.host(1).daemon.natswarm({}, 'deploy', '--prune', ...files);
    expect(swarm.said(deployed)).toContain('Stack shop is running.');
  }

  /** Some jobs run throughout the deploy, and others are queued. */
  async function redeploy(version: number): Promise<void> {
    const runner = (): Promise<string> =>
      hosts.host(1).mustDocker('service', 'ps', '-q', '-f', 'desired-state=running', 'shop_runner');
    const before = await runner();
    await sendOrders();
    await writeFile(shared('hold'), '');
    await waitFor('a running job', () =>
      unfinished().some((id) => existsSync(shared(`${id}.held`))),
    );
    await deploy(version);
    expect(await runner()).not.toBe(before);
    await rm(shared('hold'));
  }

  beforeAll(async () => {
    await cp(join(projectRoot, 'deploy/examples/jobs'), stackFile(), { recursive: true });
    // Node.js and the packages come from this machine, because there is no registry.
    await hosts.host(1).engine.mustDocker('tag', SLEEP, 'node:26-slim');
    const volumes = [
      `${process.execPath}:/bin/node:ro`,
      '/lib:/lib:ro',
      '/lib64:/lib64:ro',
      `${hosts.dir}/project/node_modules:/node_modules:ro`,
    ];
    const render = {
      volumes: [`${shared()}:/files`],
      deploy: { labels: { 'natswarm.volumes': 'any' } },
    };
    await writeFile(
      stackFile('test.json'),
      JSON.stringify({ services: { render, runner: { volumes } } }),
    );
    await writeFile(stackFile('package.json'), '{ "type": "module" }');
    await writeFile(stackFile('.env'), `NATS_URL=${company.url}`);
    await deploy(1);
  });

  test('each of 200 jobs runs once and has its result published, while runner and template are redeployed and the leader is killed', async () => {
    const first = orders.length;
    await redeploy(2);
    await killLeader();
    await swarm.untilManagers(managers);
    await redeploy(3);
    await sendOrders();
    await waitFor('all results', () => unfinished().length === 0);

    const sent = orders.slice(first);
    const published = results.filter(({ id }) => id >= first);
    expect(new Set(published.map(({ id }) => id)).size).toBe(200);
    expect(sent.filter((id) => runsOf(id).length !== 1)).toEqual([]);
    expect(published.filter((result) => !isCorrect(result))).toEqual([]);
    expect(new Set(sent.map(versionOf))).toEqual(new Set(['1', '2', '3']));
  });

  test.each([
    ['many lines', 'busybox seq 9000', '8999\n9000\n'],
    ['a long line that JSON escapes', 'busybox head -c 400000 /dev/zero; echo end', '\0end\n'],
  ])(
    'the result of a job that prints %s is published, with the end of its output',
    async (_, command, end) => {
      const id = await sendOrder(`#!/bin/sh\n${command}`);
      await waitFor('the result', () => !unfinished().includes(id));
      const result = results.find((one) => one.id === id);
      expect(result).toMatchObject({ outcome: 'succeeded', outputComplete: false });
      expect(result?.output.slice(-end.length)).toBe(end);
    },
  );
});
