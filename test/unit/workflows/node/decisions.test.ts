import { expect, test } from '@jest/globals';
import { dockerHint } from '../../../../cmd/docker-compat.ts';
import { factsIn, installObstacle } from '../../../../workflows/node/facts.ts';
import { relevantFindings } from '../../../../workflows/node/health.ts';
import {
  addressObstacle,
  hostnameObstacle,
  namesakes,
} from '../../../../workflows/node/identity.ts';
import {
  destinationLabel,
  levelObstacle,
  type Member,
  planUpgrade,
  quorumObstacle,
} from '../../../../workflows/node/members.ts';
import { newestLevel } from '../../../../domain/store/format/levels.ts';
import type { Finding } from '../../../../domain/model/finding.ts';
import { versionShown } from '../../../../domain/common/version.ts';

const version = '1.2.0+abcdef0';

/** The ID's first letter is the role: leader, follower, unreachable manager or worker. */
const node = (
  ID: string,
  { runs = '1.1.0+0123456', at = `root@${ID}`, Hostname = ID } = {},
): Member => ({
  ID,
  Version: { Index: 1 },
  Spec: {
    Role: ID[0] === 'w' ? 'worker' : 'manager',
    Availability: 'active',
    Labels: { [destinationLabel]: at },
  },
  Description: {
    Hostname,
    Engine: { EngineVersion: versionShown('28.0.0', runs), Labels: { [destinationLabel]: 'x' } },
  },
  Status: { State: 'ready' },
  ...(ID[0] !== 'w' && {
    ManagerStatus: {
      Leader: ID[0] === 'l',
      Reachability: ID[0] === 'u' ? 'unreachable' : 'reachable',
      Addr: '',
    },
  }),
});
const order = (nodes: readonly Member[], ...names: string[]): string =>
  planUpgrade(nodes, names, version)
    .map(({ address }) => address.host)
    .join(' ');

test('managers are upgraded first, and only healthy nodes with this version are skipped', () => {
  const current = { runs: version };
  expect(order([node('w'), node('l'), node('f1', current), node('f2'), node('u', current)])).toBe(
    'u f2 l w',
  );
});

test('a worker cannot take the place of a named node', () => {
  expect(order([node('w', { Hostname: 'l' }), node('l')], 'l', 'l')).toBe('l');
  const namesakes = ['w', 'l'].map((id) => node(id, { Hostname: 'db' }));
  expect(() => order(namesakes, 'db')).toThrow('ambiguous');
  expect(() => order(namesakes, 'web')).toThrow('not found');
});

test.each([
  [{ at: '' }, '--label-add ssh.destination=USER@HOST w'],
  [{ at: '-oProxyCommand=id' }, 'invalid SSH destination'],
  [{ at: 'w/run/other.sock' }, 'remove the path'],
  [{ runs: '1.10.0+0000000' }, `it runs 1.10.0, which is later than this client's ${version}`],
])('a node with %j prevents the upgrade', (fields, error) => {
  expect(() => order([node('l'), node('w', fields)])).toThrow(error);
});

test('a new manager must support the swarm’s level, and the refusal names both versions', () => {
  const nodes = [node('w'), node('l', { runs: '1.3.0+7654321' })];
  expect(levelObstacle(nodes, newestLevel, version)).toBeUndefined();
  expect(levelObstacle(nodes, newestLevel + 1, version)).toMatch(/1.2.0\+abcdef0.*1.3.0\+7654321/);
});

test.each([
  ['l', true],
  ['l f', true],
  ['l f1 f2', true],
  ['f l u', false],
  ['u l f', true],
  ['w l f u', true],
  ['l f1 f2 u', false],
  ['l f1 f2 f3 u', true],
  ['l f1 f2 u1 u2', false],
])('the first node of "%s" may restart: %s', (text, may) => {
  const ids = text.split(' ');
  expect(
    quorumObstacle(
      ids.map((id) => node(id)),
      ids[0] ?? '',
    ) === undefined,
  ).toBe(may);
});

test.each([
  ['Welcome!', 'none'],
  ['release=', 'none'],
  ['os=ubuntu\nrelease=24.04\ncpu=aarch64', 'none'],
  [`package=${version}`, 'none'],
  ['os=ubuntu\nrelease=20.04', 'operating system (ubuntu 20.04)'],
  ['os=constructor', 'operating system'],
  ['cpu=armv7l', 'architecture (armv7l)'],
  ['init=', 'systemd'],
  ['package=1.1.0', 'Debian package'],
  ['dockerSwarm=active', 'natswarm migrate'],
  ['stateObstacle=', 'none'],
  ['package=1.3.0\nstateObstacle=Install 1.3.0', 'Install 1.3.0 on this workstation'],
  ['readOnlyState=/srv/state', '/srv/state is read-only'],
  ['engineObstacle=', 'none'],
  ['engineObstacle=remove tini', 'remove tini'],
])('obstacle of a server with %j: %s', (lines, obstacle) => {
  const facts = factsIn(`os=debian\nrelease=12\ncpu=x86_64\ninit=systemd\n${lines}\n`);
  expect(installObstacle(facts, version) ?? 'none').toContain(obstacle);
});

