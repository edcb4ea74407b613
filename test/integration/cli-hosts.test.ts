import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { tmpdir } from 'node:os';
import { FakeSwarm, type Front, startFront } from '../support/api.ts';
import { FakeEngine } from '../support/http-engine.ts';

const cli = resolve('dist/cmd/cli.js');
let front: Front;
let dir: string;
const engine = new FakeEngine();

beforeAll(async () => {
  front = await startFront(new FakeSwarm());
  dir = await mkdtemp(join(tmpdir(), 'natswarm-cli-'));
  engine.handle = (_req, res) => res.writeHead(404).end('{"message":"page not found"}');
  await engine.listen(join(dir, 'docker.sock'));
});
afterAll(async () => {
  await front?.stop();
  await engine.stop();
  await rm(dir, { recursive: true, force: true });
});

async function run(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const child = spawn(process.execPath, [cli, ...args], {
    env: { PATH: process.env['PATH'], DOCKER_CONFIG: dir, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  return { code: code as number, stdout, stderr };
}

test.each([
  ['DOCKER_HOST', 'tree'],
  ['NATSWARM_HOST', 'client', 'ls'],
  ['DOCKER_HOST', 'rebalance', '--dry-run'],
  ['DOCKER_HOST', 'secret', 'update', 'name', resolve('jest.config.json')],
  ['DOCKER_HOST', 'client', 'inspect', 'name'],
])('%s names the daemon for the command %s', async (variable, ...args) => {
  // it answers, whatever it says
  const { stderr } = await run(args, { [variable]: `unix://${front.socket}` });
  expect(stderr).not.toContain('cannot reach');
  const away = await run(args, { [variable]: 'unix:///nowhere.sock' });
  expect(away).toMatchObject({ code: 1, stderr: expect.stringContaining(variable) });
});

test('a Docker Engine without natswarm is called that', async () => {
  const { code, stderr } = await run(['client', 'ls'], {
    DOCKER_HOST: `unix://${dir}/docker.sock`,
  });
  expect(code).toBe(1);
  expect(stderr).toContain('(DOCKER_HOST) is a Docker Engine without natswarm');
});

test('port-forward says at once that there is no such task', async () => {
  const env = { DOCKER_HOST: `unix://${front.socket}` };
  expect(await run(['port-forward', 'web.7', '18080:80'], env)).toEqual({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('task web.7 not found'),
  });
});

test('a word that an option does not know is refused, with the nearest one', async () => {
  const { code, stderr } = await run(['events', dir, '--kind', 'tsk']);
  expect([code, stderr]).toEqual([1, expect.stringContaining('did you mean task?')]);
});

test('who has seen enough ends a command without a word', async () => {
  const child = spawn('bash', ['-c', `"${process.execPath}" "${cli}" --help | head -c 1`]);
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
  expect([stdout, stderr]).toEqual(['U', '']);
});

test('an unknown context fails, and a remote engine is not exchanged for the local swarm', async () => {
  expect(await run(['tree'], { DOCKER_CONTEXT: 'typo' })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('context "typo": context not found'),
  });
  const remote = createServer((socket) =>
    socket.resume().end('HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n'),
  );
  await once(remote.listen(0, '127.0.0.1'), 'listening');
  const Host = `tcp://127.0.0.1:${(remote.address() as AddressInfo).port}`;
  const config = join(dir, 'remote');
  const meta = join(config, 'contexts/meta', createHash('sha256').update('remote').digest('hex'));
  await mkdir(meta, { recursive: true });
  await writeFile(join(meta, 'meta.json'), JSON.stringify({ Endpoints: { docker: { Host } } }));
  await writeFile(join(config, 'config.json'), '{"currentContext":"remote"}');
  const { stderr } = await run(['tree'], { DOCKER_CONFIG: config });
  remote.close();
  expect(stderr).toContain('is a Docker Engine without natswarm');
});

async function expectBusTimeouts(): Promise<void> {
  const mute: Server = createServer();
  mute.listen(0, '127.0.0.1');
  await once(mute, 'listening');
  const { port } = mute.address() as { readonly port: number };
  const identity = { id: 'c1', servers: [`127.0.0.1:${port}`] };
  await writeFile(join(dir, 'client.json'), JSON.stringify(identity));
  for (const name of ['ca', 'cert', 'key']) await writeFile(join(dir, `${name}.pem`), '');
  const commands = [
    ['send', dir],
    ['events', dir],
    ['watch', dir, 'web'],
  ];
  for (const { code, stderr } of await Promise.all(commands.map((command) => run(command))))
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^natswarm: .+/)]);
  mute.close();
}

async function expectDaemonTimeouts(): Promise<void> {
  const socket = join(dir, 'mute.sock');
  const mute = createServer((connection) => connection.resume());
  await once(mute.listen(socket), 'listening');
  const commands = [
    'doctor',
    'tree',
    'image ls',
    'client ls',
    'rebalance',
    'top',
    'audit',
    'events',
    'port-forward web 18080:80',
    `backup ${dir}/backup`,
    'swarm label',
  ];
  const results = await Promise.all(
    commands.map((line) => run([...line.split(' '), '--host', socket])),
  );
  mute.close();
  for (const { code, stdout, stderr } of results)
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('request timed out')]);
}

test('commands end when the bus or the daemon accepts connections and never responds', async () => {
  await Promise.all([expectBusTimeouts(), expectDaemonTimeouts()]);
});

test('hold-socket says what to do about a directory in its place', async () => {
  expect((await run(['hold-socket', '--socket', dir])).stderr).toContain(`rmdir ${dir}`);
});
