// `natswarm migrate` with the new swarm's encryption and the old swarm's autolock.

import { afterEach, expect, test } from '@jest/globals';
import { join } from 'node:path';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  encryptionOf,
  migrate,
  mustMigrate,
  startDaemonOutside,
  switchNode,
} from '../support/migrate.ts';
import { breakWg, repairWg } from '../support/network-hosts.ts';

let hosts: Hosts;
afterEach(() => hosts?.down());

/** Starts a Docker Swarm whose manager is h1, and resolves with the folder of its export. */
async function exportedSwarm(count: number, ...initFlags: readonly string[]): Promise<string> {
  hosts = await startHosts(count);
  const manager = hosts.host(1);
  await manager.engine.mustDocker('swarm', 'init', '--advertise-addr', manager.ip, ...initFlags);
  const token = await manager.engine.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  for (const { engine } of hosts.all.slice(1))
    await engine.mustDocker('swarm', 'join', '--token', token, `${manager.ip}:2377`);
  const dir = join(hosts.dir, 'old');
  await mustMigrate(manager, '', 'export', dir);
  return dir;
}

async function on(host: Host, script: string): Promise<void> {
  expect(await host.exec(['sh', '-ec', script])).toMatchObject({ code: 0 });
}

const stateOf = (docker: Pick<Host, 'mustDocker'>): Promise<string> =>
  docker.mustDocker('info', '--format={{.Swarm.LocalNodeState}}');

/** Waits for the new swarm, and resolves with its token for workers. */
async function tokenOf(founder: Host): Promise<string> {
  const command = ['swarm', 'join-token', '--quiet', 'worker'];
  await until(async () => (await founder.docker(...command)).code === 0, 30_000, 'the new swarm');
  return founder.mustDocker(...command);
}

async function expectToStay(host: Host, input: string, ...args: string[]): Promise<string> {
  const { code, stderr } = await migrate(host, input, 'switch', ...args);
  expect(code).toBe(1);
  expect(stderr).toMatch(/WireGuard device.*\n.*wireguard-tools.*\n.*--no-encrypt/);
  expect(await stateOf(host.engine)).toBe('active');
  return stderr;
}

test('nodes need WireGuard to leave, their tunnels are probed afterwards, and autolock stays on', async () => {
  const dir = await exportedSwarm(3, '--autolock');
  const [last, second, founder] = hosts.all as [Host, Host, Host];
  await on(founder, breakWg);
  await expectToStay(founder, '', dir);
  await on(founder, repairWg);
  const founding = migrate(founder, '', 'switch', dir);
  await startDaemonOutside(founder, founding);
  const token = await tokenOf(founder);
  const joining = ['--join', `${founder.ip}:2377`];

  await on(second, breakWg);
  expect(await expectToStay(second, token, ...joining)).toContain('swarm encrypt --off');
  const closed = 'INPUT -p udp --dport 7946 -j DROP';
  await on(second, `${repairWg}; iptables -I ${closed}`);
  await switchNode(second, token, ...joining);
  await switchNode(last, token, ...joining, '--force');
  const { code, stdout, stderr } = await founding;
  expect(code).toBe(1);
  // when the second node has joined, and at the end
  expect(stderr.match(/does not pass between h2 and h3\n.*UDP port 7946/g)).toHaveLength(2);
  expect(stderr).toContain(`natswarm migrate import ${dir}`);
  await on(second, `iptables -D ${closed}`);
  const [key = 'no key'] = /SWMKEY-\S+/.exec(stdout) ?? [];
  expect(await mustMigrate(founder, '', 'import', dir)).toContain(key);

  expect(await migrate(founder, '', 'switch', dir, '--no-encrypt')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('swarm encrypt --off'),
  });

  await founder.stopDaemon();
  await founder.startDaemon();
  expect(await stateOf(founder)).toBe('locked');
  expect(await founder.daemon.dockerWith({ input: key }, 'swarm', 'unlock')).toMatchObject({
    code: 0,
  });
  await until(async () => (await stateOf(founder)) === 'active', 30_000, 'the unlocked manager');
});

test('with --no-encrypt, nodes without WireGuard migrate by the printed command', async () => {
  const dir = await exportedSwarm(2);
  const [last, founder] = hosts.all as [Host, Host];
  for (const host of hosts.all) await on(host, breakWg);
  const founding = mustMigrate(founder, '', 'switch', dir, '--no-encrypt');
  await startDaemonOutside(founder, founding);
  const token = await tokenOf(founder);
  const joining = ['--join', `${founder.ip}:2377`, '--no-encrypt'];
  await switchNode(last, token, ...joining);
  const output = await founding;
  expect(output).toContain(`h1: natswarm migrate switch ${joining.join(' ')}\n`);
  expect(output).not.toContain('SWMKEY');
  expect(await encryptionOf(founder)).toMatchObject({ Encrypted: false, Chosen: true });
});
