import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { EngineFirewall } from '../../../../netplane/firewall/engine-firewall.ts';
import { proxiedPorts } from '../../../../netplane/firewall/engine-proxies.ts';
import type { RunProgram } from '../../../../netplane/run.ts';

const whole = {
  filter: `-P FORWARD ACCEPT
-N DOCKER
-N DOCKER-USER
-N DOCKER-NATSWARM
-N MINE
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-NATSWARM
-A FORWARD -s 192.0.2.1/32 -j MINE
-A DOCKER-USER -i ns-+ -j DOCKER-NATSWARM
-A DOCKER-USER -i br-+ -j DOCKER-NATSWARM
-A DOCKER-USER -i docker0 -j DOCKER-NATSWARM
-A DOCKER-NATSWARM -o ns-1 -m conntrack --ctstate DNAT -j ACCEPT
-A DOCKER ! -i ns-1 -o ns-1 -j DROP
`,
  nat: `-P PREROUTING ACCEPT
-N DOCKER
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A POSTROUTING -s 10.0.1.0/24 ! -o ns-1 -j MASQUERADE
-A DOCKER ! -i ns-1 -p tcp -m tcp --dport 8080 -j DNAT --to-destination 10.0.1.7:80
`,
};

test('what another program has removed of the engine’s rules is put back, once it stays away', async () => {
  let rules = whole;
  const restored: string[] = [];
  const run: RunProgram = ([program, ...args], input = '') => {
    if (program === 'iptables')
      return Promise.resolve(args.includes('nat') ? rules.nat : rules.filter);
    if (program !== 'iptables-restore')
      return Promise.reject(new Error('No such file or directory', { cause: { code: 1 } }));
    restored.push(input);
    rules = whole;
    return Promise.resolve('');
  };
  const firewall = new EngineFirewall(run);
  const found = await firewall.inspect();
  expect(found.open).toEqual(new Set(['ports ns-1']));
  expect(found.published).toEqual(['10.0.1.7 . tcp . 80']);

  rules = { ...whole, nat: '-P PREROUTING ACCEPT\n' };
  await firewall.inspect();
  expect(restored).toEqual([]);
  await firewall.inspect();
  expect(restored).toEqual([
    `*nat
:DOCKER - [0:0]
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A POSTROUTING -s 10.0.1.0/24 ! -o ns-1 -j MASQUERADE
-A DOCKER ! -i ns-1 -p tcp -m tcp --dport 8080 -j DNAT --to-destination 10.0.1.7:80
COMMIT
`,
  ]);

  rules = { filter: '', nat: '' };
  await firewall.inspect();
  await firewall.inspect();
  expect(restored[1]).not.toContain('MINE');
  const none = new EngineFirewall(
    () => Promise.resolve(''),
    () => Promise.resolve(['10.0.1.7 . tcp . 80']),
  );
  expect(await none.inspect()).toEqual({ published: ['10.0.1.7 . tcp . 80'] });
});

test('a killed listing fails the inspection, and restores nothing over intact rules', async () => {
  let isKilled = false;
  const restored: string[] = [];
  const firewall = new EngineFirewall(([program, ...args], input = '') => {
    if (program === 'iptables-restore') restored.push(input);
    if (program !== 'iptables') return Promise.resolve('');
    if (args.includes('nat')) return Promise.resolve(whole.nat);
    if (!isKilled) return Promise.resolve(whole.filter);
    return Promise.reject(new Error('SIGKILL', { cause: { code: null, signal: 'SIGKILL' } }));
  });
  const intact = await firewall.inspect();
  isKilled = true;
  await expect(firewall.inspect()).rejects.toThrow('SIGKILL');
  isKilled = false;
  expect(await firewall.inspect()).toEqual(intact);
  expect(restored).toEqual([]);
});

test('an engine that has changed to nftables does not get its iptables back', async () => {
  let rules = whole;
  const chain = `table ip docker-bridges {
\tchain nat-prerouting-and-output {
\t\tiifname != "ns-1" tcp dport 8080 counter packets 0 bytes 0 dnat to 10.0.1.7:80 comment "DNAT"
\t\tiifname != "ns-1" ip daddr 192.0.2.1 udp dport 53 counter packets 0 bytes 0 dnat to 10.0.1.7:5353 comment "DNAT"
\t}
}`;
  const run: RunProgram = ([program, ...args]) => {
    if (program === 'iptables-restore') throw new Error('not asked for here');
    if (program === 'nft') return Promise.resolve(chain);
    return Promise.resolve(args.includes('nat') ? rules.nat : rules.filter);
  };
  const firewall = new EngineFirewall(run);
  await firewall.inspect();
  rules = { filter: '-P FORWARD DROP\n-N DOCKER-USER\n-A FORWARD -j DOCKER-USER\n', nat: '' };
  await firewall.inspect();
  await firewall.inspect();
  expect(await firewall.inspect()).toEqual({
    published: ['10.0.1.7 . tcp . 80', '10.0.1.7 . udp . 5353'],
  });
});

test('without a firewall the engine’s proxies tell which ports it publishes', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'proxies-'));
  const start = (pid: string, ...args: readonly string[]): void => {
    mkdirSync(join(dir, pid));
    writeFileSync(join(dir, pid, 'cmdline'), args.map((arg) => `${arg}\0`).join(''));
  };
  const to = (address: string): readonly string[] =>
    `-proto tcp -host-ip 0.0.0.0 -host-port 8080 -container-ip ${address} -container-port 80`.split(
      ' ',
    );
  start('7', '/usr/libexec/docker/docker-proxy', ...to('10.0.1.7'), '-use-listen-fd');
  start('8', 'docker-proxy', ...to('10.0.1.8 }'));
  start('9', 'node', 'daemon');
  mkdirSync(join(dir, '10'));
  expect(await proxiedPorts(dir)).toEqual(['10.0.1.7 . tcp . 80']);
  rmSync(dir, { recursive: true });
});
