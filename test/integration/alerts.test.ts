// Alerts of one manager, with a real ntfy server, a real SMTP server and a mock of the chat services. The tests build on each other.

import { type ChildProcess, spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { run, SLEEP, until } from '../support/engine.ts';
import { said } from '../support/swarm-hosts.ts';

/** Prints each request, and responds with the status in its path. */
const mock = `require('node:http').createServer(async (request, response) => {
  const { url, headers } = request;
  console.log(JSON.stringify({ url, headers, body: await require('node:stream/consumers').text(request) }));
  response.writeHead(Number(url.slice(1, 4)), { 'retry-after': '3600' }).end();
}).listen(8001, '127.0.0.1')`;
const key = 'a-signing-key-of-the-test';
const secrets = {
  ntfy: 'http://127.0.0.1:8002/ops',
  smtp: 'URL=smtp://127.0.0.1:8003\nFROM=swarm@example.org\nTO=ops@example.org',
  webhook: `URL=http://127.0.0.1:8001/200/webhook\nSIGNING_KEY=${key}`,
  slack: 'http://127.0.0.1:8001/200/slack',
  discord: 'http://127.0.0.1:8001/200/discord',
  heartbeat: 'http://127.0.0.1:8001/200/heartbeat',
};

let node: BackupNode;
const servers: ChildProcess[] = [];
const output = { mock: '', mail: '', ntfy: '' };
const natswarm = (...args: string[]) => node.daemon.natswarm({ timeoutMs: 100_000 }, ...args);
const inside = (...argv: string[]) => run([...node.engine.enterNetwork, ...argv]);

async function serve(name: keyof typeof output, port: number, ...argv: string[]): Promise<void> {
  const [program = '', ...args] = [...node.engine.enterNetwork, ...argv];
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  servers.push(child);
  child.stdout.on('data', (data: Buffer) => (output[name] += data.toString()));
  await until(async () => (await inside('ss', '-Hltn')).stdout.includes(`:${port} `), 20_000, name);
}

beforeAll(async () => {
  node = await BackupNode.start();
  await serve('mock', 8001, process.execPath, '-e', mock);
  await serve(
    'ntfy',
    8002,
    'ntfy',
    'serve',
    '--listen-http=127.0.0.1:8002',
    '--visitor-request-limit-exempt-hosts=127.0.0.1',
  );
  await serve('mail', 8003, ...'/usr/bin/python3 -u -m aiosmtpd -n -l 127.0.0.1:8003'.split(' '));
});
afterAll(async () => {
  for (const server of servers) server.kill('SIGKILL');
  await node?.stop();
});

const lines = <T>(text: string): readonly T[] =>
  text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as T);
const requests = (name: string) =>
  lines<{ url: string; headers: Record<string, string>; body: string }>(output.mock).filter(
    ({ url }) => url.includes(name),
  );
const pushed = async (): Promise<readonly { title: string; message: string }[]> =>
  lines((await inside('curl', '-s', `${secrets.ntfy}/json?poll=1`)).stdout);

test.each(Object.entries(secrets))('a target of the type %s accepts a test', async (type, text) => {
  await node.secret(type, text);
  expect(
    said(await natswarm('alert', 'add', type, `--secret=${type}`, `--type=${type}`)),
  ).toContain('Added');
  expect(said(await natswarm('alert', 'test', type))).toContain('has accepted');
});

test('a webhook is signed', () => {
  const { headers = {}, body } = requests('webhook')[0] ?? {};
  const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`;
  expect(headers['webhook-signature']).toBe(
    `v1,${createHmac('sha256', key).update(signed).digest('base64')}`,
  );
});

test('alert add ignores a comment after a value, and warns about a key without whsec_', async () => {
  await node.secret('noted', `URL=http://127.0.0.1:8001/200/noted\nSIGNING_KEY="${key}" # note`);
  const { code, stderr } = await natswarm('alert', 'add', 'noted', '--secret=noted');
  expect([code, stderr]).toEqual([
    0,
    expect.stringMatching(/^Warning: SIGNING_KEY .* whsec_.*\n$/),
  ]);
  expect(stderr).not.toContain(key);
  await natswarm('alert', 'rm', 'noted');
});

test('a failing target shows in ls and doctor, without its URL', async () => {
  await node.secret('busy', 'http://127.0.0.1:8001/429/hunter2');
  await natswarm('alert', 'add', 'busy', '--secret=busy', '--type=slack');
  expect(await natswarm('alert', 'test', 'busy')).toMatchObject({ code: 1 });
  const shown = [said(await natswarm('alert', 'ls')), said(await natswarm('doctor'))];
  expect(shown).toEqual(Array(2).fill(expect.stringMatching(/busy[^]*status 429/)));
  expect([...shown, node.daemon.log()].join()).not.toContain('hunter2');
  await natswarm('alert', 'rm', 'busy');
});

test('a crash loop gives each target one alert without the output, and one resolution', async () => {
  const create = `service create --detach --no-resolve-image --name=crash --restart-delay=1s ${SLEEP} sh -c`;
  await node.daemon.mustDocker(...create.split(' '), 'echo private; exit 3');
  await until(async () => (await pushed()).length > 1, 120_000, 'the alert');
  await node.daemon.mustDocker('service', 'rm', 'crash');
  await until(
    async () => (await pushed()).length > 2 && output.mail.includes('Closed'),
    60_000,
    'the resolution',
  );
  expect(await pushed()).toMatchObject([
    { title: expect.stringContaining('Test') },
    {
      message: expect.stringMatching(
        /^crash is in a restart loop.*\nSince .* code 3.*\nNext: docker service ps/,
      ),
    },
    { title: expect.stringContaining('Closed: crash') },
  ]);
  expect(output.mail.match(/^Subject: /gm)).toHaveLength(3);
  expect(['webhook', 'slack', 'discord'].map((name) => requests(name).length)).toEqual([3, 3, 3]);
  // the first one was its test
  expect(requests('heartbeat').length).toBeGreaterThan(1);
  expect(output.mock + output.mail).not.toContain('private');
}, 200_000);