const at = (member: Member, Addr: string, State = 'ready'): Member => ({
  ...member,
  Status: { State, Addr },
  ...(member.ManagerStatus && {
    ManagerStatus: {
      ...member.ManagerStatus,
      Addr: `${Addr.includes(':') ? `[${Addr}]` : Addr}:2377`,
    },
  }),
});

test('a hostname must differ from those of running nodes and of the other new servers', () => {
  const server = (name: string, hostname: string, member = {}) => ({
    name,
    facts: { hostname, ...member },
  });
  const members = [node('l', { Hostname: 'db' }), at(node('w', { Hostname: 'old' }), '', 'down')];
  const obstacle = (
    first: ReturnType<typeof server>,
    ...others: (typeof first)[]
  ): string | undefined => hostnameObstacle(first, [first, ...others], members);
  expect(obstacle(server('a', 'DB'))).toContain('node l');
  expect(obstacle(server('a', 'web'), server('root@b', 'web'))).toContain('root@b');
  expect(obstacle(server('a', 'web'), server('b', 'web2'))).toBeUndefined();
  expect(obstacle(server('a', 'db', { nodeId: 'l' }))).toBeUndefined();
  expect(obstacle(server('a', 'db', { swarmState: 'pending' }))).toBeUndefined();
  expect(obstacle(server('a', 'old'))).toBeUndefined();
  expect(namesakes({ hostname: 'old' }, members)).toMatchObject([{ ID: 'w' }]);
});

test.each([
  ['l', '', 'none'],
  ['l', '10.0.0.1', 'none'],
  ['l', '10.0.0.1:2377', 'none'],
  ['l', 'eth0', 'none'],
  ['l', 'eth0:2377', 'none'],
  ['f', 'FD00:0::2', 'none'],
  ['f', '[fd00::2]:2377', 'none'],
  ['w', '10.0.0.3', 'none'],
  ['l', '10.0.0.9', 'already advertises 10.0.0.1:2377'],
  ['l', '10.0.0.1:2400', 'already advertises'],
  ['l', 'eth1', 'already advertises'],
  ['w', 'eth1', 'already advertises 10.0.0.3'],
  ['new', '203.0.113.1', 'none'],
  ['new', 'eth1', 'none'],
  ['new', 'eth', 'neither an IP address nor an interface'],
  ['new', '10.0.0.300', 'neither an IP address nor an interface'],
])('obstacle of node %s with --advertise-addr "%s": %s', (nodeId, given, obstacle) => {
  const members = [at(node('l'), '10.0.0.1'), at(node('f'), 'fd00::2'), at(node('w'), '10.0.0.3')];
  const facts = { nodeId, addresses: 'eth0=10.0.0.1 eth0=fe80::1 eth1=192.168.0.1 ' };
  expect(addressObstacle(facts, members, given) ?? 'none').toContain(obstacle);
});

test('failed probes count against a new node only if their target is up', () => {
  const others = [
    '10.0.0.1:2377/tcp',
    '10.0.0.1:4789/udp',
    'route to fd00::3',
    'daemon',
    'nftables',
  ];
  const probes = [
    '10.0.0.11:7946/tcp',
    '[fd00::3]:2377/tcp',
    'fd00::3:4789/udp',
    'path MTU to fd00::3',
  ];
  const findings = [...others, ...probes].map(
    (of): Finding => ({ id: '', of, verdict: 'bad', said: '' }),
  );
  const relevant = (...members: Member[]): string[] =>
    relevantFindings(findings, [at(node('l'), '10.0.0.1'), ...members]).map(({ of }) => of);
  expect(relevant(at(node('u'), '10.0.0.11'), at(node('w'), 'fd00::3', 'down'))).toEqual(others);
  expect(relevant(at(node('f'), '10.0.0.11'), at(node('w'), 'fd00::3'))).toHaveLength(
    findings.length,
  );
  expect(relevant(at(node('u'), '10.0.0.11'), at(node('w'), 'fd00::3'))).toEqual([
    ...others,
    ...probes.slice(1),
  ]);
});

test('the other node commands belong to docker', () => {
  expect(dockerHint(['node', 'ls'])).toContain('is a docker command');
  expect(dockerHint(['node', 'add', 'ls'])).toBeUndefined();
});
