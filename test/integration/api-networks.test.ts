// /networks… and what names networks elsewhere: the cluster's and the engine's as one.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { noLeader } from '../../actors/manager/faults.ts';
import { Fault } from '../../domain/common/errors.ts';
import type { Service } from '../../domain/model/objects.ts';
import {
  aNetwork,
  aNode,
  ask,
  aService,
  aTask,
  FakeSwarm,
  type Front,
  networkId,
  serviceId,
  spec,
  startFront,
} from '../support/api.ts';
import { FakeEngine } from '../support/http-engine.ts';

const engineNetwork = (Id: string, Name: string, more: object = {}) => ({
  Id: Id.padEnd(64, '0'),
  Name,
  Created: '2026-11-23T17:59:48.12Z',
  Scope: 'local',
  Driver: 'bridge',
  Attachable: false,
  Containers: {},
  Options: {},
  Labels: {},
  ...more,
});
const openId = 'net2'.padEnd(25, '0');
const standInId = 'e1'.padEnd(64, '0');
const own = engineNetwork('a1', 'own', { Labels: { tier: 'x' } });
const bridge = engineNetwork('a2', 'bridge');
const standIn = engineNetwork('e1', 'back', { Labels: { 'natswarm.network': networkId } });
const leftOver = engineNetwork('d1', 'old', { Scope: 'swarm', Driver: 'overlay' });
const onNetwork = (name: string, NetworkID: string) => ({
  NetworkSettings: { Networks: { [name]: { NetworkID } } },
});
const containers = { c1: { Name: 'web.1.x', IPv4Address: '10.0.1.3/24' } };

function serviceOn(Target: string, more: Partial<Service> = {}): Service {
  const bare = spec({});
  const TaskTemplate = { ...bare.TaskTemplate, Networks: [{ Target }] };
  return aService({ spec: { ...bare, TaskTemplate }, ...more });
}

let swarm: FakeSwarm;
let engine: FakeEngine;
let front: Front;
/** What reached the engine and was no question for its networks. */
let asked: { readonly line: string; readonly body: unknown }[];

beforeEach(async () => {
  swarm = new FakeSwarm({
    network: [aNetwork(), aNetwork({ Name: 'open', Attachable: true }, { id: openId, third: 2 })],
    service: [],
    task: [],
  });
  engine = new FakeEngine();
  asked = [];
  const networks = [bridge, own, standIn, leftOver];
  engine.handle = (req, res) => {
    void jsonOf(req).then((body) => {
      const [path = ''] = (req.url ?? '').replace(/^\/v1\.\d+/, '').split('?');
      const one = networks.find(({ Id, Name }) => [Id, Name].includes(path.slice(10)));
      if (req.method === 'GET' && path === '/networks') res.end(JSON.stringify(networks));
      else if (path === '/containers/json') {
        asked.push({ line: `GET ${decodeURIComponent(req.url ?? '')}`, body });
        res.end(JSON.stringify([onNetwork('back', standInId), onNetwork('own', own.Id)]));
      } else if (path === '/containers/c/json') res.end('{"Id":"c1","Name":"/c"}');
      else if (path === '/containers/still/json')
        res.end(JSON.stringify({ Id: 'c2', Name: '/still', ...onNetwork('open', '') }));
      else if (path === '/containers/runs/json')
        res.end(
          JSON.stringify({ Name: '/runs', State: { Running: true }, ...onNetwork('open', '') }),
        );
      else if (req.method === 'GET' && one !== undefined)
        res.end(JSON.stringify({ ...one, Containers: containers }));
      else {
        asked.push({ line: `${req.method} ${decodeURIComponent(req.url ?? '')}`, body });
        res.end('{"NetworksDeleted":["own"]}');
      }
    });
  };
  front = await startFront(swarm);
  await engine.listen(join(front.dir, 'engine.sock'));
});
afterEach(async () => {
  await front.stop();
  await engine.stop();
});

async function jsonOf(req: IncomingMessage): Promise<unknown> {
  let text = '';
  for await (const chunk of req as AsyncIterable<Buffer>) text += chunk.toString();
  return text === '' ? undefined : JSON.parse(text);
}

async function call(method: string, path: string, body?: unknown): Promise<readonly unknown[]> {
  const { status, text } = await ask(front.socket, method, path, body);
  return [status, text === '' ? undefined : JSON.parse(text)];
}
const refused = (status: number, message: string) => [status, { message }];
const filtered = (fields: object): string => encodeURIComponent(JSON.stringify(fields));

