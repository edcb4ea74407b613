// Networks with `--config-from`, on a real engine behind a stand-in for Engine 29, which reports no subnets for a configuration network.

import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { EngineClient } from '../../engine/engine-client.ts';
import { DockerLocalNetworks } from '../../engine/local-networks.ts';
import { aNetwork } from '../support/api.ts';
import { type Engine, startEngine } from '../support/engine.ts';
import { FakeEngine } from '../support/http-engine.ts';

const standIn = new FakeEngine();
let engine: Engine;
let client: EngineClient;
let networks: DockerLocalNetworks;

function hideSubnets(_key: string, value: unknown): unknown {
  const found = Object(value) as { readonly ConfigOnly?: boolean; readonly IPAM?: object };
  return found.ConfigOnly ? { ...found, IPAM: { ...found.IPAM, Config: null } } : value;
}

const network = (line: string): Promise<string> => engine.mustDocker('network', ...line.split(' '));
const make = (Driver: string): Promise<unknown> =>
  networks.make([aNetwork({ Name: 'lan', Driver, ConfigFrom: 'card' })]);
const subnets = async (): Promise<unknown> =>
  (await client.docker.getNetwork('lan').inspect()).IPAM?.Config;

beforeAll(async () => {
  engine = await startEngine({ name: 'config' });
  await network('create --opt com.docker.network.bridge.name=wire wire');
  standIn.handle = (req, res) => {
    const { method, url: path, headers } = req;
    const sent = request({ socketPath: engine.socket, method, path, headers }, (reply) => {
      void text(reply).then((body) =>
        res
          .writeHead(reply.statusCode ?? 500)
          .end(body && JSON.stringify(JSON.parse(body, hideSubnets))),
      );
    });
    req.pipe(sent);
  };
  const socket = join(engine.dir, '29.sock');
  await standIn.listen(socket);
  client = new EngineClient(socket);
  networks = new DockerLocalNetworks(client.docker);
});
afterEach(async () => {
  await networks.removeUnused(() => false);
  await network('rm card');
});
afterAll(async () => {
  client.close();
  await standIn.stop();
  await engine.stop();
});

test.each(['macvlan', 'bridge'])(
  'a %s network gets the configured subnets, range and gateway',
  async (driver) => {
    const ipv4 =
      '--subnet 10.77.0.0/24 --ip-range 10.77.0.32/28 --gateway 10.77.0.254 --aux-address host=10.77.0.33';
    await network(
      `create --config-only --opt parent=wire ${ipv4} --ipv6 --subnet fd00:77::/64 card`,
    );
    await make(driver);
    expect(await subnets()).toMatchObject([
      {
        Subnet: '10.77.0.0/24',
        IPRange: '10.77.0.32/28',
        Gateway: '10.77.0.254',
        AuxiliaryAddresses: { host: '10.77.0.33' },
      },
      { Subnet: 'fd00:77::/64' },
    ]);
    expect(await network('ls')).not.toContain('probe');
  },
);

test('a configuration without a subnet gets one from the engine', async () => {
  await network('create --config-only card');
  await make('bridge');
  expect(await subnets()).toHaveLength(1);
});

test.each([
  ['creation', () => make('bridge')],
  ['cleanup', () => networks.removeUnused(() => false)],
])('the next %s removes a temporary network that a crash has left', async (_, step) => {
  await network('create --config-only --subnet 10.77.0.0/24 card');
  await network('create --config-from card natswarm-config-probe');
  await step();
  expect(await network('ls')).not.toContain('probe');
});
