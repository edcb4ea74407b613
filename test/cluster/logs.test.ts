// Logs and containers of tasks on other nodes, through managers that lead and through such that do not, with the docker CLI.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { until, WEB_1 } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, nodeIdOf, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let leader: Host;
let follower: Host;
let worker: Host;
const ids = new Map<Host, string>();
/** The CLI watches a new service for its monitor period, which a test that waits for the lines does not need. */
const briefly = '--update-monitor=500ms';

beforeAll(async () => {
  hosts = await startHosts(3);
  [leader, follower, worker] = [hosts.host(1), hosts.host(2), hosts.host(3)];
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  await hosts.loadImage();
  await hosts.startDaemons();
  await leader.mustDocker('swarm', 'init', '--advertise-addr', leader.ip);
  await join(follower, leader, 'manager');
  await join(worker, leader, 'worker');
  await untilManagers([leader, follower]);
  for (const host of hosts.all) ids.set(host, await nodeIdOf(host));
  // each says its name, so that lines can be told apart without details
  await service(
    'talks',
    'global',
    'for i in 1 2 3; do echo $NODE out $i; done; echo $NODE err >&2',
    briefly,
  );
});

afterAll(() => hosts?.down());
afterEach(() => hosts.heal());

/** A service whose tasks run a script and stay. */
async function service(name: string, mode: string, script: string, ...flags: string[]) {
  const create = [
    'service',
    'create',
    '--quiet',
    '--no-resolve-image',
    '--env',
    'NODE={{.Node.Hostname}}',
  ];
  const run = ['natswarm-sleep:1', 'sh', '-c', `trap 'exit 0' TERM; ${script}; sleep 1000 & wait`];
  await leader.mustDocker(...create, '--name', name, '--mode', mode, ...flags, ...run);
}

async function logs(through: Host, ...args: string[]): Promise<readonly string[]> {
  const { stdout, stderr } = await through.docker('service', 'logs', ...args);
  return `${stdout}${stderr}`
    .split('\n')
    .filter((line) => line !== '')
    .toSorted();
}

/** The first task of a service on a host. */
async function taskOn(host: Host, name: string): Promise<string> {
  const filter = `--filter=node=${ids.get(host)}`;
  return (
    (await leader.mustDocker('service', 'ps', '-q', '--no-trunc', filter, name)).split('\n')[0] ??
    ''
  );
}

const said = ['h1', 'h2', 'h3']
  .flatMap((name) => ['err', 'out 1', 'out 2', 'out 3'].map((text) => `${name} ${text}`))
  .toSorted();

test('every manager has the lines of all nodes', async () => {
  for (const through of [leader, follower]) {
    await until(
      async () => (await logs(through, '--raw', 'talks')).length >= 12,
      20_000,
      'the lines',
    );
    expect(await logs(through, '--raw', 'talks')).toEqual(said);
    expect(await logs(through, '--raw', '--tail', '1', 'talks')).toHaveLength(3);
    expect(await logs(through, '--raw', '--tail', '0', 'talks')).toEqual([]);
    expect(await logs(through, '--raw', '--since', '1h', 'talks')).toEqual(said);
    const stamped = await logs(through, '--raw', '--timestamps', 'talks');
    expect(
      stamped.map((line) => line.replace(/^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z /, '')).toSorted(),
    ).toEqual(said);
    expect(stamped.every((line) => /^\d{4}-.*Z h\d /.test(line))).toBe(true);
  }
  const later = String(Math.floor(Date.now() / 1_000) + 5);
  expect(await logs(follower, '--raw', '--since', later, 'talks')).toEqual([]);
});

test('details name node, service and task', async () => {
  const task = await taskOn(worker, 'talks');
  const long = await logs(follower, '--no-trunc', 'talks');
  expect(long).toContainEqual(`talks.0.${task}@h3    | h3 out 1`);
  expect(long).toHaveLength(12);
  const details = await logs(follower, '--details', '--raw', task);
  const attributes = `com.docker.swarm.node.id=${ids.get(worker)},com.docker.swarm.service.id=`;
  expect(details).toHaveLength(4);
  for (const line of details)
    expect(line).toMatch(new RegExp(`^${attributes}\\w+,com.docker.swarm.task.id=${task} h3 `));
});