async function names(filters: object = {}): Promise<readonly string[]> {
  const [, body] = await call('GET', `/networks?filters=${filtered(filters)}`);
  return (body as { Name: string; Scope: string }[]).map(({ Name, Scope }) => `${Name} ${Scope}`);
}

test('a network of the cluster is listed once, and not as the bridge that stands for it', async () => {
  expect(await names()).toEqual(['back swarm', 'open swarm', 'bridge local', 'own local']);
  expect(await names({ scope: ['swarm'], name: ['^ba'] })).toEqual(['back swarm']);
  expect(await names({ driver: ['bridge'], type: ['custom'] })).toEqual(['own local']);
  expect(await names({ label: ['tier=x'] })).toEqual(['own local']);
});

test('a worker lists those of the cluster that its engine has', async () => {
  const local = swarm.local();
  swarm.local = () => ({ ...local, manager: false });
  expect(await names()).toEqual(['back swarm', 'bridge local', 'own local']);
  const [, shown] = await call('GET', '/networks/back');
  expect(shown).toMatchObject({ Id: networkId, Driver: 'overlay', Scope: 'swarm', Labels: {} });
  expect(await call('POST', '/networks/create', { Name: 'x', Driver: 'overlay' })).toEqual(
    refused(
      403,
      'Cannot create a multi-host network from a worker node. Please create the network from a manager node.',
    ),
  );
});

test('without the engine the cluster’s part is answered', async () => {
  await engine.stop();
  expect(await names()).toEqual(['back swarm', 'open swarm']);
  expect(await call('GET', '/networks/open')).toMatchObject([200, { Id: openId }]);
  expect(await call('GET', '/networks/x?scope=swarm')).toEqual(refused(404, 'network x not found'));
  expect(await call('GET', '/networks/own')).toMatchObject([503, {}]);
});

/** Includes the requests of Traefik's swarm provider and of Prometheus's dockerswarm_sd. */
const networkReads = [
  '/networks',
  `/networks?filters=${filtered({ scope: { swarm: true } })}`,
  `/networks?filters=${filtered({ driver: { overlay: true } })}`,
  '/networks/back',
  '/networks/open',
];

test.each(networkReads)('without a quorum, GET %s returns the last known state', async (path) => {
  const { text } = await ask(front.socket, 'GET', path);
  swarm.read = () => Promise.reject(noLeader());
  expect(await ask(front.socket, 'GET', path)).toMatchObject({
    status: 200,
    text,
    headers: { warning: expect.stringContaining('last known state') },
  });
});

test('a connection that got the last known state can inspect a local network', async () => {
  swarm.read = () => Promise.reject(noLeader());
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const read = async (path: string): Promise<unknown> =>
    jsonOf((await once(get({ socketPath: front.socket, agent, path }), 'response'))[0]);
  await read('/networks');
  expect(await read('/networks/own')).toMatchObject({ Id: own.Id });
  agent.destroy();
});

test('a manager without a last state fails the reads of the swarm, but still lists local networks', async () => {
  swarm.read = () => Promise.reject(noLeader());
  swarm.lastState = () => Promise.reject(noLeader());
  const ofSwarm = [
    ...networkReads.filter((path) => /scope|back/.test(path)),
    '/networks/open?scope=swarm',
  ];
  for (const path of [...ofSwarm, '/services', '/tasks', '/nodes', `/nodes/${aNode().id}`])
    expect([path, ...(await call('GET', path))]).toMatchObject([path, 500, {}]);
  expect(await names({})).toContain('own local');
  expect(await names({ scope: ['local'] })).toEqual(['bridge local', 'own local']);
  expect(await call('GET', '/networks/own')).toMatchObject([200, { Id: own.Id }]);
  // Docker also reports a network that the engine lacks as not found.
  expect(await call('GET', '/networks/open')).toEqual(refused(404, 'network open not found'));
});

test('without a quorum, local networks are created and pruned, and those of the swarm stay', async () => {
  swarm.read = () => Promise.reject(noLeader());
  expect(await call('POST', '/networks/prune')).toEqual([200, { NetworksDeleted: ['own'] }]);
  expect(await call('POST', '/networks/create', { Name: 'x', Driver: 'wires' })).toMatchObject([
    201,
    {},
  ]);
  expect(await call('DELETE', '/networks/gone')).toEqual(refused(404, 'network gone not found'));
  expect(await call('DELETE', '/networks/open')).toMatchObject([500, {}]);
});

