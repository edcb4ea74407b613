// The encryption options of `natswarm node upgrade` and `node add`. Each test continues from the previous one.

import { afterAll, test as always, beforeAll, describe, expect } from '@jest/globals';
import { BASH, type CommandResult } from '../support/engine.ts';
import { breakWg } from '../support/network-hosts.ts';
import { on } from '../support/parity/servers.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { releasedCommand } from '../support/released-command.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let s1: SshHost;
let s2: SshHost;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, `set -e; ${script}`);
const run = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, `${script} 2>&1`], { timeoutMs: 900_000 });
const exit = (code: number, pattern: RegExp): Record<string, unknown> => ({
  code,
  stdout: expect.stringMatching(pattern),
});

async function setting(): Promise<'on' | 'off' | 'no choice'> {
  const status = await on(s1, 'curl -fsS --unix-socket /run/natswarm.sock x/natswarm/encryption');
  const { Encrypted, Chosen } = JSON.parse(status) as Record<string, boolean>;
  if (!Chosen) return 'no choice';
  return Encrypted ? 'on' : 'off';
}

async function withClosedPort(body: () => Promise<void>): Promise<void> {
  const rule = 'INPUT -p udp --dport 7946 -j DROP';
  await on(s2, `iptables -I ${rule}`);
  try {
    await body();
  } finally {
    await on(s2, `iptables -D ${rule}`);
  }
}

beforeAll(async () => {
  hosts = await startSshHosts(2);
  [s1, s2] = [hosts.host(1), hosts.host(2)];
});
afterAll(() => hosts?.down());

describe('node upgrade from 0.6', () => {
  const prompt = 'Encrypt all overlay traffic now?';
  const inTerminal = (input: string, flags = ''): Promise<CommandResult> =>
    run(`printf '${input}' | script -qec 'natswarm node upgrade ${flags}' /dev/null`);

  beforeAll(async () => {
    await must(`${await releasedCommand(hosts, '5ab45661')} node add --init root@s1 root@s2`);
  });

  test('while a node runs 0.6, there is no offer, and --encrypt fails after the upgrade', async () => {
    const relabel = (flag: string): Promise<string> => must(`docker node update ${flag} s2`);
    // Only a node that is out of reach may stay outdated.
    await relabel('--label-rm ssh.destination');
    expect(await run('natswarm node upgrade s1 --encrypt')).toMatchObject(
      exit(1, /Upgraded 1 node.*\n.*still run natswarm before/),
    );
    const { code, stdout } = await inTerminal('y\\n', 's1');
    expect(code).toBe(0);
    expect(stdout).not.toMatch(/encrypt/i);
    expect(await setting()).toBe('no choice');
    await relabel('--label-add ssh.destination=root@s2');
  });

  test('a script without an option succeeds, stores no choice, and names both commands', async () => {
    expect(await run('natswarm node upgrade')).toMatchObject(
      exit(0, /Upgraded 1 node.*\n.*"natswarm swarm encrypt".*"natswarm swarm encrypt --off"/),
    );
    expect(await setting()).toBe('no choice');
  });

  test.each([
    ['Enter', '\\n'],
    ['Ctrl-D', '\\004'],
  ])('with nothing left to upgrade, %s postpones the offer', async (_, input) => {
    const { code, stdout } = await inTerminal(input);
    expect(code).toBe(0);
    expect(stdout).toContain(prompt);
    expect(stdout).toContain('Nothing to upgrade');
    expect(await setting()).toBe('no choice');
  });

  test('--force does not prompt', async () => {
    expect((await inTerminal('y\\n', '--force')).stdout).not.toContain(prompt);
    expect(await setting()).toBe('no choice');
  });

  test('an accepted offer that fails exits with 1, and stores no choice', async () => {
    await withClosedPort(async () => {
      expect(await inTerminal('y\\n')).toMatchObject(exit(1, /UDP port 7946/));
    });
    expect(await setting()).toBe('no choice');
  });

  test('a declined offer is stored, and is not repeated', async () => {
    expect(await inTerminal('n\\n')).toMatchObject(exit(0, /stays unencrypted; /));
    expect((await inTerminal('y\\n')).stdout).not.toContain(prompt);
    expect(await run('natswarm node upgrade --no-encrypt')).toMatchObject(exit(0, /unencrypted/));
    expect(await setting()).toBe('off');
  });

  test('--encrypt encrypts, and --no-encrypt does not undo that', async () => {
    expect(await run('natswarm node upgrade --encrypt')).toMatchObject(exit(0, /on 2 nodes/));
    expect(await run('natswarm node upgrade --no-encrypt')).toMatchObject(exit(0, /--off/));
    expect(await setting()).toBe('on');
  });
});

describe('node add', () => {
  const addBoth = 'natswarm node add --init root@s1 root@s2';
  const availability = (): Promise<string> =>
    must('docker node inspect --format {{.Spec.Availability}} s2');

  async function dissolveSwarm(): Promise<void> {
    for (const host of [s2, s1])
      await on(host, 'docker -H unix:///run/natswarm.sock swarm leave --force');
  }

  test('--no-encrypt does not turn encryption off between working nodes', async () => {
    for (const command of [addBoth, 'natswarm node add root@s2'])
      expect(await run(`${command} --no-encrypt`)).toMatchObject(
        exit(1, /"natswarm swarm encrypt --off" first\. No server was changed/),
      );
    expect(await setting()).toBe('on');
  });

  test('a new swarm is encrypted, and its second node is checked at once', async () => {
    await dissolveSwarm();
    expect(await run(addBoth)).toMatchObject(exit(0, /s2: its overlay traffic is encrypted/));
    expect(await setting()).toBe('on');
  });

  test('a node behind a closed port stays paused, until the command is repeated with --no-encrypt', async () => {
    await dissolveSwarm();
    await withClosedPort(async () => {
      expect(await run(`${addBoth} --encrypt`)).toMatchObject(exit(1, /UDP port 7946/));
      expect(await availability()).toBe('pause');
      await must(`${addBoth} --no-encrypt`);
    });
    expect(await availability()).toBe('active');
    expect(await setting()).toBe('off');
  });

  test('a repeated --init keeps the choice, and --encrypt changes it', async () => {
    await must(addBoth);
    expect(await setting()).toBe('off');
    expect(await run('natswarm node add root@s2 --encrypt')).toMatchObject(exit(1, /needs --init/));
    await must(`${addBoth} --encrypt`);
    expect(await setting()).toBe('on');
  });

  test('a server without WireGuard creates a swarm, which refuses a second node and names both remedies', async () => {
    await dissolveSwarm();
    await on(s1, `${breakWg}; systemctl restart natswarm`);
    await must('natswarm node add --init root@s1');
    expect(await setting()).toBe('on');
    const refused = await run(addBoth);
    expect(refused).toMatchObject(exit(1, /root@s2: .*wireguard-tools.*swarm encrypt --off/));
    expect(refused.stdout).not.toContain('TCP ports');
  });

  test('--no-encrypt applies to a swarm that an earlier run has created', async () => {
    expect(await run(`${addBoth} --no-encrypt`)).toMatchObject(exit(0, /1 manager and 1 worker/));
    expect(await setting()).toBe('off');
  });
});