test('a task of another node, by its ID', async () => {
  for (const through of [leader, follower])
    expect(await logs(through, '--raw', await taskOn(worker, 'talks'))).toEqual(
      said.filter((line) => line.startsWith('h3')),
    );
});

/** `docker service logs --follow`, and what it has printed. */
class Following {
  out = '';
  readonly #child: ChildProcess;
  constructor(through: Host, ...args: string[]) {
    const env = { ...process.env, DOCKER_HOST: `unix://${through.daemon.socket}` };
    const stdio = ['ignore', 'pipe', 'pipe'] as const;
    this.#child = spawn('docker', ['service', 'logs', '--follow', ...args], {
      env,
      stdio: [...stdio],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (data: Buffer) => (this.out += data.toString()));
  }
  get lines(): readonly string[] {
    return this.out.split('\n').slice(0, -1);
  }
  get isOpen(): boolean {
    return this.#child.exitCode === null;
  }
  async stop(): Promise<void> {
    if (!this.isOpen) return;
    const gone = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await gone;
  }
}

/** What each container has counted, the first first. */
function counts(following: Following): readonly (readonly number[])[] {
  const by = new Map<string, number[]>();
  for (const line of following.lines) {
    const [, container = '', number] = /(\w+) count (\d+)$/.exec(line) ?? [];
    if (number !== undefined) by.set(container, [...(by.get(container) ?? []), Number(number)]);
  }
  return [...by.values()];
}
const sum = (lists: readonly (readonly number[])[]): number => lists.flat().length;

test('many tasks are followed without a warning in the log of the daemon', async () => {
  const replicas = 12;
  await service('many', 'replicated', 'echo here', `--replicas=${replicas}`, briefly);
  const following = new Following(leader, '--raw', 'many');
  await until(() => following.lines.length === replicas, 20_000, 'a line of each task');
  await following.stop();
  await leader.mustDocker('service', 'rm', 'many');
  expect(readFileSync(leader.daemon.logFile, 'utf8')).not.toContain('MaxListenersExceededWarning');
});

test.each([
  ['continues', 1],
  ['is replaced', 2],
])(
  'a worker that is killed and comes back is named once, and no line is missing or there twice if its task %s',
  async (_, containers) => {
    const count = 'i=0; while [ $i -lt 100000 ]; do i=$((i+1)); echo $h count $i; sleep 0.05; done';
    await service(
      'counts',
      'global',
      `h=$(hostname); ${count}`,
      briefly,
      `--constraint=node.id==${ids.get(worker)}`,
    );
    const followed = [new Following(leader, '--raw', 'counts'), new Following(follower, 'counts')];
    for (const one of followed) await until(() => sum(counts(one)) > 20, 20_000, 'lines');
    await worker.killDaemon();
    const away = `node ${ids.get(worker)} is not available`;
    for (const one of followed)
      await until(() => one.out.includes(away), 20_000, 'the node to be named');
    const before = followed.map((one) => sum(counts(one)));
    // a global task that has missed an update is replaced when its node returns
    if (containers > 1)
      await leader.mustDocker('service', 'update', '--detach', '--force', 'counts');
    await worker.startDaemon();
    // what the task wrote meanwhile comes, and the lines of any successor
    for (const [i, one] of followed.entries())
      await until(
        () => {
          const [first = [], next = []] = counts(one);
          return first.length > (before[i] ?? 0) + 20 && (containers === 1 || next.length > 20);
        },
        30_000,
        'the lines of before and of after',
      );
    for (const one of followed) {
      expect(one.isOpen).toBe(true);
      expect(one.lines.filter((line) => line.includes('is not available'))).toHaveLength(1);
      expect(counts(one)).toHaveLength(containers);
      for (const numbers of counts(one)) expect(numbers).toEqual(numbers.map((_, i) => i + 1));
      await one.stop();
    }
    await leader.mustDocker('service', 'rm', 'counts');
  },
);

