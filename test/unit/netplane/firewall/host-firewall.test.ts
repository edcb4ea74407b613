import { expect, test } from '@jest/globals';
import { HostFirewall } from '../../../../netplane/firewall/host-firewall.ts';
import { DeviceNames } from '../../../../netplane/links/names.ts';
import { todoFor } from '../../../../netplane/problems.ts';
import type { RunProgram } from '../../../../netplane/run.ts';

/** What was run beside the lists, with its input. */
async function done(
  ruleset: string,
  iptables: string,
  what: 'acceptPackets' | 'withdraw' = 'acceptPackets',
) {
  const commands: string[] = [];
  const run: RunProgram = ([program, ...args], input = '') => {
    if (args.includes('list')) return Promise.resolve(ruleset);
    if (args.includes('-S')) return Promise.resolve(iptables);
    commands.push(input === '' ? [program, ...args].join(' ') : input.trim());
    return Promise.resolve('');
  };
  await new HostFirewall(run)[what](new DeviceNames('ns'));
  return commands;
}

const chain = (name: string, hook: string, policy: string, ...rules: readonly string[]): string =>
  [
    `\tchain ${name} { # handle 1`,
    `\t\ttype filter hook ${hook} priority filter; policy ${policy};`,
  ]
    .concat(
      rules.map((rule, i) => `\t\t${rule} # handle ${i + 2}`),
      '\t}\n',
    )
    .join('\n');
const table = (name: string, ...chains: readonly string[]): string =>
  `table ${name} { # handle 1\n${chains.join('\n')}}\n`;

const names = 'iifname "ns-*" meta l4proto { tcp, udp } th dport 53 accept comment "natswarm"';
const tunnel = 'iifname "nsw0" udp dport 4790 accept comment "natswarm"';
const challenges = 'iifname "ns-*" tcp dport 7949 accept comment "natswarm"';
const neighbors =
  'iifname "ns-*" icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept comment "natswarm"';
const inserted = [names, tunnel, challenges, neighbors]
  .map((rule) => `insert rule inet filter input ${rule}`)
  .join('\n');
const toDaemon = [
  'iptables --wait -I INPUT -i nsw0 -p udp -m udp --dport 4790 -j ACCEPT',
  'iptables --wait -I INPUT -i ns-+ -p tcp -m tcp --dport 7949 -j ACCEPT',
];

test('chains of the administrator that drop what is left let names and the swarm’s own packets pass, but no client', async () => {
  const rules = table(
    'inet filter',
    '\tset known { # handle 4\n\t\ttype ipv4_addr\n\t}\n',
    chain('input', 'input', 'drop', 'iif "lo" accept'),
    chain(
      'forward',
      'forward',
      'accept',
      'counter packets 0 bytes 0 reject with icmpx admin-prohibited',
    ),
    chain('output', 'output', 'drop'),
    chain('guests', 'forward', 'accept', 'iifname "virbr0" drop'),
  );
  expect(await done(rules, '')).toEqual([
    inserted,
    [
      'insert rule inet filter forward iifname "ns-*" oifname "ns-*" accept comment "natswarm"',
      'insert rule inet filter forward iifname "ns-*" ct status dnat accept comment "natswarm"',
      'insert rule inet filter forward oifname "ns-*" ct direction reply ct status dnat accept comment "natswarm"',
    ].join('\n'),
    ['udp dport 4790', 'icmp type destination-unreachable', 'tcp dport 9', 'tcp sport 9']
      .map(
        (match) =>
          `insert rule inet filter output oifname "nsw0" ${match} accept comment "natswarm"`,
      )
      .join('\n'),
  ]);
});

test('they are told once, and left as they were', async () => {
  const rules = table(
    'inet filter',
    chain('input', 'input', 'drop', 'iif "lo" accept', names, tunnel, challenges, neighbors),
  );
  expect(await done(rules, '')).toEqual([]);
  expect(await done(rules, '', 'withdraw')).toEqual([
    'nft delete rule inet filter input handle 3',
    'nft delete rule inet filter input handle 4',
    'nft delete rule inet filter input handle 5',
    'nft delete rule inet filter input handle 6',
  ]);
});

test('the rules of an earlier version are replaced', async () => {
  const rules = table('inet filter', chain('input', 'input', 'drop', names));
  expect(await done(rules, '')).toEqual([inserted, 'nft delete rule inet filter input handle 2']);
});

