// What the clients of an only replica see after the grace period of its node.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, inside, untilPage } from '../support/network-hosts.ts';
import { join } from '../support/swarm-hosts.ts';

/** Longer than the leader's probes and those of the clients take together. */
const verdictMs = 15_000;
const served = /natswarm-web/;
const refused = /Connection refused/;

let hosts: Hosts;
let manager: Host;
let database: Host;
let client: Host;

/** Resolves with the page or the error, and gives up on a connection that hangs. */
const request = (): Promise<string> =>
  inside(client, 'client', 'sh', '-c', 'timeout 3 wget -qO- http://db/ 2>&1 || true');

const untilResult = (result: RegExp): Promise<void> =>
  until(async () => result.test(await request()), 20_000, result.source);

async function expectThroughout(ms: number, result: RegExp): Promise<void> {
  for (const end = performance.now() + ms; performance.now() < end; await sleep(500))
    expect(await request()).toMatch(result);
}

const isStranded = async (): Promise<boolean> =>
  (await manager.mustDocker('service', 'ps', '--no-trunc', 'db')).includes('the task stays there');

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, database, client] = hosts.all as [Host, Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of [database, client]) await join(host, manager, 'worker');
  await manager.mustDocker('network', 'create', '--driver', 'overlay', 'back');
  const create = (name: string, host: Host, ...more: readonly string[]): Promise<string> =>
    manager.mustDocker(
      ...`service create --quiet --no-resolve-image --network back --name ${name}`.split(' '),
      `--constraint=node.hostname==${host.name}`,
      ...more,
      WEB_1,
    );
  await Promise.all([create('client', client), create('db', database, '--publish=8080:80')]);
  await untilResult(served);
});
afterAll(() => hosts?.down());

test('connections to a dead host are refused, and are served again when it returns', async () => {
  await untilPage(hosts, manager, 8080, served);
  // without a backend, the host's firewall would drop connections to the published port
  await manager.allow(8080);
  await database.powerOff();
  await until(isStranded, 20_000, 'the end of the grace period');
  await untilResult(refused);
  await expectThroughout(3_000, refused);
  // curl fails with 7 if it cannot connect, and with 28 after a timeout
  await expect(fetchFrom(hosts, manager, 8080)).rejects.toThrow('curl: (7)');
  await database.boot();
  await database.startDaemon();
  await untilResult(served);
  await untilPage(hosts, manager, 8080, served);
});

test('the replica of a stopped daemon serves after the stop grace, whenever its clients can reach it', async () => {
  await database.stopDaemon();
  const isOver = async (): Promise<boolean> => {
    expect(await request()).toMatch(served);
    return isStranded();
  };
  while (!(await isOver())) await sleep(1_000);
  await expectThroughout(verdictMs, served);
  await hosts.cut(database, manager);
  await expectThroughout(verdictMs, served);
  await hosts.cut(database);
  await untilResult(refused);
  await hosts.heal();
  await untilResult(served);
});
