// Servers with the rules of `ufw limit ssh`: s1 is a swarm, and s2 stores its backups. No connection to either may be refused.

import { afterAll, afterEach, beforeAll, beforeEach, test as always, expect } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const onLaptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const onServer = (script: string): Promise<string> =>
  mustRunLong(hosts.host(1), `set -e; export DOCKER_HOST=unix:///run/natswarm.sock\n${script}`);

const addLimit = `iptables -N limit-ssh
iptables -I INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -j limit-ssh`;
/** Without rules, the kernel forgets the earlier connections. */
const resetLimit = `iptables -F limit-ssh
iptables -A limit-ssh -m recent --set
iptables -A limit-ssh -m recent --update --seconds 30 --hitcount 6 -j REJECT`;

/** Resolves with the numbers of all connections and of the refused ones, in this test. */
async function connectionsTo(host: SshHost): Promise<readonly number[]> {
  const rules = await host.must('iptables', '-nvxL', 'limit-ssh');
  return (rules.match(/^ *\d+/gm) ?? []).map(Number);
}

beforeAll(async () => {
  hosts = await startSshHosts(2, true);
  await hosts.loadImage();
  for (const host of hosts.all) await mustRunLong(host, `${addLimit}\n${resetLimit}`);
  await onLaptop('natswarm node add --init root@s1');
});
beforeEach(async () => {
  for (const host of hosts.all) await mustRunLong(host, resetLimit);
});
afterEach(async () => {
  for (const host of hosts.all) expect((await connectionsTo(host))[1]).toBe(0);
});
afterAll(() => hosts?.down());

test('backups to an SFTP server share one login, and a failed login reports the error of ssh', async () => {
  const storage = hosts.host(2);
  const settings = `RESTIC_REPOSITORY=sftp:ops@${storage.ip}:backups\nRESTIC_PASSWORD=x`;
  const key = await onServer(`mkdir -p /root/.ssh; cd /root/.ssh
    ssh-keygen -q -t ed25519 -N '' -f backup; cat backup.pub
    printf 'IdentityFile ~/.ssh/backup\nStrictHostKeyChecking accept-new\n' >config`);
  await onServer(`echo '${settings}' | docker secret create restic -
    docker service create --quiet --no-resolve-image --stop-grace-period=0s --name=db --mount=src=data,dst=/data \\
      ${SLEEP} sh -c 'echo rows >/data/file; sleep 9999'`);
  const list = 'natswarm volume snapshots data --secret restic';
  const failures = await onServer(`for n in $(seq 7); do ! ${list} 2>&1; done`);
  expect(failures.match(/Permission denied \(publickey\)/g)).toHaveLength(7);

  await mustRunLong(storage, `echo '${key}' >>/etc/ssh/test_authorized`);
  const logins = await storage.logins();
  const isAdmitted = async (): Promise<boolean> =>
    !(await onServer(`${list} 2>&1 || true`)).includes('Permission denied');
  await until(isAdmitted, 20_000, 'the next login');
  await onServer('natswarm volume backup data --secret restic; natswarm volume verify data');
  expect(await storage.logins()).toBe(logins + 1);

  // more than the ten sessions that sshd allows for one connection
  const lists = await Promise.all(Array.from({ length: 16 }, () => onServer(list)));
  const ids = new Set(lists.map((text) => /^[0-9a-f]{8}/m.exec(text)?.[0]));
  expect([...ids]).toEqual([expect.any(String)]);
  expect(await storage.logins()).toBeLessThanOrEqual(logins + 2);
  await onServer('docker service rm db data-backup');
});

test('builds that need more sessions than five logins have are not refused', async () => {
  await hosts.laptop.installPlugins();
  await onServer(`sed -i '1i MaxSessions 2' /etc/ssh/sshd_config; systemctl restart ssh`);
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  for (const name of names)
    await hosts.laptop.write(`${name}/Dockerfile`, `FROM ${SLEEP}\nWORKDIR /${name}\n`);
  const services = names.map((name) => [name, { build: name, deploy: { replicas: 0 } }]);
  await hosts.laptop.write(
    'compose.yaml',
    JSON.stringify({ services: Object.fromEntries(services) }),
  );
  expect(await onLaptop('natswarm deploy --host ssh://ops@s1 many 2>&1')).toContain('is running');
  expect((await connectionsTo(hosts.host(1)))[0]).toBeGreaterThan(1);
  await onServer(`sed -i 1d /etc/ssh/sshd_config; systemctl restart ssh; docker stack rm many`);
});

test('a reboot shows the error of ssh while it waits, and locks nobody out', async () => {
  await onServer(`systemctl add-wants machine.target ssh.service docker.service natswarm.service
    mkdir -p /etc/systemd/system/ssh.service.d
    printf '[Service]\nExecStartPre=/bin/sleep 15\n' >/etc/systemd/system/ssh.service.d/slow.conf`);
  expect(await onLaptop('natswarm node reboot s1 2>&1')).toMatch(
    /port 22: Connection refused[^]*Rebooted 1 node/,
  );
  expect(await onLaptop('ssh root@s1 echo admitted')).toBe('admitted');
  expect(await onServer("docker node inspect -f '{{.Spec.Availability}}' self")).toBe('active');
});
