// `natswarm logs` on a manager with two workers.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../domain/common/limits.ts';
import { builtEntry } from '../support/daemon.ts';
import { BASH, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { RunningCommand } from '../support/running-command.ts';
import { join } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, worker] = [hosts.host(1), hosts.host(3)];
  await hosts.loadImage();
  await hosts.startDaemons();
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const n of [2, 3]) await join(hosts.host(n), manager, 'worker');
  await service('shop_web', 'true', '--replicas=2', on('h2'));
  await service('shop_api', 'true', '--mode=global', on('h3'));
  await service('other', 'echo other', on('h1'));
  await untilRunning('shop_web', 2);
  await untilRunning('shop_api', 1);
  await untilRunning('other', 1);
  const api = (await ids('shop_api'))[0] ?? '';
  const writers = ['shop_web.1', `shop_api.${await inspect(api, 'NodeID')}`, 'shop_web.2'];
  for (const [n, text] of steps.entries()) {
    if (n === 6) await replace('shop_web');
    await write(writers[n % 3] ?? '', `echo ${text}`, n % 2 === 0 ? 1 : 2);
  }
});
afterAll(() => hosts?.down());

/** Written in this order by the tasks of the stack `shop`, of which two are replaced after the sixth. */
const steps = Array.from({ length: 9 }, (_, n) => `step${n}`);

const on = (host: string): string => `--constraint=node.hostname==${host}`;

/** Creates a service whose tasks run a script and stay. A name with an underscore puts it into a stack. */
async function service(name: string, script: string, ...flags: string[]): Promise<void> {
  const [stack, rest] = name.split('_');
  const label = rest === undefined ? [] : [`--label=com.docker.stack.namespace=${stack}`];
  const create = 'service create --detach --no-resolve-image --stop-grace-period=0s'.split(' ');
  const run = [SLEEP, 'sh', '-c', `${script}; sleep 10000`];
  await manager.mustDocker(
    ...create,
    `--name=${name}`,
    '--env=SLOT={{.Task.Slot}}',
    ...label,
    ...flags,
    ...run,
  );
}

const ids = async (name: string): Promise<string[]> =>
  (await manager.mustDocker('service', 'ps', '--quiet', '--no-trunc', name)).split('\n');
const inspect = (task: string, field: string): Promise<string> =>
  manager.mustDocker('inspect', '--type=task', `--format={{.${field}}}`, task);

async function untilRunning(name: string, count: number): Promise<void> {
  const states = (): Promise<string> =>
    manager.mustDocker('service', 'ps', '--format={{.CurrentState}}', name);
  await until(async () => (await states()).match(/Running/g)?.length === count, 60_000, name);
}

const replace = (name: string): Promise<string> =>
  manager.mustDocker('service', 'update', '--quiet', '--force', '--update-monitor=500ms', name);

const write = (task: string, script: string, fd = 1): Promise<string> =>
  manager.mustDocker('exec', task, 'sh', '-c', `(${script}) >/proc/1/fd/${fd}`);

const repeated = (char: string, count: number): string =>
  `head -c ${count} /dev/zero | tr '\\0' ${char}`;

const argv = (...args: string[]): string[] => [
  process.execPath,
  builtEntry,
  'logs',
  `--host=unix://${manager.daemon.socket}`,
  ...args,
];
const start = (...args: string[]): RunningCommand => new RunningCommand(argv(...args));

interface Line {
  readonly time: string;
  readonly task: string;
  readonly taskId: string;
  readonly host: string;
  readonly stream: string;
  readonly text: string;
}

const linesOf = ({ stdout }: RunningCommand): Line[] =>
  stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Line);
const textsOf = (command: RunningCommand): string[] => linesOf(command).map(({ text }) => text);

async function logs(...args: string[]) {
  const command = start('--json', ...args);
  const code = await command.ended;
  return { code, stderr: command.stderr, lines: linesOf(command), texts: textsOf(command) };
}

