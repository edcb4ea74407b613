import { expect, test } from '@jest/globals';
import type { ComposePort } from '../../../../compose/translate/ports.ts';
import type { ComposeService } from '../../../../compose/translate/service.ts';
import { HttpError } from '../../../../lib/http-error.ts';
import { deploy, type Swarm } from '../../../support/adapted-project.ts';

const portDefaults = async () => ({ DefaultBridge: '127.0.0.2', NewNetworks: '127.0.0.1' });
const http: ComposePort = { published: '80', target: 8080 };
const admin: ComposePort = { published: '81', target: 8081 };
const bind = 'natswarm.publish.bind';

/** Resolves with the labels that bind the service's ports. */
async function bindingsOf(web: ComposeService, swarm: Swarm = {}): Promise<object> {
  const { services } = await deploy({ web }, { portDefaults, ...swarm });
  const { labels, deploy: how, ports } = services['web'] ?? {};
  expect(ports).toHaveLength(web.ports?.length ?? 0);
  const all = Object.entries({ ...labels, ...how?.labels });
  return Object.fromEntries(all.filter(([name]) => name.startsWith(bind)));
}

const deployedWith = (Labels: object, ...ports: readonly ComposePort[]): Swarm => ({
  deployed: {
    Labels,
    EndpointSpec: {
      Ports: ports.map(({ published, target, mode = 'ingress' }) => ({
        Protocol: 'tcp',
        PublishMode: mode,
        TargetPort: target,
        ...(published && { PublishedPort: Number(published) }),
      })),
    },
  },
});

test.each<[string, ComposeService, object]>([
  ['the default of new networks', { ports: [http] }, { [bind]: '127.0.0.1' }],
  ['ip on the default bridge', { network_mode: 'bridge', ports: [http] }, { [bind]: '127.0.0.2' }],
  ['the default without a fixed number', { ports: [{ target: 80 }] }, { [bind]: '127.0.0.1' }],
  [
    'the default in host mode',
    { ports: [{ ...http, mode: 'host' }] },
    { [`${bind}-host-ports`]: '80:8080/tcp=127.0.0.1' },
  ],
  [
    'the default beside an open one',
    { ports: [{ ...http, host_ip: '0.0.0.0' }, admin] },
    { [`${bind}-ports`]: '81/tcp=127.0.0.1' },
  ],
  [
    'the address in its label',
    { ports: [http], deploy: { labels: { [bind]: 'eth1' } } },
    { [bind]: 'eth1' },
  ],
])('a new port gets %s', async (_, web, bindings) => {
  expect(await bindingsOf(web)).toEqual(bindings);
});

test('the option of the service’s own network wins, also if it opens the port', async () => {
  const driver_opts = { 'com.docker.network.bridge.host_binding_ipv4': '0.0.0.0' };
  const web = { networks: { net: null }, ports: [http] };
  expect(await bindingsOf(web, { networks: { net: { driver_opts } } })).toEqual({});
});

test.each<[string, Swarm['portDefaults']]>([
  ['only ip is set', async () => ({ DefaultBridge: '127.0.0.1' })],
  ['the default is all addresses', async () => ({ NewNetworks: '0.0.0.0' })],
  [
    'the manager cannot report defaults',
    () => Promise.reject(new HttpError(404, 'page not found')),
  ],
])('a port on the project’s network is open if %s', async (_, portDefaults) => {
  expect(await bindingsOf({ ports: [http] }, { portDefaults })).toEqual({});
});

test('a host-mode port does not get an address that only the manager has', async () => {
  const swarm = { portDefaults: async () => ({ NewNetworks: '10.0.0.1' }) };
  expect(await bindingsOf({ ports: [{ ...http, mode: 'host' }] }, swarm)).toEqual({});
});

test('a failed query fails the deploy rather than open a port, and open ports need no query', async () => {
  const swarm = { portDefaults: () => Promise.reject(new HttpError(500, 'engine failed')) };
  await expect(bindingsOf({ ports: [http] }, swarm)).rejects.toThrow('engine failed');
  const ports = [http, { ...admin, mode: 'host' }, { target: 82 }];
  expect(await bindingsOf({ ports }, { ...swarm, ...deployedWith({}, ...ports) })).toEqual({});
});

test('an open port stays open, and one that is added beside it is private, also in later deploys', async () => {
  const bindings = { [`${bind}-ports`]: '81/tcp=127.0.0.1' };
  const web = { ports: [http, admin] };
  expect(await bindingsOf(web, deployedWith({}, http))).toEqual(bindings);
  expect(await bindingsOf(web, deployedWith(bindings, http, admin))).toEqual(bindings);
});

test('a private port stays private', async () => {
  const bindings = { [bind]: '127.0.0.1' };
  expect(await bindingsOf({ ports: [http] }, deployedWith(bindings, http))).toEqual(bindings);
});
