import { spawn } from 'node:child_process';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type Daemon, processesWith, startDaemon } from '../support/daemon.ts';
import {
  childrenOf,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';

let engine: Engine;
let daemon: Daemon;
beforeAll(async () => {
  engine = await startEngine({ name: 'scaling' });
  await loadImages(engine);
  daemon = await startDaemon(engine);
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

const create = (name: string, labels: readonly string[], ...command: readonly string[]) =>
  daemon.docker(
    ...'service create --detach --quiet --no-resolve-image'.split(' '),
    '--reserve-cpu=0.02',
    '--limit-cpu=0.1',
    `--name=${name}`,
    ...labels.flatMap((label) => ['--label', `natswarm.scale.${label}`]),
    SLEEP,
    ...command,
  );

test('labels that do not fit are refused with what to do', async () => {
  expect(await create('web', ['cpu=50%'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('label natswarm.scale.cpu needs the label natswarm.scale.max'),
  });
});

const isWatcher = (pid: number): boolean => processesWith('nft monitor trace').includes(pid);
/** The daemon's program that reports waiting clients. */
async function watcher(): Promise<number> {
  const find = () => childrenOf(daemon.pid).find(isWatcher);
  await until(() => find() !== undefined, 10_000, 'the watcher');
  return find() as number;
}

test('a service sleeps without connections; a client that connects waits for its task and gets its answer', async () => {
  const labels = ['min=0', 'max=2', 'idle=30s', 'connections=50'];
  const serve = 'mkdir /tmp/w; echo awake >/tmp/w/index.html; exec httpd -f -p 80 -h /tmp/w';
  const made = await daemon.docker(
    ...'service create --detach --quiet --no-resolve-image --name=nap --replicas=0'.split(' '),
    '--publish=8095:80',
    ...labels.flatMap((label) => ['--label', `natswarm.scale.${label}`]),
    SLEEP,
    'sh',
    '-c',
    serve,
  );
  expect(made).toMatchObject({ code: 0, stderr: '' });
  const reasons = async (): Promise<unknown> =>
    ((await daemon.api('GET', '/v1.51/services/nap')).body as { Reasons?: unknown }).Reasons;
  const asleep = [
    expect.stringMatching(/^scaled to zero since .*Z, wakes on the next connection$/),
  ];
  expect(await reasons()).toEqual(asleep);
  const get = ['curl', '-sS', '--max-time', '20', 'http://127.0.0.1:8095/'];
  const answer = () => run([...engine.enter, ...get]);
  // the machine's first published port takes a moment
  await until(async () => (await answer()).stdout === 'awake\n', 30_000, 'an answer');
  const count = async (): Promise<string> =>
    daemon.mustDocker('service', 'ls', '--filter=name=nap', '--format={{.Replicas}}');
  expect(await count()).toBe('1/1');
  process.kill(await watcher(), 'SIGKILL');
  await until(() => /"of":"sleepers".*network_mended/.test(daemon.log()), 20_000, 'a new watcher');
  await until(async () => (await count()) === '0/0', 90_000, 'sleep');
  expect(await reasons()).toEqual(asleep);
  const orphan = await watcher();
  await daemon.kill();
  await until(() => !isWatcher(orphan), 5_000, 'the watcher to end with its daemon');
  await daemon.start();
  expect(await answer()).toMatchObject({ code: 0, stdout: 'awake\n' });
});

describe('under load', () => {
  // A service grows after half a minute of load, so these wait during the first case.
  beforeAll(async () => {
    await create('idle', ['max=3', 'cpu=50%']);
    const made = await create('busy', ['max=3', 'cpu=50%'], 'sh', '-c', 'while :; do :; done');
    expect(made).toMatchObject({ code: 0, stderr: '' });
    const answers = 'mkdir /tmp/w; echo 300 >/tmp/w/load; exec httpd -f -p 80 -h /tmp/w';
    await create('own', ['max=2', 'url=http://:80/load', 'target=100'], 'sh', '-c', answers);
  });

  test('open connections at a published port give a service more tasks, and keep it awake', async () => {
    const labels = ['min=0', 'max=3', 'idle=30s', 'connections=2'];
    const made = await daemon.docker(
      ...'service create --detach --quiet --no-resolve-image --name=chat'.split(' '),
      '--publish=8096:80',
      ...labels.flatMap((label) => ['--label', `natswarm.scale.${label}`]),
      SLEEP,
      ...'httpd -f -p 80'.split(' '),
    );
    expect(made).toMatchObject({ code: 0, stderr: '' });
    // the server closes connections without a request after a minute
    const client = `const open = () => require('net').connect(8096, '127.0.0.1').on('error', () => {}).on('close', () => setTimeout(open, 100));
    for (let n = 0; n < 6; n++) open();`;
    const [program, ...args] = [...engine.enterNetwork, process.execPath, '-e', client];
    const clients = spawn(program, args, { stdio: 'ignore' });
    try {
      const count = () =>
        daemon.mustDocker('service', 'ls', '--filter=name=chat', '--format={{.Replicas}}');
      await until(async () => (await count()) === '3/3', 90_000, 'three tasks');
      const { body } = await daemon.api('GET', '/v1.51/services/chat');
      expect(body).toMatchObject({
        Reasons: [
          expect.stringMatching(
            /^scaled from 1 to 3 at .*: its connections were 300% of the target$/,
          ),
        ],
      });
    } finally {
      clients.kill();
    }
  });

  test('a busy service gets more tasks, up to its bound, and says why; an idle one stays as it is', async () => {
    const replicas = (): Promise<string> =>
      daemon.mustDocker('service', 'ls', '--format', '{{.Name}} {{.Replicas}}');
    await until(async () => (await replicas()).includes('busy 3/3'), 120_000, 'three tasks');
    await until(async () => (await replicas()).includes('own 2/2'), 60_000, 'two tasks');
    expect(await replicas()).toContain('idle 1/1');
    const { body } = await daemon.api('GET', '/v1.51/services/busy');
    expect(body).toMatchObject({
      Reasons: [
        expect.stringMatching(/^scaled from 1 to 3 at .* of the reserved cpu, the target is 50%$/),
      ],
    });
  });
});