const untilLines = (name: string, count: number): Promise<void> =>
  until(async () => (await logs(name)).lines.length >= count, 60_000, `the lines of ${name}`);
const untilPrinted = (command: RunningCommand, text: string): Promise<void> =>
  until(() => (command.stdout + command.stderr).includes(text), 30_000, text);

/** A long line of one character as that character and its length. */
const shapeOf = (text: string): string => `${[...new Set(text)].join('')}×${text.length}`;

test('a stack’s lines are merged across replicas, services and earlier tasks, and name task and host', async () => {
  const { lines, ...result } = await logs('shop');
  expect(result).toEqual({ code: 0, stderr: '', texts: steps });
  expect(new Set(lines.map(({ task }) => task)).size).toBe(5);
  expect(lines.slice(0, 2)).toMatchObject([
    { task: `shop_web.1.${lines[0]?.taskId}`, host: 'h2', stream: 'stdout' },
    { service: 'shop_api', host: 'h3', stream: 'stderr' },
  ]);
  const plain = start('shop');
  await plain.ended;
  expect(plain.stdout).toMatch(
    /^\S+Z shop_web\.1\.\w{12}@h2 \| step0\n\S+Z shop_api\.0\.\w{12}@h3 \| step1\n/,
  );
});

test('services, replicas and tasks are selected by name or ID, and none twice', async () => {
  const { lines } = await logs('shop');
  const texts = async (...words: string[]): Promise<string> =>
    (await logs(...words)).texts.join(' ').replaceAll('step', '');
  const [web, api] = lines as [Line, Line];
  expect(await texts('shop_api', 'other', 'shop_api')).toBe('other 1 4 7');
  expect(await texts(await inspect(api.taskId, 'ServiceID'))).toBe('1 4 7');
  expect(await texts('shop_web.1')).toBe('0 3 6');
  expect(await texts('shop_api.h3')).toBe('1 4 7');
  for (const word of [web.task, web.taskId, web.taskId.slice(0, 12)])
    expect(await texts(word)).toBe('0 3');
  expect(await texts(`shop_api.0.${api.taskId.slice(0, 12)}@h3`)).toBe('1 4 7');
});

test.each([
  [['shpo'], 'no such stack, service or task: "shpo"; did you mean shop?'],
  [['shop', 'shop_web.99'], 'no such stack, service or task: "shop_web.99"'],
  [['shop_api.h2'], 'no such stack, service or task: "shop_api.h2"'],
  [['../info'], 'no such stack, service or task'],
  [[''], 'no such stack, service or task'],
  [['shop', '--tail=-1'], 'expected a number of lines'],
  [['shop', '--since=soon'], 'expected 90s'],
  [['shop', '--since=1h', '--until=2h'], '--until must be later than --since'],
])('%j is refused', async (args, text) => {
  expect(await logs(...args)).toMatchObject({
    code: 1,
    lines: [],
    stderr: expect.stringContaining(text),
  });
});

test('--since, --until and --tail apply to the merged lines', async () => {
  const { lines } = await logs('shop');
  const [since, before] = [`--since=${lines[2]?.time}`, `--until=${lines[7]?.time}`];
  const cases: readonly (readonly [string[], string[]])[] = [
    [[since], steps.slice(2)],
    [[since, before], steps.slice(2, 7)],
    [['--tail=4'], steps.slice(5)],
    [['--tail=2', before], steps.slice(5, 7)],
    [['--tail=100', since], steps.slice(2)],
    [['--tail=0'], []],
    [['--follow', before], steps.slice(0, 7)],
    [['--since=99999d', '--until=9999-01-01'], steps],
  ];
  for (const [flags, texts] of cases)
    expect({ flags, ...(await logs('shop', ...flags)) }).toMatchObject({
      flags,
      code: 0,
      stderr: '',
      texts,
    });
});

