import { expect, test } from '@jest/globals';
import { type DeclaredNetwork, networkDrifts } from '../../../../compose/check/network-drift.ts';
import type { ApiNetwork } from '../../../../domain/model/docker-api.ts';
import { mtuOption, vniOption } from '../../../../domain/model/network.ts';
import { stackLabel } from '../../../../domain/spec/labels/stack.ts';

type Deployed = Partial<ApiNetwork>;

const declaring = (...subnets: string[]): DeclaredNetwork => ({
  ipam: { config: subnets.map((subnet) => ({ subnet })) },
});
const having = (...subnets: string[]): Deployed => ({
  IPAM: { Config: subnets.map((Subnet) => ({ Subnet })) },
});

function driftOf(back: DeclaredNetwork, deployed: Deployed, isTrafficEncrypted = false) {
  const network: ApiNetwork = {
    Id: 'n1',
    Name: 'shop_back',
    Driver: 'overlay',
    Scope: 'swarm',
    Options: { [vniOption]: '4097' },
    Labels: { [stackLabel]: 'shop' },
    ...having('10.0.1.0/24'),
    ...deployed,
  };
  return networkDrifts('shop', { back }, { networks: [network], isTrafficEncrypted })[0];
}

const warningFor = (...args: Parameters<typeof driftOf>): string => driftOf(...args)?.text ?? '';

const encrypted: DeclaredNetwork = { driver_opts: { encrypted: '' } };

test.each<[string, DeclaredNetwork, Deployed]>([
  ['internal', { internal: true }, {}],
  ['internal', {}, { Internal: true }],
  ['internal', { name: 'own', internal: true }, { Name: 'own' }],
  ['attachable', { attachable: true }, {}],
  ['attachable', {}, { Attachable: true }],
  ['driver', { driver: 'macvlan' }, {}],
  ['driver', {}, { Driver: 'macvlan' }],
  ['driver_opts.encrypted', encrypted, {}],
  ['driver_opts.encrypted', {}, { Options: { encrypted: '' } }],
  [`driver_opts.${mtuOption}`, { driver_opts: { [mtuOption]: '1300' } }, {}],
  [`driver_opts.${mtuOption}`, {}, { Options: { [mtuOption]: '1300' } }],
  ['labels.tier', { labels: { tier: 'back' } }, { Labels: { tier: 'front' } }],
  ['ipam.config.subnet', declaring('10.9.0.0/24'), {}],
  ['ipam.config.subnet', declaring('fd00:1::/64'), {}],
  ['ipam.config.subnet', {}, having('10.0.1.0/24', 'fd00:1::/64')],
  ['ipam.config.subnet', declaring('10.0.1.0/24'), having('10.0.1.0/24', '10.0.2.0/24')],
])('only %s is named if the file has %j and the network has %j', (field, declared, deployed) => {
  expect(warningFor(declared, deployed).match(/(?<=^ {4})[^:]+/gm)).toEqual([field]);
});

test.each<[string, DeclaredNetwork, Deployed]>([
  ['explicit defaults', { driver: 'overlay', internal: false, attachable: false }, {}],
  ['a new network', { name: 'new', internal: true }, {}],
  ['an external network', { name: 'shop_back', external: true }, { Internal: true }],
  ['a local network of the same name', { internal: true }, { Scope: 'local' }],
  ['another value of encrypted', encrypted, { Options: { encrypted: 'true' } }],
  [
    'an IPv4 subnet that the swarm chose',
    declaring('fd00:1::/64'),
    having('10.0.1.0/24', 'fd00:1::/64'),
  ],
  [
    'subnets in another order and spelling',
    declaring('FD00:1:0::/64', '10.0.1.0/24'),
    having('10.0.1.0/24', 'fd00:1::/64'),
  ],
  [
    'a default address for ports',
    { driver_opts: { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' } },
    {},
  ],
  [
    'a plugin’s tag and options',
    { driver: 'weave', driver_opts: { a: '1' } },
    { Driver: 'weave:latest' },
  ],
])('there is no warning for %s', (_, declared, deployed) => {
  expect(warningFor(declared, deployed)).toBe('');
});

test('swarm encrypt is advised only while traffic that should be encrypted is not', () => {
  expect(warningFor(encrypted, {})).toMatch(/not encrypted\. "natswarm swarm encrypt"/);
  const inEncryptedSwarm = warningFor(encrypted, {}, true);
  expect(inEncryptedSwarm).toContain('driver_opts.encrypted');
  for (const warning of [inEncryptedSwarm, warningFor({}, { Options: { encrypted: '' } })])
    expect(warning).not.toMatch(/not encrypted|swarm encrypt/);
});

test('the remedy frees the old subnet first only if the declared one overlaps it', () => {
  expect(warningFor(declaring('10.0.0.0/16'), {})).toContain('omit its "ipam"');
  expect(warningFor(declaring('10.9.0.0/16'), {})).not.toContain('omit its "ipam"');
});

test.each<[DeclaredNetwork, Deployed, boolean, boolean]>([
  [{ internal: true }, {}, false, true],
  [{ internal: true, ...encrypted }, {}, true, true],
  [encrypted, {}, false, true],
  [encrypted, {}, true, false],
  [{}, { Internal: true, Options: { encrypted: '' } }, false, false],
  [{ internal: true, attachable: true }, { Internal: true }, false, false],
])(
  'the file has %j, the network %j, the swarm encrypts: %s. A protection is lacking: %s',
  (declared, deployed, isTrafficEncrypted, lacksProtection) => {
    expect(driftOf(declared, deployed, isTrafficEncrypted)).toMatchObject({ lacksProtection });
  },
);

test('the values of labels and of other programs’ options are hidden, because they may be passwords', () => {
  const text = warningFor(
    { labels: { key: 'hush' }, driver_opts: { token: 'hush-new', [mtuOption]: '1300' } },
    { Options: { token: 'hush-old' } },
  );
  expect(text).not.toContain('hush');
  expect(text).toContain('labels.key: set in the file, not set on the network');
  expect(text).toContain('driver_opts.token: set in the file, another value on the network');
  expect(text).toContain(`${mtuOption}: "1300" in the file`);
});
