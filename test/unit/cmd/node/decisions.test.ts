import { expect, test } from '@jest/globals';
import { dockerHint } from '../../../../cmd/docker-compat.ts';
import { factsIn, installObstacle } from '../../../../cmd/node/facts.ts';
import {
  destinationLabel,
  type Member,
  planUpgrade,
  quorumObstacle,
} from '../../../../cmd/node/members.ts';
import { versionShown } from '../../../../domain/version.ts';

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
  [{ runs: '1.10.0+0000000' }, 'it runs 1.10.0'],
])('a node with %j prevents the upgrade', (fields, error) => {
  expect(() => order([node('l'), node('w', fields)])).toThrow(error);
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
])('obstacle of a server with %j: %s', (lines, obstacle) => {
  const facts = factsIn(`os=debian\nrelease=12\ncpu=x86_64\ninit=systemd\n${lines}\n`);
  expect(installObstacle(facts, version) ?? 'none').toContain(obstacle);
});

test('the other node commands belong to docker', () => {
  expect(dockerHint(['node', 'ls'])).toContain('is a docker command');
  expect(dockerHint(['node', 'add', 'ls'])).toBeUndefined();
});
