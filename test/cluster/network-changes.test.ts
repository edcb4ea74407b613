// What becomes of clients while tasks, rules and devices come and go; and that only the documented ports are needed.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { askSteadily, fetchPage } from '../support/clients.ts';
import { BASH, run, until, WEB_1, WEB_2 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, untilAnswered } from '../support/network-hosts.ts';
import { projectRoot } from '../support/project-files.ts';
import {
  containerOf,
  enterNetworkOf,
  join as joinSwarm,
  swarmOfManagers,
} from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;
let two: Host;
let three: Host;
/** Before anything of natswarm was there. */
let traceless: string;

const docker = (...args: readonly string[]): Promise<string> => one.mustDocker(...args);

/** Everything of a host's network that natswarm may touch. */
const traces = [
  "ip -brief link | sed 's/[@ ].*//' | sort",
  'ip rule; ip route',
  'nft list tables | grep natswarm',
  'iptables -S; iptables -t nat -S',
  'cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/bridge/bridge-nf-call-iptables',
  'ls /run/natswarm/network 2>/dev/null',
].join('; ');
async function tracesOn(host: Host): Promise<string> {
  return (await host.exec([...BASH, traces])).stdout;
}

/** Whatever comes in by the machine's card and is in no row of the table in docs/operations.md is dropped. */
const firewall = [
  '-A INPUT -i lo -j ACCEPT',
  '-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT',
  '-A INPUT -p tcp -m multiport --dports 2377,7946,7947,7948 -j ACCEPT',
  '-A INPUT -p udp -m multiport --dports 4789,7946 -j ACCEPT',
  '-P INPUT DROP',
];

/** Deploys the stack, and waits until its tasks run. */
const deploy = (): Promise<string> =>
  docker(
    ...'stack deploy --detach=false --resolve-image never --quiet -c'.split(' '),
    join(projectRoot, 'deploy/stacks/trial.yml'),
    'trial',
  );

/** Asks until it is stopped; answers what went wrong. */
function ask(urls: readonly string[], perS: number): () => Promise<readonly string[]> {
  const stop = askSteadily(urls, perS);
  return async () => {
    const { count, failures } = await stop();
    expect(count).toBeGreaterThan(0);
    return failures;
  };
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [one, two, three] = hosts.all as [Host, Host, Host];
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  await hosts.loadImage();
  for (const host of hosts.all)
    for (const rule of firewall) await host.exec(['iptables', ...rule.split(' ')]);
  traceless = await tracesOn(three);
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  for (const host of [two, three]) await joinSwarm(host, one, 'worker');
  await deploy();
});
afterAll(async () => {
  await hosts?.down();
});

test('a stack runs behind firewalls that let the documented ports pass only; a second deploy changes nothing', async () => {
  for (const host of hosts.all)
    expect(await fetchFrom(hosts, host, 8080)).toContain(`asked by ${hosts.gateway}`);
  const node = await docker('service', 'ps', '--format', '{{.Node}}', 'trial_client');
  const host = hosts.all.find(({ name }) => name === node) as Host;
  await untilAnswered(host, 'trial_client', 'http://web/', 3);
  const tasks = (): Promise<string> => docker('stack', 'ps', '--quiet', '--no-trunc', 'trial');
  const before = await tasks();
  await deploy();
  expect(await tasks()).toBe(before);
});

test.each([
  ['start-first', WEB_2],
  ['stop-first', WEB_1],
])('no request fails during an update, %s', async (order, image) => {
  const urls = hosts.all.map(({ ip }) => `http://${ip}:8080/`);
  const stop = ask(urls, 20);
  const how = ['--quiet', '--no-resolve-image', '--update-order', order, '--image', image];
  await docker('service', 'update', ...how, 'trial_web');
  expect(await stop()).toEqual([]);
});

test('who has got no answer from a task yet goes to another one as soon as it is to stop', async () => {
  const how = '--quiet --no-resolve-image --name busy --publish 8090:80 --stop-grace-period 5m';
  // the first process of a container has no default handling of signals: this one goes on until it is killed
  await docker(
    'service',
    'create',
    ...how.split(' '),
    WEB_1,
    ...'httpd -f -p 80 -h /www'.split(' '),
  );
  const node = await docker('service', 'ps', '--format', '{{.Node}}', 'busy');
  const host = hosts.all.find(({ name }) => name === node) as Host;
  const old = await containerOf(host, 'busy');
  const deaf = 'iptables -A INPUT -p tcp --dport 80 -j DROP';
  await run([...(await enterNetworkOf(host, 'busy')), ...deaf.split(' ')]);
  const answer = fetchPage(`http://${one.ip}:8090/`, 90_000);
  const connecting = 'conntrack -L -p tcp --state SYN_SENT --orig-port-dst 8090';
  const isAsked = async (): Promise<boolean> =>
    (await one.exec(connecting.split(' '))).stdout !== '';
  await until(isAsked, 20_000, 'the client to ask');
  const update = '--detach --no-resolve-image --force --update-order start-first busy';
  await docker('service', 'update', ...update.split(' '));
  expect(await answer).toContain('natswarm-web');
  await host.engine.mustDocker('kill', old);
  await docker('service', 'rm', 'busy');
});

test('nobody is sent to a container that was killed', async () => {
  const filter = ['--filter', 'label=com.docker.swarm.service.name=trial_web'];
  const [id = ''] = (await two.engine.mustDocker('ps', '--quiet', ...filter)).split('\n');
  await two.engine.mustDocker('kill', id);
  const isNoticed = async (): Promise<boolean> =>
    (await docker('service', 'ps', '--format', '{{.CurrentState}}', 'trial_web')).includes('Fail');
  await until(isNoticed, 30_000, 'the task to have failed');
  const stop = ask([`http://${one.ip}:8080/`], 50);
  await until(async () => (await replicas('trial_web')) === '3/3', 60_000, 'another one');
  expect(await stop()).toEqual([]);
});

const replicas = (name: string): Promise<string> =>
  docker('service', 'ls', '--format', '{{.Replicas}}', '--filter', `name=${name}`);

test('rules and devices that somebody removes are made again', async () => {
  const removal =
    'nft delete table ip natswarm; for d in $(ip -br link | grep -o "^nsx[^ ]*"); do ip link del $d; done';
  expect((await two.exec([...BASH, removal])).stderr).toBe('');
  const answers = async (): Promise<boolean> =>
    fetchFrom(hosts, two, 8080).then(
      () => true,
      () => false,
    );
  await until(answers, 30_000, 'the port to answer');
  const all = new Set<string>();
  await until(
    async () => all.add(await fetchFrom(hosts, two, 8080)).size === 3,
    30_000,
    'all tasks to answer through it, on other nodes, too',
  );
});

test('a node that leaves has no trace of its networks', async () => {
  expect(await tracesOn(three)).not.toBe(traceless);
  await three.mustDocker('swarm', 'leave');
  expect(await tracesOn(three)).toBe(traceless);
});
