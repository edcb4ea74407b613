// `natswarm swarm encrypt` on a swarm that the last release has created, judged by the packets between its hosts. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { markersDuring } from '../support/capture.ts';
import { until, WEB_1 } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { createOn, untilState } from '../support/images.ts';
import { breakWg, inside, on, repairWg, untilPage } from '../support/network-hosts.ts';
import { said } from '../support/swarm-hosts.ts';
import { SwitchingSwarm } from '../support/switching-swarm.ts';
import { forcedIpv6 } from '../support/tier.ts';

let swarm: SwitchingSwarm;
let one: Host;
let two: Host;
let three: Host;

beforeAll(async () => {
  swarm = await SwitchingSwarm.start(3);
  [one, two, three] = swarm.hosts.all as [Host, Host, Host];
});
afterAll(() => swarm?.hosts.down());

const docker = (line: string): Promise<string> => one.mustDocker(...line.split(' '));

function readable(
  work = (): Promise<unknown> => swarm.untilReachable(),
): Promise<readonly string[]> {
  const { fabric, all } = swarm.hosts;
  return markersDuring(
    fabric,
    all.map(({ ip }) => ip),
    work,
  );
}

async function failureOf(...flags: readonly string[]): Promise<string> {
  const result = await swarm.encrypt(...flags);
  expect(result.code).toBe(1);
  return said(result);
}

const untilNode = ({ name }: Host, state: string): Promise<void> =>
  until(
    async () => (await docker(`node inspect --format={{.Status.State}} ${name}`)) === state,
    30_000,
    `${name} to be ${state}`,
  );

async function restart(host: Host): Promise<void> {
  await host.stopDaemon();
  await untilNode(host, 'down');
  await host.startDaemon();
  await untilNode(host, 'ready');
}

const specsAndContainers = (): Promise<readonly string[]> =>
  Promise.all([
    docker('service inspect --format={{.Version.Index}} app db web'),
    docker('network inspect --format={{.Options}} back ingress'),
    ...[one, two].map(({ engine }) => engine.mustDocker('ps', '--quiet')),
  ]);

/** Starts a task on h1 and one on h2, and sends full packets between them. Returns their MTUs. */
async function mtusOfNewTasks(name: string, network: string): Promise<readonly string[]> {
  const services = [one, two].map((host) => [host, `${name}-${host.name}`] as const);
  for (const [host, service] of services)
    await createOn(one, host, service, `--network=${network}`, WEB_1);
  for (const [, service] of services) await untilState(one, service, /^Running/);
  await inside(one, `${name}-h1`, 'ping', '-4', '-c1', '-s3000', `tasks.${name}-h2`);
  return Promise.all(
    services.map(([host, service]) => inside(host, service, 'cat', '/sys/class/net/eth0/mtu')),
  );
}

test('a node that is down or without WireGuard is named, and nothing changes', async () => {
  await swarm.upgrade(one);
  await on(three, breakWg);
  await swarm.upgrade(three);
  expect(await failureOf()).toMatch(/h3 has no WireGuard\n.*wireguard-tools/);
  await swarm.upgrade(two);
  await three.stopDaemon();
  await untilNode(three, 'down');
  expect(await failureOf()).toMatch(/h3 is down\n.*docker node rm/);
  await on(three, repairWg);
  await three.startDaemon();
  await untilNode(three, 'ready');
  expect(await readable()).toEqual(['mesh', 'query']);
  expect(said(await one.doctor())).toMatch(/traffic between nodes +not encrypted/);
});

test.each([
  ['drops the port between two workers', () => `-s ${two.ip} -p udp --dport 7946 -j DROP`],
  ['rejects packets inside the tunnel', () => '-i nsw0 -p udp -j REJECT'],
])('a firewall that %s is found, and nothing changes', async (_, rule) => {
  await on(three, `iptables -I INPUT ${rule()}`);
  const refusal = await failureOf();
  await on(three, `iptables -D INPUT ${rule()}`);
  expect(refusal).toMatch(/does not pass between h2 and h3\n.*UDP port 7946/);
  expect(refusal).not.toContain('h1 and h2');
  expect(await readable()).toEqual(['mesh', 'query']);
});

test('the switch keeps specs, containers and open connections, and leaves nothing readable', async () => {
  await docker('network create --driver=overlay --ipv6 six');
  expect(await mtusOfNewTasks('six', 'six')).toEqual(['1450', '1450']);
  const before = await specsAndContainers();
  const { outcomes } = await swarm.connectionsDuring(async () => {
    await swarm.mustEncrypt();
    expect(await readable()).toEqual([]);
  });
  expect(outcomes).toEqual(['ok', 'ok', 'ok']);
  expect(await specsAndContainers()).toEqual(before);
  await inside(one, 'six-h1', 'ping', '-6', '-c1', '-s3000', 'tasks.six-h2');
  await swarm.mustEncrypt();
  for (const host of [one, three]) {
    const report = said(await host.doctor());
    expect(report).toMatch(/traffic between nodes +encrypted/);
    expect(report).not.toContain('BAD');
  }
});

test('new tasks leave space for the tunnel, also within an MTU that the user has set', async () => {
  const [ipv6, mtu] = forcedIpv6 ? [true, '1280'] : [false, '1220'];
  await docker(
    `network create -d overlay --ipv6=${ipv6} --opt=com.docker.network.driver.mtu=1300 narrow`,
  );
  expect(await mtusOfNewTasks('on', 'back')).toEqual(['1370', '1370']);
  expect(await mtusOfNewTasks('narrow-on', 'narrow')).toEqual([mtu, mtu]);
});