test.each([
  ['long', []],
  ['terminal', ['--tty']],
])(
  'long lines of two replicas stay whole, also in a tail and while following: %s',
  async (name, flags) => {
    await service(name, 'echo ready', '--replicas=2', '--constraint=node.role==worker', ...flags);
    await untilLines(name, 2);
    await using followed = start('--json', '--follow', name);
    await until(() => linesOf(followed).length === 2, 20_000, 'the first lines');
    const script = `(${repeated('$SLOT', 100_000)}; echo) >/tmp/line; for i in $(seq 30); do cat /tmp/line; done`;
    await Promise.all([1, 2].map((slot) => write(`${name}.${slot}`, script)));
    await write(
      `${name}.1`,
      `(${repeated('m', limits.logLineBytesMax)}; echo) >/tmp/line; cat /tmp/line`,
    );
    await untilPrinted(followed, 'mm"}');
    const { texts } = await logs(name);
    const shapes = texts.slice(2).map(shapeOf);
    const expected = [...Array(30).fill('1×100000'), ...Array(30).fill('2×100000'), 'm×1048576'];
    expect(shapes.toSorted()).toEqual(expected);
    await until(() => linesOf(followed).length >= texts.length, 20_000, 'the followed lines');
    expect(textsOf(followed).slice(2).map(shapeOf).toSorted()).toEqual(expected);
    for (const tail of [1, 25])
      expect((await logs(name, `--tail=${tail}`)).texts.map(shapeOf)).toEqual(shapes.slice(-tail));

    await write(`${name}.2`, repeated('u', 16_384));
    await untilPrinted(followed, 'uu","partial":true}');
    await manager.mustDocker('service', 'rm', name);
    expect([await followed.ended, followed.stderr]).toEqual([0, '']);
  },
);

test('--follow continues a tail without a gap or a repeat, and includes new tasks, services and short jobs', async () => {
  await service('live_count', 'i=0; while :; do i=$((i+1)); echo $i; sleep 0.02; done', on('h2'));
  await untilLines('live', 300);
  await using followed = start('--json', '--follow', '--tail=3', 'live');
  await until(() => linesOf(followed).length > 50, 20_000, 'new lines');
  await replace('live_count');
  await service('live_new', 'seq 1000; echo new', on('h3'));
  await service('live_job', 'seq 1000; echo job; exit', '--mode=replicated-job');
  await service('unrelated', 'echo unrelated');
  await untilPrinted(followed, '"new"');
  await untilPrinted(followed, '"job"');
  await manager.mustDocker('service', 'update', '--quiet', '--force', 'live_job');
  await until(() => followed.stdout.match(/"job"/g)?.length === 2, 20_000, 'the second run');
  await untilLines('unrelated', 1);

  const byTask = [...Map.groupBy(linesOf(followed), ({ task }) => task).values()];
  const logsOf = (name: string): string[][] =>
    byTask
      .filter(([line]) => line?.task.startsWith(name))
      .map((lines) => lines.map(({ text }) => text));
  const counted = (from: number, length: number): string[] =>
    Array.from({ length }, (_, n) => String(from + n));
  const [first = [], second = []] = logsOf('live_count');
  expect(Number(first[0])).toBeGreaterThan(297);
  expect(first).toEqual(counted(Number(first[0]), first.length));
  expect(second).toEqual(counted(1, second.length));
  expect(logsOf('live_new')).toEqual([[...counted(1, 1_000), 'new']]);
  expect(logsOf('live_job')).toEqual(Array(2).fill([...counted(1, 1_000), 'job']));
  expect([byTask.length, followed.stderr]).toEqual([5, '']);
  await manager.mustDocker('service', 'rm', 'live_count', 'live_new', 'live_job', 'unrelated');
});

