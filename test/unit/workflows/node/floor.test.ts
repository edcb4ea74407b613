import { expect, test } from '@jest/globals';
import { versionShown } from '../../../../domain/common/version.ts';
import { factsIn, upgradeObstacle } from '../../../../workflows/node/facts.ts';
import {
  crossesFloor,
  majorityObstacle,
  skippedWarning,
} from '../../../../workflows/node/floor.ts';
import { runsOldVersion, type Member } from '../../../../workflows/node/members.ts';

/** A word is a role (manager, unreachable manager or worker), a minor version, and `+` if the run upgrades the node. */
function node(word: string, runs = `0.${word[1]}.0+0123456`): Member {
  const isWorker = word.startsWith('w');
  const Reachability = word.startsWith('u') ? 'unreachable' : 'reachable';
  return {
    ID: word,
    Version: { Index: 1 },
    Spec: { Role: isWorker ? 'worker' : 'manager', Availability: 'active', Labels: {} },
    Description: { Hostname: word, Engine: { EngineVersion: versionShown('28.0.0', runs) } },
    Status: { State: 'ready' },
    ...(!isWorker && { ManagerStatus: { Leader: false, Reachability, Addr: '' } }),
  };
}

function run(text: string) {
  const nodes = text.split(' ').map((word) => node(word));
  const upgraded = nodes.filter(({ ID }) => ID.endsWith('+'));
  const skipped = nodes
    .filter((one) => runsOldVersion(one) && !upgraded.includes(one))
    .map((one) => ({ node: one, reason: 'a reason' }));
  return { nodes, upgraded, skipped };
}

test.each([
  ['', true],
  ['0.6.9+0123456', true],
  ['0.7.0+0123456', false],
  ['0.10.0', false],
])('a node that reports the version "%s" is outdated: %s', (runs, expected) => {
  expect(runsOldVersion(node('w', runs))).toBe(expected);
});

test.each([
  ['m4+ w4', true],
  ['m4 w4+ w4', true],
  ['m7+ w4', true],
  ['m7 w4+ w4', false],
  ['m4 w4', false],
])('the upgrade "%s" affects the outdated nodes that it leaves out: %s', (text, expected) => {
  const { nodes, upgraded } = run(text);
  expect(crossesFloor(nodes, upgraded)).toBe(expected);
});

test.each([
  ['m4+ w4', true],
  ['m4 w4+', false],
  ['m4+ m4', false],
  ['m8 m4+', true],
  ['m4+ m4+ m4', true],
  ['m4+ m4 m4', false],
  ['m4+ m7 m4', true],
  ['m4+ u7 m4', false],
  ['m8 m8 u4 w4+', true],
  ['m4+ m4+ m4 m4', false],
  ['m4+ m4+ m4+ m4 u4', true],
  ['m4+ m4+ m4 m4 m4', false],
])('the upgrade "%s" leaves a majority of working managers: %s', (text, expected) => {
  const { nodes, upgraded, skipped } = run(text);
  expect(majorityObstacle(nodes, upgraded, skipped) === undefined).toBe(expected);
});

test('the warning names each skipped node, and the consequence for each role once', () => {
  expect(skippedWarning([])).toEqual([]);
  expect(skippedWarning(run('m4 w4 w6').skipped).slice(1)).toEqual([
    '  m4: a reason',
    '  w4: a reason',
    '  w6: a reason',
    expect.stringContaining('manager stops serving'),
    expect.stringContaining('worker is shown as Down'),
  ]);
});

test.each([
  ['swarmState=active\nservice=active', 'none'],
  ['service=active', 'none'],
  ['', 'none'],
  ['swarmState=active', 'in a container'],
  ['swarmState=active\nservice=active\npackage=0.4.0', 'Debian package'],
])('obstacle of an upgrade of a server with %j: %s', (lines, obstacle) => {
  const facts = factsIn(`os=debian\nrelease=12\ncpu=x86_64\ninit=systemd\n${lines}\n`);
  expect(upgradeObstacle(facts, '0.7.0') ?? 'none').toContain(obstacle);
});