test('outside of a swarm all is the engine’s', async () => {
  swarm.state = 'inactive';
  await call('GET', '/networks/gone');
  await call('POST', '/networks/create', { Name: 'x', Driver: 'overlay' });
  await call('POST', '/containers/create', { HostConfig: { NetworkMode: 'open' } });
  expect(asked.map(({ line }) => line)).toEqual([
    'GET /networks/gone',
    'POST /networks/create',
    'POST /containers/create',
  ]);
});

test.each([
  ['back', networkId],
  [networkId, networkId],
  ['net1', networkId],
  [standInId, networkId],
  ['own', own.Id],
  ['back?scope=swarm', networkId],
  ['own?scope=local', own.Id],
])('GET /networks/%s finds %s', async (word, Id) => {
  expect(await call('GET', `/networks/${word}`)).toMatchObject([200, { Id }]);
});

test.each([
  ['back?scope=local', 404, 'network back not found'],
  ['own?scope=swarm', 404, 'network own not found'],
  ['net', 400, `network net is ambiguous (2 matches found): ${networkId}, ${openId}; use the ID`],
  [
    'back?verbose=x',
    400,
    'invalid value for verbose: x: strconv.ParseBool: parsing "x": invalid syntax',
  ],
])('GET /networks/%s answers %d %s', async (word, status, message) => {
  expect(await call('GET', `/networks/${word}`)).toEqual(refused(status, message));
});

test('an inspection shows the containers here, and the services of the whole cluster', async () => {
  const service = serviceOn(networkId, {
    endpoint: { virtualIps: [{ networkId, address: '10.0.1.2' }], ports: [] },
  });
  const task = aTask({ addresses: [{ networkId, address: '10.0.1.3' }], isServing: true });
  swarm.apply(
    { op: 'put', kind: 'service', object: service },
    { op: 'put', kind: 'task', object: task },
  );
  const [, quiet] = await call('GET', '/networks/back');
  expect(quiet).toMatchObject({
    Containers: containers,
    Peers: [{ Name: aNode().id, IP: '10.0.0.1' }],
  });
  expect(quiet).not.toHaveProperty('Services');
  const [, verbose] = await call('GET', '/networks/back?verbose=true');
  expect(verbose).toMatchObject({
    Services: {
      web: {
        VIP: '10.0.1.2',
        Ports: [],
        Tasks: [{ EndpointIP: '10.0.1.3', Info: { 'Host IP': '10.0.0.1' } }],
      },
    },
  });
});

test('networks of the cluster are made by a command, all others by the engine', async () => {
  swarm.answer = () => ({ id: 'new', warning: '' });
  const overlay = { Name: 'x', Driver: 'overlay' };
  expect(await call('POST', '/v1.48/networks/create', overlay)).toEqual([
    201,
    { Id: 'new', Warning: '' },
  ]);
  await call('POST', '/networks/create', { name: 'y', scope: 'swarm' });
  expect(swarm.commands).toEqual([
    { name: 'network.create', body: { spec: overlay, apiVersion: '1.48' } },
    { name: 'network.create', body: { spec: { name: 'y', scope: 'swarm' }, apiVersion: '1.51' } },
  ]);
  const others = [{ Name: 'x' }, { Name: 'x', Driver: 'overlay', ConfigOnly: true }];
  for (const body of others) await call('POST', '/networks/create', body);
  expect(asked).toEqual(others.map((body) => ({ line: 'POST /networks/create', body })));
});

test('a plugin’s network is made by a command if it connects several nodes, else by the engine', async () => {
  const wires = { Name: 'x', Driver: 'wires' };
  swarm.answer = () => ({ id: 'new', warning: '' });
  expect(await call('POST', '/networks/create', wires)).toEqual([201, { Id: 'new', Warning: '' }]);
  expect(asked).toEqual([]);
  const makesHere = async (): Promise<void> => {
    asked = [];
    expect(await call('POST', '/networks/create', wires)).toMatchObject([201, {}]);
    expect(asked[0]).toEqual({ line: 'POST /networks/create', body: wires });
  };
  swarm.answer = () => ({ id: '', warning: '' });
  await makesHere();
  swarm.answer = () => {
    throw new Fault('NotFound', 'plugin "wires" not found');
  };
  await makesHere();
  swarm.answer = () => {
    throw new Fault('Unknown', 'plugin wires found but disabled');
  };
  expect(await call('POST', '/networks/create', wires)).toMatchObject([500, {}]);
});

test('an overlay is never one node’s alone', async () => {
  const local = { Name: 'x', Driver: 'overlay', Scope: 'local' };
  expect(await call('POST', '/networks/create', local)).toEqual(
    refused(403, 'cannot downgrade network scope for overlay networks'),
  );
});