test('following ends with its task, and at --until', async () => {
  await service(
    'short',
    'echo begun; until [ -e /tmp/end ]; do sleep 0.1; done; echo ended; exit',
    '--restart-condition=none',
  );
  await untilLines('short', 1);
  await using followed = start('--json', '--follow', ...(await ids('short')));
  await untilPrinted(followed, 'begun');
  await write('short.1', 'touch /tmp/end');
  expect([await followed.ended, textsOf(followed)]).toEqual([0, ['begun', 'ended']]);
  const end = new Date(Date.now() + 5_000);
  expect(await logs('shop', '--follow', `--until=${end.toISOString()}`)).toMatchObject({
    code: 0,
    texts: steps,
  });
  expect(Date.now()).toBeGreaterThan(end.getTime());
});

test('a closed pipe ends the command quietly, also while following', async () => {
  await service('endless', 'while :; do seq 1000; sleep 0.2; done');
  await untilLines('endless', 5_000);
  for (const flags of [[], ['--follow']]) {
    const script = 'set -o pipefail; "$@" | head -2';
    const piped = new RunningCommand([
      ...BASH,
      script,
      'sh',
      ...argv('--json', 'endless', ...flags),
    ]);
    expect([await piped.ended, piped.stderr, textsOf(piped)]).toEqual([0, '', ['1', '2']]);
  }
  await manager.mustDocker('service', 'rm', 'endless');
});

test('more tasks than streams are merged, in a heap that is smaller than their logs', async () => {
  const [tasks, count] = [36, 3_000];
  const script = `seq ${count} | sed 's/$/ ${'x'.repeat(1_000)}/'; exit`;
  await service(
    'many',
    script,
    '--mode=replicated-job',
    `--replicas=${tasks}`,
    '--max-concurrent=6',
  );
  const isDone = async (): Promise<boolean> =>
    (await manager.mustDocker('service', 'ls', '--filter=name=many')).includes(
      `(${tasks}/${tasks} `,
    );
  await until(isDone, 120_000, 'the job');
  const [node = '', ...args] = argv('many');
  for (const flags of [[], [`--tail=${tasks * count}`]]) {
    const script = 'set -o pipefail; "$@" | cut -c -70';
    const small = [node, '--max-old-space-size=48', ...args, ...flags];
    const command = new RunningCommand([...BASH, script, 'sh', ...small]);
    expect([await command.ended, command.stderr]).toEqual([0, '']);
    const rows = command.stdout
      .trimEnd()
      .split('\n')
      .map((line) => line.split(/ +/));
    const times = rows.map(([time = '']) => time);
    expect(times.findIndex((time, n) => time < (times[n - 1] ?? ''))).toBe(-1);
    const byTask = [...Map.groupBy(rows, ([, task]) => task).values()];
    const isWhole = (log: string[][]): boolean =>
      log.length === count && log.every((row, n) => row[3] === String(n + 1));
    expect(byTask.map(isWhole)).toEqual(Array(tasks).fill(true));
  }
  await manager.mustDocker('service', 'rm', 'many');
});

test('it warns of deleted tasks only if they ran in the period', async () => {
  await service('gone_web', 'echo $SLOT', '--replicas=2');
  await untilLines('gone', 2);
  expect((await logs('gone')).stderr).toBe('');
  await manager.mustDocker('service', 'scale', '--detach', 'gone_web=1');
  await until(async () => (await ids('gone_web')).length === 1, 20_000, 'the deletion');
  for (const args of [['gone'], ['gone_web', '--since=1h'], ['gone', '--tail=5']])
    expect(await logs(...args)).toMatchObject({
      code: 0,
      texts: ['1'],
      stderr: expect.stringContaining('were deleted (1 of gone_web)'),
    });
  const later = `--since=${new Date().toISOString()}`;
  await write('gone_web.1', 'echo later');
  for (const args of [
    ['gone', later],
    ['gone', '--tail=1'],
    ['gone', '--until=1h'],
    ['gone_web.1'],
  ])
    expect([args, (await logs(...args)).stderr]).toEqual([args, '']);
});