test('an engine with the nftables backend lets connections to published ports into the bridges', async () => {
  const inTo = (bridge: string): string =>
    `\tchain filter-forward-in__${bridge} { # handle 5\n\t\tcounter packets 0 bytes 0 drop comment "UNPUBLISHED PORT DROP" # handle 6\n\t}\n`;
  const rules = table(
    'ip docker-bridges',
    chain('filter-FORWARD', 'forward', 'accept', 'oifname vmap @filter-forward-in-jumps'),
    inTo('docker0'),
    inTo('ns-ingress'),
  );
  expect(await done(rules, '')).toEqual([
    [
      'insert rule ip docker-bridges filter-forward-in__ns-ingress iifname "ns-*" ct status dnat accept comment "natswarm"',
      'insert rule ip docker-bridges filter-forward-in__ns-ingress oifname "ns-*" ct status dnat accept comment "natswarm"',
      'insert rule ip docker-bridges filter-forward-in__ns-ingress meta mark & 0x1000 == 0x1000 accept comment "natswarm"',
    ].join('\n'),
  ]);
});

test('iptables is told in its own words, unless the engine has chains there', async () => {
  const rules = table(
    'ip filter',
    chain('INPUT', 'input', 'drop'),
    chain('FORWARD', 'forward', 'drop'),
  );
  const closed =
    '-P INPUT DROP\n-P FORWARD ACCEPT\n-A FORWARD -j REJECT --reject-with icmp-host-prohibited\n';
  expect(await done(rules, closed)).toEqual([
    'iptables --wait -I INPUT -i ns-+ -p udp -m udp --dport 53 -j ACCEPT',
    'iptables --wait -I INPUT -i ns-+ -p tcp -m tcp --dport 53 -j ACCEPT',
    ...toDaemon,
    'iptables --wait -I FORWARD -i ns-+ -o ns-+ -j ACCEPT',
    'iptables --wait -I FORWARD -i ns-+ -m conntrack --ctstate DNAT -j ACCEPT',
    'iptables --wait -I FORWARD -o ns-+ -m conntrack --ctstate DNAT -j ACCEPT',
  ]);
  const told = `${closed}-A INPUT -i ns-+ -p udp -m udp --dport 53 -j ACCEPT\n`;
  expect(await done('', told, 'withdraw')).toEqual([
    'iptables --wait -D INPUT -i ns-+ -p udp -m udp --dport 53 -j ACCEPT',
  ]);
  expect(await done(rules, `${closed}-A FORWARD -j DOCKER-FORWARD\n`)).toEqual(toDaemon);
  const ofOldestEngine = `${closed}-A FORWARD -j DOCKER-ISOLATION-STAGE-1\n-A FORWARD -j DROP\n`;
  expect(await done(rules, ofOldestEngine)).toEqual(toDaemon);
  // the engine's rules are back after they were away
  const back = `-P FORWARD DROP\n-A FORWARD -i ns-+ -o ns-+ -j ACCEPT\n-A FORWARD -j DOCKER-FORWARD\n`;
  expect(await done(rules, back)).toEqual(['iptables --wait -D FORWARD -i ns-+ -o ns-+ -j ACCEPT']);
  expect(await done('', '-P INPUT ACCEPT\n-P FORWARD ACCEPT\n')).toEqual([]);
});

test('a firewall that nobody else may change keeps no other from being told', async () => {
  const closed = (name: string): string => table(`inet ${name}`, chain('input', 'input', 'drop'));
  const told: string[] = [];
  const run: RunProgram = ([, ...args], input = '') => {
    if (args.includes('list')) return Promise.resolve(closed('firewalld') + closed('filter'));
    if (args.includes('-S')) return Promise.resolve('');
    told.push(input);
    const words = `nft: /dev/stdin:1:1-40: Error: Could not process rule: Operation not permitted\n${input}`;
    return input.includes('firewalld') ? Promise.reject(new Error(words)) : Promise.resolve('');
  };
  const failure = await new HostFirewall(run).acceptPackets(new DeviceNames('ns')).catch(String);
  expect(told).toHaveLength(2);
  expect(todoFor(failure ?? '')).toContain('firewall-cmd');
});