test('a network that is left from the engine’s own swarm is not shown, and its name is free', async () => {
  expect(await call('GET', '/networks/old')).toEqual(refused(404, 'network old not found'));
  swarm.answer = () => ({ id: 'made' });
  const made = await call('POST', '/networks/create', { Name: 'old', Driver: 'overlay' });
  expect(made).toMatchObject([201, { Id: 'made' }]);
});

test('names are taken on either side', async () => {
  const taken = (name: string) => refused(409, `network with name ${name} already exists`);
  expect(await call('POST', '/networks/create', { Name: 'back' })).toEqual(taken('back'));
  expect(await call('POST', '/networks/create', { Name: 'own', Driver: 'overlay' })).toEqual(
    taken('own'),
  );
});

test('networks are removed where they are', async () => {
  expect(await call('DELETE', '/networks/net1')).toEqual([204, undefined]);
  expect(swarm.commands).toEqual([{ name: 'network.remove', body: { id: networkId } }]);
  await call('DELETE', '/networks/own');
  expect(asked).toEqual([{ line: 'DELETE /networks/own', body: undefined }]);
  expect(await call('DELETE', '/networks/x')).toEqual(refused(404, 'network x not found'));
});

test('pruning leaves what is in use, and the bridges that stand for the cluster’s', async () => {
  swarm.apply({ op: 'put', kind: 'service', object: serviceOn(openId) });
  expect(
    await call('POST', `/networks/prune?filters=${filtered({ until: { '1h': true } })}`),
  ).toEqual([200, { NetworksDeleted: ['back', 'own'] }]);
  expect(asked[0]?.line).toBe(
    'POST /v1.48/networks/prune?filters={"until":["1h"],"label!":["natswarm.network"]}',
  );
  swarm.answer = () => {
    throw new Fault('FailedPrecondition', 'network x is in use by task y');
  };
  expect(await call('POST', '/networks/prune')).toEqual([200, { NetworksDeleted: ['own'] }]);
  expect(await call('POST', `/networks/prune?filters=${filtered({ x: ['y'] })}`)).toEqual(
    refused(400, "invalid filter 'x'"),
  );
});

const closed =
  'Could not attach to network back: rpc error: code = PermissionDenied desc = network back not manually attachable';

test('a container that is no task gets its place on an attachable network first', async () => {
  const HostConfig = { NetworkMode: openId };
  const EndpointsConfig = { open: { Aliases: ['db'] } };
  await call('POST', '/containers/create?name=c', {
    Image: 'x',
    HostConfig,
    NetworkingConfig: { EndpointsConfig },
  });
  await call('POST', `/networks/${openId}/connect`, { Container: 'c' });
  expect(swarm.commands.map(({ body }) => body)).toEqual([
    { networks: [openId], names: ['c', 'db'], addresses: [''] },
    { networks: [openId], names: ['c', 'c1'], addresses: [''] },
  ]);
  const place = { ipamconfig: { IPv4Address: '10.0.9.7' }, macaddress: '02:42:0a:00:09:07' };
  expect(asked.filter(({ line }) => line.startsWith('POST'))).toEqual([
    {
      line: 'POST /containers/create?name=c',
      body: {
        image: 'x',
        hostconfig: { networkmode: 'open', dns: ['10.0.9.1'] },
        networkingconfig: { EndpointsConfig: { open: { aliases: ['db'], ...place } } },
      },
    },
    {
      line: 'POST /v1.51/networks/open/connect',
      body: { container: 'c', endpointconfig: place },
    },
  ]);
});

test('where the engine gives the address, a label names the attachment, and the rest is as the client wants it', async () => {
  swarm.attach = async () => ({ id: 'a1', endpoints: { lan: undefined } });
  const HostConfig = { NetworkMode: openId };
  const endpoint = { IPAMConfig: { IPv4Address: '192.168.7.9' } };
  await call('POST', '/containers/create', {
    Labels: { tier: 'x' },
    HostConfig,
    NetworkingConfig: { EndpointsConfig: { [openId]: endpoint } },
  });
  await call('POST', '/networks/open/connect', { Container: 'c', EndpointConfig: endpoint });
  expect(asked.filter(({ line }) => line.startsWith('POST'))).toEqual([
    {
      line: 'POST /containers/create',
      body: {
        labels: { tier: 'x', 'natswarm.network.attachment': 'a1' },
        hostconfig: { networkmode: 'lan', dns: [] },
        networkingconfig: { EndpointsConfig: { lan: { ipamconfig: endpoint.IPAMConfig } } },
      },
    },
    {
      line: 'POST /v1.51/networks/lan/connect',
      body: { container: 'c', endpointconfig: endpoint },
    },
  ]);
});

