// Three services are the members of one cluster, and none becomes healthy without a peer. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const limitMs = 600_000;
let hosts: SshHosts;

const must = (script: string): Promise<string> =>
  mustRunLong(hosts.laptop, `set -e; { ${script}; } 2>&1`);

/**
 * It serves its number, unless its volume has the file `stuck`, and does not exit while it has the file `slow`.
 * Its log has a line for each start and stop.
 */
const program = (n: number): string => `log() { echo "$$(date +%s) $$1" >>/data/log; }
  trap 'log stop; while [ -e /data/slow ]; do sleep 1; done; exit' TERM; log start
  while [ -e /data/stuck ]; do sleep 1; done
  mkdir -p /w; echo ${n} >/w/index.html; busybox httpd -h /w; sleep 9999 & wait`;

/** Each member reaches its peers in another way. */
const peersOf = [
  ['db2', 'db3'],
  ['first', 'third'],
  ['tasks.db1', 'tasks.db2'],
];

const member = (peers: readonly string[], i: number): object => ({
  image: SLEEP,
  command: ['sh', '-c', program(i + 1)],
  environment: { VERSION: '${VERSION:-1}' },
  volumes: [`db${i + 1}:/data`],
  stop_grace_period: '1m',
  networks: { default: { aliases: [['first', 'second', 'third'][i]] } },
  healthcheck: {
    test: `wget -qO- 127.0.0.1 && { ${peers.map((peer) => `busybox timeout 1 wget -qO- ${peer}`).join(' || ')}; }`,
    interval: '2s',
    timeout: '5s',
    retries: 10,
  },
  deploy: { labels: { 'natswarm.quorum': 'db' }, update_config: { monitor: '2s' } },
});

const project = {
  name: 'q',
  services: Object.fromEntries(peersOf.map((peers, i) => [`db${i + 1}`, member(peers, i)])),
  volumes: { db1: {}, db2: {}, db3: {} },
};

const nodeOf = (n: number): Promise<string> =>
  must(`docker service ps q_db${n} -f desired-state=running --format '{{.Node}}'`);
/** Returns the number of the member on a server. */
async function memberOn(server: string): Promise<number> {
  return (await Promise.all([1, 2, 3].map(nodeOf))).indexOf(server) + 1;
}
const inVolume = async (n: number, script: string): Promise<string> =>
  mustRunLong(
    hosts.host(Number((await nodeOf(n)).slice(1))),
    `cd /var/lib/docker/volumes/q_db${n}/_data && ${script}`,
  );
/** Each server must have the volume of one member, which need not run. */
const inAllVolumes = (script: string): Promise<string[]> =>
  Promise.all(
    hosts.all.map((host) =>
      mustRunLong(host, `cd /var/lib/docker/volumes/q_db?/_data && ${script}`),
    ),
  );

/** Returns the most members that were stopped at the same time, by their own logs. */
async function mostStopped(): Promise<number> {
  const logs = await Promise.all([1, 2, 3].map((n) => inVolume(n, 'tail -n+2 log')));
  let [stopped, most] = [0, 0];
  for (const line of logs.flatMap((log) => log.split('\n').filter(Boolean)).toSorted(byTime)) {
    stopped += line.endsWith('stop') ? 1 : -1;
    most = Math.max(most, stopped);
  }
  return most;
}
const byTime = (a: string, b: string): number => Number.parseInt(a, 10) - Number.parseInt(b, 10);

const untilAllUp = (): Promise<void> =>
  until(
    async () => (await must('docker service ls')).match(/ 1\/1 /g)?.length === 3,
    60_000,
    'all members',
  );

beforeAll(async () => {
  hosts = await startSshHosts(3, true);
  await hosts.loadImage();
  await hosts.laptop.write('compose.yaml', JSON.stringify(project));
  await must('natswarm node add --init root@s1 && natswarm node add root@s2 root@s3');
  for (const host of hosts.all)
    await mustRunLong(
      host,
      'systemctl add-wants machine.target ssh.service docker.service natswarm.service',
    );
}, limitMs);
afterAll(() => hosts?.down());

test(
  'members find each other by name, alias and tasks.NAME before they are healthy, and keep apart',
  async () => {
    expect(await must('natswarm deploy --timeout 90s')).not.toContain('Warning');
    expect((await Promise.all([1, 2, 3].map(nodeOf))).toSorted()).toEqual(['s1', 's2', 's3']);
  },
  limitMs,
);

test(
  'a changed variable restarts one member at a time',
  async () => {
    expect(await must('VERSION=2 natswarm deploy')).toContain('waiting while q_db');
    expect(await mostStopped()).toBe(1);
  },
  limitMs,
);

test(
  'while a member is not up, the other members’ nodes are not rebooted or retired, and their volumes do not move',
  async () => {
    const [stuck, other] = [await memberOn('s3'), await memberOn('s2')];
    await inVolume(stuck, 'touch stuck');
    await must(`docker service update --detach --force q_db${stuck}`);
    await until(
      async () => (await must(`docker service ps q_db${stuck}`)).includes('Starting'),
      30_000,
      'the restart',
    );
    const refusal = `q_db${other} must keep running while q_db${stuck} is not healthy yet (2 of 3 members are up); to override this, remove the label natswarm.quorum`;
    for (const command of [
      'node reboot s2 --dry-run',
      'node reboot s2',
      'node retire s2 --force',
      `volume move q_db${other} --to s1`,
    ])
      expect(await must(`! natswarm ${command}`)).toContain(refusal);
    expect(await must('natswarm node reboot s3 --dry-run')).toMatch(/^s3: .*reboot$/m);
    await inVolume(stuck, 'rm stuck');
    await untilAllUp();
  },
  limitMs,
);

test(
  'an interrupted reboot of all nodes finishes its node first',
  async () => {
    // the command must not get from the drain to the reboot before it is killed
    await inAllVolumes('touch slow');
    await must(`natswarm node reboot --all >log 2>&1 &
      until docker node ls | grep -q Drain; do kill -0 $!; sleep 0.05; done; kill -9 $!`);
    await inAllVolumes('rm slow');
    await until(
      async () => (await must('docker service ls')).includes(' 0/1 '),
      30_000,
      'the stop',
    );
    expect(await must('natswarm node reboot --all')).toContain('Rebooted 3 nodes');
    expect(await mostStopped()).toBe(1);
  },
  limitMs,
);

test(
  'a move waits for its member, and the next deploy and doctor say how to separate the members again',
  async () => {
    const n = await memberOn('s3');
    await must(`natswarm volume move q_db${n} --to s2`);
    expect(await must(`docker service ls -f name=q_db${n} --format '{{.Replicas}}'`)).toBe('1/1');
    const advice = /share node s2.*\s*.*"(natswarm volume move q_db\d --to s3)"/;
    expect(await must('natswarm doctor')).toMatch(advice);
    expect(await must('natswarm node reboot s2 --dry-run')).toContain(
      '2 of 3 members stop with it',
    );
    const [, command] = advice.exec(await must('VERSION=2 natswarm deploy')) ?? [];
    await must(`${command}`);
    expect(await mostStopped()).toBe(1);
    expect(await must('natswarm doctor')).not.toMatch(advice);
  },
  limitMs,
);
