// The user's rules in DOCKER-USER come before natswarm's. Each test continues from the previous one.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { page } from '../support/page.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

interface Family {
  readonly program: string;
  readonly admin: string;
  readonly stranger: string;
  readonly worker: string;
}
const families: readonly Family[] = [
  { program: 'iptables', admin: '10.77.1.201', stranger: '10.77.1.202', worker: '10.77.1.200' },
  { program: 'ip6tables', admin: 'fd00:77::201', stranger: 'fd00:77::202', worker: 'fd00:77::200' },
];
/**
 * The first port's task is on the manager, so that its clients take the mesh's second hop. The other port's task is on the worker, and
 * uses SNAT, without which the engine drops responses to containers on its own bridges.
 */
const ports = [8081, 8082] as const;

let hosts: Hosts;
let manager: Host;
let worker: Host;

async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec([...BASH, `set -e; ${script}`]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout;
}

const addAddress = (address: string, device: string): string =>
  `ip address add dev ${device} ${address}/${address.includes(':') ? '64 nodad' : '24'}`;

/** The rule from Docker's manual. */
const restriction = ({ admin }: Family): string => `DOCKER-USER -i eth0 ! -s ${admin} -j DROP`;

async function inBothFamilies(script: (family: Family) => string, host = worker): Promise<void> {
  await sh(host, families.map(script).join('\n'));
}

/** Resolves with whether the worker responds to a client, for each address family and port. */
function responses(client: 'admin' | 'stranger'): Promise<readonly boolean[]> {
  const responds = async (family: Family, port: number): Promise<boolean> => {
    const host = family.worker.includes(':') ? `[${family.worker}]` : family.worker;
    const curl = ['curl', '--max-time', '2', '--interface', family[client]];
    return (await hosts.outside([...curl, `http://${host}:${port}/`])).code === 0;
  };
  return Promise.all(families.flatMap((family) => ports.map((port) => responds(family, port))));
}

const untilAdmitted = (client: 'admin' | 'stranger'): Promise<void> =>
  until(async () => (await responses(client)).every(Boolean), 20_000, `responses to the ${client}`);

async function expectRestricted(): Promise<void> {
  await untilAdmitted('admin');
  expect(await responses('stranger')).toEqual([false, false, false, false]);
}

/** Waits until the daemon has placed its rules, after which they could bypass the user's. */
async function untilRepaired(): Promise<void> {
  for (const { program } of families) {
    const isRepaired = async (): Promise<boolean> => {
      const rules = await sh(worker, `${program} -S`);
      return (
        rules.includes('-A FORWARD -j DOCKER-USER\n-A FORWARD -j DOCKER-NATSWARM\n') &&
        /DOCKER-USER -i docker0 .*\n(?!-A DOCKER-USER -[^j])/.test(rules) &&
        !rules.includes('DOCKER-USER -o ns-')
      );
    };
    await until(isRepaired, 10_000, `natswarm's rules in ${program}`);
  }
}

const isReachable = async (from: string, url: string): Promise<boolean> =>
  (await worker.engine.docker('exec', from, ...page(url, 2))).code === 0;
const isRouted = (): Promise<boolean> => isReachable('first', 'http://10.62.0.77/');

beforeAll(async () => {
  hosts = await startHosts(2, { subnet: '10.77.1', engineArgs: ['--live-restore'] });
  [manager, worker] = hosts.all as [Host, Host];
  for (const address of families.flatMap(({ admin, stranger }) => [admin, stranger]))
    expect(await hosts.outside([...BASH, addAddress(address, 'fab0')])).toMatchObject({ code: 0 });
  await inBothFamilies((family) => addAddress(family.worker, 'eth0'));
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  await manager.daemon.api('DELETE', '/networks/ingress');
  const create = 'service create --detach --no-resolve-image';
  for (const line of [
    'network create --driver overlay --ingress --ipv6 ingress',
    'network create --driver overlay --attachable --subnet 10.61.0.0/24 --subnet 10.62.0.0/24 routed',
    `${create} --constraint node.role==manager --publish ${ports[0]}:80 ${WEB_1}`,
    `${create} --constraint node.role==worker --label natswarm.publish.snat=true --publish ${ports[1]}:80 ${WEB_1}`,
  ])
    await manager.mustDocker(...line.split(' '));
  await untilAdmitted('stranger');
});
afterAll(() => hosts?.down());