test('a client may choose the address there', async () => {
  const endpoint = { IPAMConfig: { IPv4Address: '10.0.9.9' } };
  await call('POST', '/containers/create', {
    HostConfig: { NetworkMode: 'open' },
    NetworkingConfig: { EndpointsConfig: { [openId]: endpoint } },
  });
  await call('POST', '/networks/open/connect', { Container: 'c', EndpointConfig: endpoint });
  expect(swarm.commands.map(({ body }) => body)).toMatchObject([
    { addresses: ['10.0.9.9'] },
    { addresses: ['10.0.9.9'] },
  ]);
});

test('a container that is on the network already: one that runs stays there, another gets a new place', async () => {
  expect(await call('POST', '/networks/open/connect', { Container: 'runs' })).toEqual(
    refused(403, 'runs is already attached to network open'),
  );
  expect(swarm.commands).toEqual([]);
  const EndpointConfig = { Aliases: ['db'] };
  await call('POST', '/networks/open/connect', { Container: 'still', EndpointConfig });
  expect(swarm.commands).toMatchObject([{ body: { names: ['still', 'db', 'c2'] } }]);
  expect(asked).toMatchObject([
    { line: 'POST /v1.48/networks/open/disconnect?', body: { Container: 'c2', Force: true } },
    { line: 'POST /v1.51/networks/open/connect', body: { container: 'still' } },
  ]);
});

test('containers name their networks by the IDs that GET /networks gives', async () => {
  const shown = [onNetwork('back', networkId), onNetwork('own', own.Id)];
  expect(await call('GET', '/v1.51/containers/json')).toEqual([200, shown]);
  await call('GET', `/containers/json?filters=${filtered({ network: [networkId], name: ['x'] })}`);
  await call('GET', `/containers/json?filters=${filtered({ network: { back: true } })}`);
  expect(asked.slice(1).map(({ line }) => line)).toEqual([
    `GET /containers/json?filters={"network":["${standInId}"],"name":["x"]}`,
    `GET /containers/json?filters={"network":{"${standInId}":true}}`,
  ]);
});

test('on other networks of the cluster there are tasks only', async () => {
  for (const body of [
    { HostConfig: { NetworkMode: 'back' } },
    { networkingconfig: { endpointsconfig: { [networkId]: {} } } },
  ])
    expect(await call('POST', '/containers/create', body)).toEqual(
      refused(403, `failed to set up container networking: ${closed}`),
    );
  expect(await call('POST', '/networks/back/connect', { Container: 'c' })).toEqual(
    refused(403, closed),
  );
  expect(asked).toEqual([]);
});

test('the engine’s own networks need no state', async () => {
  swarm.read = () => Promise.reject(new Fault('Unknown', 'no leader'));
  for (const NetworkMode of ['', 'host', 'container:x', 'own', own.Id])
    expect(await call('POST', '/containers/create', { HostConfig: { NetworkMode } })).toMatchObject(
      [200, {}],
    );
  expect(await call('POST', '/networks/own/connect', {})).toMatchObject([200, {}]);
  expect(await call('POST', '/containers/create', { HostConfig: { NetworkMode: 'x' } })).toEqual(
    refused(500, 'rpc error: code = Unknown desc = no leader'),
  );
});

test('a disconnection knows networks by the cluster’s words, too', async () => {
  await call('POST', '/networks/net1/disconnect', { Container: 'c' });
  expect(asked).toEqual([
    { line: `POST /v1.51/networks/${standInId}/disconnect`, body: { Container: 'c' } },
  ]);
});

test('services name networks of the cluster, and of the engine’s only two', async () => {
  swarm.answer = () => ({ id: serviceId });
  const onNetwork = (Target: string) =>
    call('POST', '/services/create', { Name: 'a', TaskTemplate: { Networks: [{ Target }] } });
  for (const word of ['back', 'net1', standInId, 'host', bridge.Id])
    expect(await onNetwork(word)).toMatchObject([201, {}]);
  const targets = swarm.commands.map(
    ({ body }) =>
      (body as { spec: { TaskTemplate: { Networks: [{ Target: string }] } } }).spec.TaskTemplate
        .Networks[0].Target,
  );
  expect(targets).toEqual([networkId, networkId, networkId, 'host', 'bridge']);
  expect(await onNetwork('x')).toEqual(refused(404, 'network x not found'));
  expect(await onNetwork('own')).toMatchObject([
    403,
    { message: expect.stringMatching(/^The network own cannot be used with services\. Only/) },
  ]);
});