test('--off keeps open connections, and gives tasks their full MTU again', async () => {
  const { outcomes } = await swarm.connectionsDuring(() => swarm.mustEncrypt('--off'));
  expect(outcomes).toEqual(['ok', 'ok', 'ok']);
  expect(await readable()).toEqual(['mesh', 'query']);
  expect(said(await one.daemon.natswarm({}, 'audit'))).toContain('TrafficEncrypted');
  expect(await mtusOfNewTasks('off', 'back')).toEqual(['1450', '1450']);
  expect(await mtusOfNewTasks('narrow-off', 'narrow')).toEqual(['1300', '1300']);
  for (const name of ['six', 'on', 'off', 'narrow-on', 'narrow-off'])
    await docker(`service rm ${name}-h1 ${name}-h2`);
  await swarm.mustEncrypt();
});

test('traffic stays encrypted through swarm update, key rotations, a forced new cluster and a reboot', async () => {
  const markers = await readable(async () => {
    await docker('swarm update --task-history-limit=3');
    await docker('swarm ca --rotate --quiet');
    const keyOfTwo = (): Promise<string> => on(two, 'wg show nsw0 public-key');
    const oldKey = await keyOfTwo();
    await on(two, `sed -i 's/"renewAt":[0-9]*/"renewAt":0/' ${two.daemon.stateDir}/wireguard.key`);
    await until(async () => (await keyOfTwo()) !== oldKey, 30_000, 'a new WireGuard key');
    await swarm.untilReachable();
    await docker(`swarm init --force-new-cluster --advertise-addr=${one.ip}`);
    await three.powerOff();
    await three.boot();
    await three.startDaemon();
    await swarm.untilReachable();
  });
  expect(markers).toEqual([]);
});

test('nothing leaves in plain text if the tunnel and the firewall are lost while the daemon is stopped', async () => {
  const ofApp = /10\.0\.[\d.]+/.exec(await inside(one, 'app', 'ip', 'address'))?.[0] ?? '';
  await inside(two, 'web', 'ping', '-c1', ofApp);
  const markers = await readable(async () => {
    await two.pause('daemon');
    await on(two, 'ip link del nsw0; nft flush ruleset');
    await inside(two, 'web', 'sh', '-c', `timeout 1 nslookup MARKER-datagram-x ${ofApp} || true`);
    two.resume('daemon');
    await swarm.untilReachable();
  });
  expect(markers).toEqual([]);
});

test('a blocked tunnel is reported, and evicts nothing', async () => {
  const before = await specsAndContainers();
  await on(two, 'iptables -I INPUT -p udp --dport 7946 -j DROP');
  expect(await failureOf()).toContain('does not pass between h1 and h2');
  expect(said(await one.doctor())).toContain('allow UDP port 7946');
  await on(two, 'iptables -D INPUT -p udp --dport 7946 -j DROP');
  expect(await readable()).toEqual([]);
  expect(await specsAndContainers()).toEqual(before);
});

test('a worker that is downgraded keeps its tasks, and sends nothing in plain text', async () => {
  const before = await specsAndContainers();
  const markers = await readable(async () => {
    await swarm.downgrade(two);
    await swarm.sendMarkers();
    expect(await inside(one, 'app', 'wget', '-qO-', 'web/?MARKER-request-')).toContain('version 1');
    await swarm.upgrade(two);
    await swarm.untilReachable();
  });
  expect(markers).toEqual([]);
  expect(await specsAndContainers()).toEqual(before);
});

test('a node that cannot encrypt gets no overlay tasks, forwards nothing readable, and is a problem', async () => {
  await on(three, `ip link del nsw0; ${breakWg}`);
  await restart(three);
  await createOn(one, three, 'overlay-h3', '--network=back', WEB_1);
  await untilState(one, 'overlay-h3', /network encryption not available/);
  expect(await readable(() => swarm.sendMarkers(three))).toEqual([]);
  await createOn(one, three, 'local', WEB_1);
  await untilState(one, 'local', /^Running/);
  expect(said(await one.doctor())).toMatch(
    /h3 +cannot encrypt traffic, because it has no WireGuard/,
  );
  await on(three, repairWg);
  await untilState(one, 'overlay-h3', /^Running/);
});

test('--off works while a node is down, and names it', async () => {
  await three.stopDaemon();
  await untilNode(three, 'down');
  expect(await failureOf('--off')).toMatch(/Encryption is off.*\n.*h3 is down/);
  await swarm.untilReachable(one);
  await three.startDaemon();
  await untilNode(three, 'ready');
  expect(await readable()).toEqual(['mesh', 'query']);
  await swarm.mustEncrypt('--off');
});

test('the ingress network is removed beside a node of the last release, and works with its own option "encrypted"', async () => {
  const remove = () => one.daemon.dockerWith({ input: 'y\n' }, 'network', 'rm', 'ingress');
  await docker('service rm db web');
  await swarm.mustEncrypt();
  await swarm.downgrade(two);
  expect(await remove()).toMatchObject({ code: 0 });
  await swarm.upgrade(two);
  await swarm.mustEncrypt('--off');
  await docker('network create --driver=overlay --ingress --opt=encrypted ingress');
  await createOn(one, two, 'web', '--publish=8080:80', WEB_1);
  const markers = await readable(async () => {
    for (const host of swarm.hosts.all) await untilPage(swarm.hosts, host, 8080, /version 1/);
    const curl = ['curl', '-fsm5', `http://${three.ip}:8080/?MARKER-mesh-`];
    expect(await swarm.hosts.outside(curl)).toMatchObject({ code: 0 });
  });
  expect(markers).toEqual([]);
  expect(said(await three.doctor())).not.toContain('BAD');
});
