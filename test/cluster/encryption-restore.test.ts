// Restores of an encrypted swarm on servers that have no working tunnel.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import type { RecoveryStatus } from '../../domain/model/api-recovery.ts';
import { BASH, type CommandResult, until, WEB_1 } from '../support/engine.ts';
import { breakWg } from '../support/network-hosts.ts';
import { Bucket, mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { said } from '../support/swarm-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let bucket: Bucket;

const run = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, `set -e; ${script}`], { timeoutMs: 600_000 });

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, `set -e; ${script}`);

const ordersFile = '$(docker volume inspect --format={{.Mountpoint}} data)/orders';

const untilServed = ({ ip }: SshHost): Promise<void> =>
  until(
    async () =>
      (await hosts.fabric.exec(['curl', '-sm5', `${ip}:8080/data/orders`])).stdout === '7\n',
    30_000,
    `the restored file through ${ip}`,
  );

beforeAll(async () => {
  hosts = await startSshHosts(4);
  bucket = new Bucket(hosts);
  await Promise.all([bucket.start(), hosts.loadImage()]);
  await must(`natswarm node add root@s1 --init --no-encrypt
    docker service create --quiet --no-resolve-image --name=web --publish=8080:80 --mount=src=data,dst=/www/data ${WEB_1}`);
  await hosts.host(1).must(...BASH, `echo 7 >${ordersFile}`);
  const settings = Object.entries(bucket.settings).map((entry) => entry.join('='));
  await hosts.laptop.write('restic.env', settings.join('\n'));
  await must(`docker secret create restic restic.env
    natswarm recovery enable --secret restic --output recovery.json`);
  await bucket.cheapenKeys();
});

afterAll(async () => {
  await bucket?.stop();
  await hosts?.down();
});

test('the state is backed up as soon as encryption is turned on, so that a restore keeps the setting', async () => {
  const savedAt = async (): Promise<string | undefined> =>
    (JSON.parse(await must('natswarm recovery status --format json')) as RecoveryStatus).Backups[0]
      ?.LastBackupAt;
  const before = await savedAt();
  expect(said(await run('natswarm node add --encrypt root@s2'))).toContain('swarm encrypt');
  await must('natswarm swarm encrypt');
  await until(async () => (await savedAt()) !== before, 30_000, 'a backup of the state');
  await hosts.host(1).stop();
});

test('a drill on one server needs no WireGuard, and keeps the setting', async () => {
  const server = hosts.host(2);
  await server.must('sh', '-ec', breakWg);
  await must('natswarm recovery restore --drill --force recovery.json root@s2');
  expect(await server.must(...BASH, `cat ${ordersFile}`)).toBe('7');
  await untilServed(server);
  expect(said(await server.exec(['natswarm', 'doctor']))).toMatch(
    /traffic between nodes +encrypted/,
  );
  await server.stop();
});

test('a restore behind a firewall names the port, and is complete and encrypted once that is open', async () => {
  const block = 'INPUT -p udp --dport 7946 -j DROP'.split(' ');
  const restore = 'natswarm recovery restore --force recovery.json root@s3 root@s4';
  await hosts.host(4).must('iptables', '-I', ...block);
  const blocked = await run(restore);
  expect(blocked.code).toBe(1);
  expect(said(blocked)).toMatch(/does not pass between s3 and s4\n.*UDP port 7946/);
  await untilServed(hosts.host(3));
  await hosts.host(4).must('iptables', '-D', ...block);
  await must(restore);
  await untilServed(hosts.host(4));
  expect(await must('natswarm doctor')).toMatch(/traffic between nodes +encrypted/);
});
