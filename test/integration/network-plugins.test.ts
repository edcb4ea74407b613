// Plugins that make networks, as other programs provide them: by a socket in a folder, or a file that names their address.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { EngineReply } from '../../engine/docker-errors.ts';
import type { NetworkDrivers } from '../../actors/manager/ports.ts';
import { networkPlugins } from '../../engine/plugins/network-plugins.ts';
import type { Network } from '../../domain/model/objects.ts';

let dir: string;
let server: Server;
let drivers: NetworkDrivers;
let answers: Readonly<Record<string, object | string>>;
const asked: unknown[] = [];
const scope = new AbortController().signal;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-network-plugins-'));
  const [sockets, specs] = [join(dir, 'sockets'), join(dir, 'specs')];
  await Promise.all([mkdir(sockets), mkdir(specs)]);
  server = createServer((req, res) => {
    let text = '';
    req.on('data', (chunk: Buffer) => (text += chunk.toString()));
    req.on('end', () => {
      if (req.url === '/Plugin.Activate')
        return res.end(JSON.stringify({ Implements: ['NetworkDriver'] }));
      const method = (req.url ?? '').replace('/NetworkDriver.', '');
      asked.push([method, JSON.parse(text)]);
      const answer = answers[method] ?? {};
      return res.end(typeof answer === 'string' ? answer : JSON.stringify(answer));
    });
  });
  const socket = join(sockets, 'wires.sock');
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  await writeFile(join(specs, 'by-spec.spec'), `unix://${socket}\n`);
  // an engine without plugins of its own
  const json = () => Promise.reject(new EngineReply(404, 'plugin not found'));
  drivers = networkPlugins(() => ({ json }), { sockets, specs: [specs] });
});
afterAll(async () => {
  server?.closeAllConnections();
  server?.close();
  await rm(dir, { recursive: true, force: true });
});

const network = (Driver: string) =>
  ({
    id: 'n1',
    spec: { Name: 'plugged', Driver, Options: { colour: 'red' } },
    plugin: {
      ranges: [
        {
          subnet: '10.88.0.0/24',
          gateway: '10.88.0.1',
          ipv6: { subnet: 'fd88::/64', gateway: 'fd88::1' },
        },
      ],
    },
  }) as unknown as Network;

test('a plugin that its engine does not manage makes networks of one node only, as in Swarm', async () => {
  answers = { GetCapabilities: { Scope: 'local' } };
  expect(await drivers.find('wires')).toEqual({ name: 'wires', isGlobal: false });
  answers = { GetCapabilities: { Scope: 'global' } };
  await expect(drivers.find('by-spec')).rejects.toThrow(
    'legacy plugin by-spec of type NetworkDriver is not supported in swarm mode',
  );
  expect(await drivers.find('nope')).toBeUndefined();
});

test('a plugin is asked in Docker’s protocol for the options of a network', async () => {
  answers = { AllocateNetwork: { Options: { segment: '77' } } };
  for (const driver of ['wires', 'by-spec'])
    expect(await drivers.allocate(network(driver), scope)).toEqual({ segment: '77' });
  expect(asked.at(-1)).toEqual([
    'AllocateNetwork',
    {
      NetworkID: 'n1',
      Options: { colour: 'red' },
      IPv4Data: [{ AddressSpace: '', Pool: '10.88.0.0/24', Gateway: '10.88.0.1/24' }],
      IPv6Data: [{ AddressSpace: '', Pool: 'fd88::/64', Gateway: 'fd88::1/64' }],
    },
  ]);
  await drivers.free(network('wires'), scope);
  expect(asked.at(-1)).toEqual(['FreeNetwork', { NetworkID: 'n1' }]);
  answers = {};
  expect(await drivers.allocate(network('wires'), scope)).toEqual({});
});

test.each([
  ['its own words', { Err: 'no segment is left' }, 'no segment is left'],
  ['text', 'hush', 'the response is not valid JSON'],
  ['options of another type', { Options: 5 }, 'number'],
  ['a list', { Options: ['a'] }, 'array'],
  ['options that are no text', { Options: { a: 5 } }, 'number'],
  ['too much', { Options: { a: 'x'.repeat(10_000_000) } }, 'larger than'],
])('a plugin that fails or answers nonsense is refused: %s', async (_, answer, text) => {
  answers = { AllocateNetwork: answer };
  await expect(drivers.allocate(network('wires'), scope)).rejects.toThrow(text);
});
