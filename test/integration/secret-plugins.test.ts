// Plugins that provide secrets, good and bad ones, as other programs provide them: by a socket in a folder.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { EngineReply } from '../../engine/docker-errors.ts';
import { secretPlugins } from '../../engine/plugins/secret-plugins.ts';
import { limits } from '../../domain/common/limits.ts';

let dir: string;
let server: Server;
let drivers: ReturnType<typeof secretPlugins>;
const asked: unknown[] = [];

const base64 = (length: number): string => Buffer.alloc(length, 'x').toString('base64');
const value = (res: ServerResponse, Value: unknown): unknown => res.end(JSON.stringify({ Value }));
/** What the plugin does for each secret. */
const answers: Readonly<Record<string, (res: ServerResponse) => unknown>> = {
  good: (res) => value(res, base64(4)),
  largest: (res) => value(res, base64(511_999)),
  tooLarge: (res) => value(res, base64(512_000)),
  empty: (res) => res.end('{}'),
  error: (res) => res.end(JSON.stringify({ Err: 'no such path' })),
  longError: (res) => res.end(JSON.stringify({ Err: 'x'.repeat(100_000) })),
  status: (res) => res.writeHead(500).end(JSON.stringify({ Err: 'sealed' })),
  page: (res) => res.writeHead(502).end('<html>hush</html>'),
  text: (res) => res.end('hush'),
  list: (res) => res.end('["hush"]'),
  notBase64: (res) => value(res, 'hush!'),
  number: (res) => value(res, 7),
  endless: (res) => {
    const write = (): unknown => {
      while (!res.destroyed && res.write(base64(3_000)));
      return res.once('drain', write);
    };
    write();
  },
  cut: (res) => {
    res.writeHead(200, { 'content-length': 100 });
    res.write('{"Value":', () => res.destroy());
  },
  mute: () => undefined,
};

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-secret-plugins-'));
  const [sockets, specs] = [join(dir, 'sockets'), join(dir, 'specs')];
  await Promise.all([mkdir(sockets), mkdir(specs)]);
  server = createServer((req, res) => {
    let text = '';
    req.on('data', (chunk: Buffer) => (text += chunk.toString()));
    req.on('end', () => {
      const body = JSON.parse(text) as { readonly SecretName?: string };
      if (req.url === '/Plugin.Activate')
        return res.end(JSON.stringify({ Implements: ['secretprovider'] }));
      asked.push([req.url, body]);
      return answers[body.SecretName ?? '']?.(res);
    });
  });
  const socket = join(sockets, 'vault.sock');
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  await writeFile(join(specs, 'by-spec.spec'), `unix://${socket}\n`);
  await writeFile(join(specs, 'by-json.json'), JSON.stringify({ Addr: `unix://${socket}` }));
  await writeFile(join(specs, 'broken.json'), '{');
  await writeFile(join(specs, 'gone.spec'), `unix://${join(dir, 'gone.sock')}`);
  // an engine without plugins of its own
  const json = () => Promise.reject(new EngineReply(404, 'plugin not found'));
  drivers = secretPlugins(() => ({ json }), { sockets, specs: [specs] });
});
afterAll(async () => {
  server?.closeAllConnections();
  server?.close();
  await rm(dir, { recursive: true, force: true });
});

const fetch = (driver: string, SecretName: string, scope = new AbortController().signal) =>
  drivers.fetch(driver, { SecretName, TaskID: 't1' }, scope);

test('a plugin is found by its socket, and by files that name its address', async () => {
  for (const driver of ['vault', 'by-spec', 'by-json']) {
    await drivers.check(driver);
    expect(await fetch(driver, 'good')).toBe(base64(4));
  }
  expect(asked[0]).toEqual(['/SecretProvider.GetSecret', { SecretName: 'good', TaskID: 't1' }]);
  expect(await fetch('vault', 'largest')).toHaveLength(base64(511_999).length);
});

test.each([
  ['nope', 'plugin "nope" not found'],
  ['../sockets/vault', 'plugin "../sockets/vault" not found'],
  ['a/vault', 'plugin "a/vault" not found'],
  ['broken', 'legacy plugin: '],
  ['gone', 'ENOENT'],
])('the driver %s is refused', async (driver, text) => {
  await expect(drivers.check(driver)).rejects.toThrow(text);
  await expect(fetch(driver, 'good')).rejects.toThrow(text);
});

test.each([
  ['tooLarge', 'secret data must be larger than 0 and less than 512000 bytes'],
  ['empty', 'secret data must be larger than 0'],
  ['error', 'no such path'],
  ['longError', 'x'.repeat(limits.pluginErrorLengthMax)],
  ['status', 'sealed'],
  ['page', '/SecretProvider.GetSecret failed with status 502'],
  ['text', 'the response is not valid JSON'],
  ['list', 'cannot unmarshal array'],
  ['notBase64', 'illegal base64 data'],
  ['number', 'cannot unmarshal number'],
  ['endless', `the response is larger than ${limits.pluginResponseBytesMax} bytes`],
  ['cut', 'aborted'],
])('a response that is bad (%s) is an error without the content', async (name, text) => {
  const error = await fetch('vault', name).catch((failure: unknown) => failure as Error);
  expect(error).toMatchObject({ message: expect.stringContaining(text) });
  const { message } = error as Error;
  expect(message).not.toContain('hush');
  expect(message.length).toBeLessThanOrEqual(limits.pluginErrorLengthMax);
});

test('a plugin that does not respond is left when the time is over', async () => {
  const end = new AbortController();
  const waiting = fetch('vault', 'mute', end.signal);
  end.abort();
  await expect(waiting).rejects.toThrow('aborted');
});
