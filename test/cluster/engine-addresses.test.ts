// A deploy keeps ports private that the engine's defaults keep private under Compose.

import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, untilPage } from '../support/network-hosts.ts';
import { mustRun } from '../support/volumes.ts';

const served = /natswarm-web/;

let hosts: Hosts;
let manager: Host;

beforeAll(async () => {
  const engineArgs = [
    '--ip=127.0.0.2',
    '--default-network-opt=bridge=com.docker.network.bridge.host_binding_ipv4=127.0.0.1',
  ];
  hosts = await startHosts(1, {}, () => ({ engineArgs }));
  [manager] = hosts.all as [Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
});
afterAll(() => hosts?.down());

/** Writes a Compose file, and resolves with the arguments that deploy it. */
async function deployArgs(services: Readonly<Record<string, object>>): Promise<readonly string[]> {
  const common = {
    image: WEB_1,
    stop_grace_period: '0s',
    deploy: { update_config: { monitor: '1s' } },
  };
  const all = Object.entries(services).map(([name, one]) => [name, { ...common, ...one }]);
  const file = `${manager.dir}/compose.yaml`;
  await writeFile(file, JSON.stringify({ services: Object.fromEntries(all) }));
  return ['deploy', `--file=${file}`, '--resolve-image=never', 'shop'];
}

const networks = (): Promise<string> =>
  manager.engine.mustDocker('network', 'ls', '--format={{.Name}}');

const fetchLocally = (address: string): Promise<string> =>
  manager.engine.mustDocker(
    'run',
    '--rm',
    '--network=host',
    '--entrypoint=wget',
    WEB_1,
    '-qO-',
    `http://${address}/`,
  );

test('dry runs leave no network, also in parallel, and remove one that a killed daemon has left', async () => {
  const before = await networks();
  await manager.engine.mustDocker('network', 'create', '--config-only', 'natswarm-default-options');
  const args = await deployArgs({ web: { ports: ['8080:80'] } });
  const runs = await Promise.all(
    [1, 2].map(() => manager.daemon.natswarm({}, ...args, '--dry-run')),
  );
  expect(runs).toMatchObject([{ code: 2 }, { code: 2 }]);
  expect(await networks()).toBe(before);
});

test('new ports get the engine’s addresses, and one that is already open stays so', async () => {
  await mustRun(manager, ...(await deployArgs({ web: { ports: ['0.0.0.0:8080:80'] } })));
  const args = await deployArgs({
    web: { ports: ['8080:80', '8081:80'] },
    db: { ports: ['8082:80'] },
    legacy: { network_mode: 'bridge', ports: ['8083:80'] },
  });
  await mustRun(manager, ...args);
  await untilPage(hosts, manager, 8080, served);
  for (const address of ['127.0.0.1:8081', '127.0.0.1:8082', '127.0.0.2:8083'])
    expect(await fetchLocally(address)).toMatch(served);
  for (const port of [8081, 8082, 8083]) {
    await manager.allow(port);
    await expect(fetchFrom(hosts, manager, port)).rejects.toThrow('curl: (7)');
  }
  expect(await mustRun(manager, ...args, '--dry-run')).toContain('Nothing would change');
});