test('an unhealthy task’s failed check is shown, and stays out of the state and the events', async () => {
  const check = '--health-cmd=test ! -e /tmp/sick || { echo password $((6 * 7)) refused; exit 3; }';
  const flags = ['--health-interval=1s', '--health-retries=2', '--restart-condition=none'];
  await service('sick', 'echo up', check, ...flags, on('h2'));
  await untilRunning('sick', 1);
  await using followed = start('--json', '--follow', 'sick');
  await untilPrinted(followed, '"up"');
  await write('sick.1', 'touch /tmp/sick');
  await untilPrinted(followed, 'password 42');
  const text = 'health check failed with exit code 3: password 42 refused';
  const expected = [{ text: 'up' }, { text, stream: 'healthcheck', host: 'h2' }];
  expect((await logs('sick')).lines).toMatchObject(expected);
  expect(linesOf(followed)).toMatchObject(expected);
  expect((await logs('sick', `--since=${new Date().toISOString()}`)).lines).toEqual([]);
  for (const route of ['/tasks', '/services', '/natswarm/events'])
    expect(JSON.stringify((await manager.daemon.api('GET', route)).body)).not.toContain(
      'password 42',
    );
});

test('a log that the engine cannot read is named', async () => {
  await service('mute', 'echo lost', '--log-driver=none');
  await untilRunning('mute', 1);
  expect(await logs('mute', 'other')).toMatchObject({
    code: 1,
    texts: ['other'],
    stderr: expect.stringMatching(
      /^natswarm: the log of mute\.1\.\w+@h\d is incomplete: .*does not support reading/,
    ),
  });
});

test('it waits for a node that is still searching a large log', async () => {
  await service('large', 'seq 1000000', on('h3'));
  const last = async (): Promise<Line | undefined> => (await logs('large', '--tail=1')).lines[0];
  await until(async () => (await last())?.text === '1000000', 120_000, 'the large log');
  await write('large.1', 'echo oldest');
  const since = `--since=${(await last())?.time}`;
  await write('other.1', 'echo newest');
  await using command = start('--json', since, 'large', 'other');
  // The engine gets a twentieth of the time, for longer than the manager waits for any one response. It still answers pings.
  for (let round = 0; round < 30; round++) {
    await worker.pause('engine');
    await sleep(380);
    worker.resume('engine');
    await sleep(20);
  }
  expect([await command.ended, textsOf(command)]).toEqual([0, ['oldest', 'newest']]);
  expect(command.stderr).toBe('… waiting for node h3\n');
});

test('a dead node is named once, the other lines are printed, and the exit code is 1', async () => {
  await service('console', 'echo console', '--tty', on('h3'));
  await untilLines('console', 1);
  await using followed = start('--json', '--follow', 'shop');
  await untilPrinted(followed, 'step8');
  await worker.powerOff();
  const stderr =
    'natswarm: node h3 is not available: the logs of its tasks are missing or incomplete\n';
  const texts = steps.filter((_, n) => n % 3 !== 1);
  expect(await logs('shop', 'console')).toMatchObject({ code: 1, stderr, texts });
  const isDown = async (): Promise<boolean> =>
    (await manager.mustDocker('node', 'ls')).includes('Down');
  await until(isDown, 60_000, 'the node to be down');
  expect(await logs('console')).toMatchObject({ code: 1, stderr, texts: [] });
  expect(await logs('shop', '--tail=2')).toMatchObject({ code: 1, stderr, texts: texts.slice(-2) });
  expect(await logs('shop_web')).toMatchObject({ code: 0, stderr: '', texts });

  await write('shop_web.1', 'echo afterwards');
  await untilPrinted(followed, 'afterwards');
  await untilPrinted(followed, 'not available');
  expect(textsOf(followed)).toEqual([...steps, 'afterwards']);
  expect(followed.stderr).toMatch(/^natswarm: node h3 is not available; [^\n]*\n$/);
  await manager.killDaemon();
  expect(await followed.ended).toBe(1);
  expect(followed.stderr).toMatch(/connection to the daemon was lost|cannot reach the daemon/);
});