/** The lines and the warnings that a program gets from the SDK. */
async function readByProgram(
  name: string,
  tail: number,
): Promise<{ lines: string[]; warnings: string[] }> {
  const lines: string[] = [];
  const warnings: string[] = [];
  const identity = await letIn(leader.daemon.socket, hosts.dir, `${name}-${tail}`, 'logs');
  const swarm = await Swarm.connect(identity, { onWarning: (text) => warnings.push(text) });
  try {
    for await (const { text } of swarm.service(name).logs({ tail, isFollowing: false }))
      lines.push(text);
  } finally {
    await swarm.close();
  }
  return { lines, warnings };
}

test('a program that asks for more lines than it can get is warned', async () => {
  await service('long', 'replicated', 'seq 10001', briefly);
  await until(
    async () => (await logs(leader, '--raw', '--tail=1', 'long')).includes('10001'),
    20_000,
    'the last line',
  );
  const lines = Array.from({ length: 10_000 }, (_, n) => String(n + 2));
  expect(await readByProgram('long', 10_000)).toEqual({ lines, warnings: [] });
  expect(await readByProgram('long', 10_001)).toEqual({
    lines,
    warnings: [expect.stringContaining('only the last 10000 lines')],
  });
  await leader.mustDocker('service', 'rm', 'long');
});

test('a program that follows gets long lines whole, and is warned of what the rotation deletes', async () => {
  const where = `--constraint=node.id==${ids.get(worker)}`;
  const small = ['--log-driver=json-file', '--log-opt=max-size=2m', '--log-opt=max-file=1'];
  await service('rotates', 'replicated', 'echo first', where, ...small);
  const warnings: string[] = [];
  const identity = await letIn(leader.daemon.socket, hosts.dir, 'rotates', 'logs');
  const swarm = await Swarm.connect(identity, { onWarning: (text) => warnings.push(text) });
  const followed = swarm.service('rotates').logs({ signal: AbortSignal.timeout(120_000) });
  const textUntil = async (last: string): Promise<string> => {
    const { value } = await followed.next();
    return value === undefined || value.text === last ? '' : value.text + (await textUntil(last));
  };
  const write = async (bytes: number, last: string): Promise<void> => {
    const script = `(head -c ${bytes} /dev/zero | tr '\\0' x; echo; echo ${last}) >/proc/1/fd/1`;
    await leader.mustDocker('exec', 'rotates.1', 'sh', '-c', script);
  };
  try {
    await textUntil('first');
    await write(1_000_000, 'second');
    expect([(await textUntil('second')).length, warnings]).toEqual([1_000_000, []]);
    await write(1_500_000, 'third');
    expect((await textUntil('third')).length).toBeLessThan(1_500_000);
    expect(warnings).toEqual([expect.stringContaining('the log was rotated')]);
  } finally {
    await swarm.close();
  }
  await leader.mustDocker('service', 'rm', 'rotates');
});

test('a node that is away is named at the end, and keeps nobody from the others', async () => {
  await hosts.cut(worker);
  const away = async (): Promise<boolean> =>
    (await logs(leader, '--raw', 'talks')).some((line) =>
      line.includes(`node ${ids.get(worker)} is not available`),
    );
  await until(away, 20_000, 'the node to be named');
  const lines = await logs(leader, '--raw', 'talks');
  expect(lines.filter((line) => /^h[12] /.test(line))).toHaveLength(8);
  expect(lines.filter((line) => line.includes('incomplete log stream'))).toHaveLength(1);
  const program = await readByProgram('talks', 100);
  expect(program.lines.toSorted()).toEqual(said.filter((line) => !line.startsWith('h3')));
  expect(program.warnings).toEqual([
    `the logs of service talks are incomplete: node ${ids.get(worker)} is not available`,
  ]);
});