test('an appended rule applies at once, even while the daemon is paused', async () => {
  await worker.pause('daemon');
  try {
    for (const host of hosts.all)
      await inBothFamilies((family) => `${family.program} -A ${restriction(family)}`, host);
    await expectRestricted();
  } finally {
    worker.resume('daemon');
  }
});

test('rules that are loaded at boot apply', async () => {
  await worker.powerOff();
  await worker.boot();
  await inBothFamilies((family) => addAddress(family.worker, 'eth0'));
  await inBothFamilies((family) => `${family.program} -I ${restriction(family)}`);
  await worker.startDaemon();
  await untilRepaired();
  await expectRestricted();
});

test('rules apply between routed subnets, where RETURN admits a packet', async () => {
  const run = ['run', '--detach', '--network', 'routed'];
  await worker.mustDocker(...run, '--name', 'first', '--ip', '10.61.0.77', WEB_1);
  await worker.mustDocker(...run, '--name', 'second', '--ip', '10.62.0.77', WEB_1);
  await until(isRouted, 10_000, 'the other subnet');
  for (const target of ['DROP', 'RETURN']) {
    await sh(worker, `iptables -A DOCKER-USER -d 10.62.0.77 -j ${target}`);
    await untilRepaired();
    expect(await isRouted()).toBe(target === 'RETURN');
    await sh(worker, `iptables -D DOCKER-USER -d 10.62.0.77 -j ${target}`);
  }
});

test('after an engine restart, rules apply and traffic between bridges needs no repair', async () => {
  await worker.engine.mustDocker('run', '--detach', '--name', 'plain', WEB_1);
  await worker.pause('daemon');
  try {
    await worker.engine.terminate();
    await worker.engine.start();
    expect(await isRouted()).toBe(true);
    for (const container of ['first', 'plain'])
      expect(await isReachable(container, `http://${worker.ip}:${ports[1]}/`)).toBe(true);
    await expectRestricted();
  } finally {
    worker.resume('daemon');
  }
  await untilRepaired();
  await expectRestricted();
});

test('a reload of the whole filter table replaces the earlier rules', async () => {
  await inBothFamilies(
    ({ program, stranger }) => `${program}-restore <<END
*filter
:FORWARD DROP
:INPUT ACCEPT
:DOCKER-USER -
:banned -
-A DOCKER-USER -j banned
-A DOCKER-USER -j RETURN
-A banned -s ${stranger} -j DROP
COMMIT
END`,
  );
  await untilRepaired();
  await expectRestricted();
  expect(await sh(worker, 'iptables -S DOCKER-USER; ip6tables -S DOCKER-USER')).not.toContain(
    'eth0',
  );
});

test('after a flush, the rules return with the chains that they jump to', async () => {
  await sh(worker, 'nft flush ruleset');
  await untilRepaired();
  await expectRestricted();
});

test('a worker that is downgraded to 0.4.0 keeps serving, and its rules apply again after the upgrade', async () => {
  await inBothFamilies(
    (family) => `${family.program} -R ${restriction(family).replace(' ', ' 1 ')}`,
  );
  await worker.stopDaemon();
  const released = daemonOf(worker, releasedProgram('2ba1786b', hosts.dir));
  await released.start();
  try {
    await untilAdmitted('stranger');
    await sh(worker, 'iptables -F; iptables -X');
    const isRestored = async (): Promise<boolean> =>
      (await sh(worker, 'iptables -S')).includes('-j DOCKER-FORWARD');
    await until(isRestored, 10_000, 'the engine’s rules');
    expect(await isRouted()).toBe(true);
  } finally {
    await released.signal('SIGTERM');
  }
  await worker.startDaemon();
  await untilRepaired();
  await expectRestricted();
  expect(await isRouted()).toBe(true);
});

test('a node that leaves removes its chain, and keeps the user’s rules', async () => {
  await worker.mustDocker('swarm', 'leave', '--force');
  for (const { program, admin } of families) {
    const rules = await sh(worker, `${program} -S`);
    expect(rules).not.toContain('NATSWARM');
    expect(rules).toContain(admin);
  }
});