test('the docker CLI reaches the container of a task by its name, wherever it runs', async () => {
  const where = `--constraint=node.id==${ids.get(worker)}`;
  const create = ['service', 'create', '--quiet', '--no-resolve-image', where, '--name=remote'];
  await leader.mustDocker(...create, WEB_1);
  const id = await worker.engine.mustDocker('ps', '--quiet', '--filter=name=remote.1.');
  const bulk = 'x'.repeat(3_000_000);
  for (const { daemon } of [leader, follower]) {
    expect(await daemon.mustDocker('exec', 'remote.1', 'hostname')).toBe(id);
    const { code } = await daemon.docker('exec', 'remote.1', 'sh', '-c', 'exit 7');
    expect(code).toBe(7);
    const input = { input: bulk };
    const counted = await daemon.dockerWith(input, 'exec', '--interactive', 'remote.1', 'wc', '-c');
    expect(counted.stdout.trim()).toBe(String(bulk.length));
    const copied = await daemon.dockerWith(input, 'exec', '--interactive', 'remote.1', 'cat');
    expect(copied.stdout === bulk).toBe(true);
    expect(await daemon.mustDocker('inspect', '--format={{.Id}}', 'remote.1')).toMatch(id);
    expect(await daemon.mustDocker('cp', 'remote.1:/etc/passwd', '-')).toContain('root:x:0:0');
    const task = await taskOn(worker, 'remote');
    expect(await daemon.mustDocker('inspect', '--format={{.Status.State}}', task)).toBe('running');
    expect(await daemon.mustDocker('top', 'remote.1')).toContain('httpd');
  }
  expect((await worker.docker('exec', 'remote.1', 'hostname')).stderr).toContain(
    'No such container',
  );
});

test('natswarm port-forward leads to a port of a task', async () => {
  const port = await freePort();
  const args = ['port-forward', 'remote.1', `${port}:80`, `${port + 1}:81`];
  const child = spawn(process.execPath, [
    builtEntry,
    ...args,
    '--host',
    `unix://${follower.daemon.socket}`,
  ]);
  let said = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (data: Buffer) => (said += data.toString()));
  try {
    await until(() => said.includes('to port 81 of remote.1'), 20_000, 'the ports');
    const page = await fetch(`http://127.0.0.1:${port}/`);
    expect(await page.text()).toContain('natswarm-web version 1');
    await expect(fetch(`http://127.0.0.1:${port + 1}/`)).rejects.toThrow('fetch failed');
    await until(() => said.includes('ECONNREFUSED'), 10_000, 'the reason');
  } finally {
    child.kill('SIGKILL');
  }
});

const rssMb = (pid: number): number =>
  Number(/^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;

test('64 MB come through a reader that stops in between, in constant memory', async () => {
  const bytes = 64_000_000;
  const line = 'x'.repeat(999);
  await service(
    'pours',
    'global',
    `yes ${line} | head -c ${bytes}`,
    `--constraint=node.id==${ids.get(worker)}`,
  );
  await until(
    async () => (await logs(leader, '--raw', '--tail', '1', 'pours')).length === 1,
    20_000,
    'lines',
  );
  const daemons = [follower.pid('daemon'), worker.pid('daemon')];
  const req = request({
    socketPath: follower.daemon.socket,
    path: '/v1.51/services/pours/logs?stdout=1&follow=1',
  });
  const [res] = (await once(req.end(), 'response')) as [IncomingMessage];
  const before = daemons.map(rssMb);
  let received = 0;
  let most = 0;
  for await (const chunk of res as AsyncIterable<Buffer>) {
    const quarter = Math.floor(received / (bytes / 4));
    received += chunk.length;
    most = Math.max(most, ...daemons.map((pid, i) => rssMb(pid) - (before[i] ?? 0)));
    if (Math.floor(received / (bytes / 4)) !== quarter) {
      // while nobody reads here, others get what they ask for
      expect(await logs(follower, '--raw', await taskOn(worker, 'talks'))).toHaveLength(4);
    }
    if (received >= (bytes / 1_000) * 1_008) break;
  }
  expect(received).toBe((bytes / 1_000) * 1_008);
  expect(most).toBeLessThan(64);
  req.destroy();
});

test('a terminal’s line of 2.5 MB has no timestamps, and --follow shows it before it ends', async () => {
  const size = 153 * 16_384;
  const script = `head -c ${size} /dev/zero | tr '\\0' x`;
  await service('bar', 'replicated', script, '--tty', '--constraint=node.role==worker');
  const path = '/v1.51/services/bar/logs?stdout=1&follow=1';
  const req = request({ socketPath: follower.daemon.socket, path });
  const [res] = (await once(req.end(), 'response')) as [IncomingMessage];
  let text = '';
  for await (const chunk of res) if ((text += String(chunk)).length >= size) break;
  expect([text.length, text.replaceAll('x', '')]).toEqual([size, '']);
});
