// The differential search itself: its rules, its noise filter, and regressions that are planted in this version.

import { describe, expect, test } from '@jest/globals';
import { range } from '../support/tier.ts';
import { FreeCapacity, type Shortage } from './check/free-capacity.ts';
import { openSwarm } from './differential/adapter.ts';
import { compare } from './differential/compare.ts';
import { scenarioOf } from './differential/generator.ts';
import { findDifferences, type Finding, shrink, type Side } from './differential/judge.ts';
import type { JobReport, Report, ServiceReport } from './differential/observer.ts';
import { rules } from './differential/oracle.ts';
import { play } from './differential/play.ts';
import type { Scenario } from './differential/scenario.ts';
import { groupsOf } from './differential/search.ts';
import type { OpenSwarm } from './differential/swarm.ts';
import type { Result } from './differential/user.ts';

interface Change {
  readonly result?: Partial<Result>;
  readonly web?: Partial<ServiceReport>;
  readonly jobs?: Partial<JobReport>;
}

/** A deploy of `v1` that went well, unless the change says otherwise. */
const report = ({ result, web, jobs }: Change = {}, step = 0): Report => ({
  step,
  results: [
    {
      command: 'deploy',
      outcome: 'succeeded',
      seconds: 10,
      versions: { web: 'v1' },
      hasDefect: false,
      ...result,
    },
  ],
  services: {
    web: {
      spec: 'v1',
      hasDefect: false,
      runs: ['v1', 'v1'],
      secrets: [],
      spread: [1, 1],
      replaced: 0,
      downS: 0,
      lacksData: false,
      ...web,
    },
  },
  jobs: { dispatched: 12, succeeded: 12, unfinished: 0, longestWaitS: 10, spread: [6, 6], ...jobs },
});
const worse = (baseline: Change, candidate: Change): readonly string[] =>
  compare([report(baseline)], [report(candidate)]).differences.map(({ what }) => what);

describe('the comparison', () => {
  test.each<[string, Change]>([
    ['failed instead of succeeded', { result: { outcome: 'failed' } }],
    ['takes longer', { result: { seconds: 40 } }],
    ['without its data', { web: { lacksData: true } }],
    ['fewer replicas', { web: { runs: ['v1'] } }],
    ['a defect stays', { web: { hasDefect: true } }],
    ['not in force', { web: { runs: ['v0', 'v1'] } }],
    ['down for longer', { web: { downS: 11 } }],
    ['unchanged containers', { web: { replaced: 1 } }],
    ['share a node', { web: { spread: [2, 0] } }],
    ['never end', { jobs: { succeeded: 11, unfinished: 1 } }],
    ['fewer jobs', { jobs: { succeeded: 10 } }],
    ['wait longer', { jobs: { longestWaitS: 40 } }],
    ['on one node', { jobs: { spread: [12, 0] } }],
  ])('lists "%s" as worse, and not its opposite', (what, change) => {
    expect(worse({}, change)).toEqual([expect.stringContaining(what)]);
    expect(worse(change, {})).toEqual([]);
  });

  test('ignores small differences in times and in jobs', () => {
    const change = {
      result: { seconds: 30 },
      web: { downS: 5 },
      jobs: { succeeded: 11, spread: [8, 3] },
    };
    expect(worse({}, change)).toEqual([]);
  });

  test('separates a failure that loses the deployed version from one that keeps it', () => {
    const result = { outcome: 'failed' };
    expect([...worse({}, { result }), ...worse({}, { result, web: { spec: 'v0' } })]).toEqual([
      'deploy: failed instead of succeeded',
      'deploy: failed instead of succeeded, and its version is not in force',
    ]);
  });

  test('ignores the downtime of a service that is still down on both sides', () => {
    expect(worse({ web: { runs: [], downS: 70 } }, { web: { runs: [], downS: 300 } })).toEqual([]);
  });

  test('regards success as the worse outcome of a defective version', () => {
    const [fails, succeeds] = [
      { result: { hasDefect: true, outcome: 'failed' } },
      { result: { hasDefect: true } },
    ];
    expect(worse(fails, succeeds)).toEqual([
      expect.stringContaining('succeeded instead of failed'),
    ]);
    expect(worse(succeeds, fails)).toEqual([]);
  });

  test('ends when the two swarms are in different states, even if the candidate is better off', () => {
    const baseline = [report({ web: { runs: [] } }), report({}, 1)];
    const candidate = [report(), report({ web: { downS: 60 } }, 1)];
    expect(compare(baseline, candidate)).toEqual({ differences: [], lastStep: 0 });
  });
});

describe('a difference', () => {
  const scenario = scenarioOf(1);
  const baseline: Side = async () => [report()];
  const failsWith = (isHit: (play: number) => boolean): Side => {
    let plays = 0;
    return async () => [report(isHit(plays++) ? { result: { outcome: 'failed' } } : {})];
  };

  test.each([
    [true, 4],
    [false, 3],
    [false, 1],
  ])('is confirmed: %s, if the first %i internal seeds show it', async (isConfirmed, count) => {
    const findings = await findDifferences(
      { baseline, candidate: failsWith((n) => n < count) },
      scenario,
      1,
    );
    expect(findings).toMatchObject([{ isConfirmed }]);
  });

  test('is confirmed at once if it breaks a rule of the oracle, even on both sides', async () => {
    const violations = [{ rule: rules.lastReplica, service: 'shop_web' }];
    const side: Side = async (_, seed) => [{ ...report(), ...(seed === 1 && { violations }) }];
    expect(await findDifferences({ baseline: side, candidate: side }, scenario, 1)).toMatchObject([
      { what: rules.lastReplica, isConfirmed: true },
    ]);
  });

  test('is grouped with equal ones, if it is confirmed', () => {
    const finding = (what: string, seed: number, isConfirmed = true): Finding => ({
      what,
      seed,
      isConfirmed,
      scenario,
      step: 0,
      baseline: '',
      candidate: '',
    });
    const groups = groupsOf([
      finding('a', 1),
      finding('b', 2),
      finding('b', 3),
      finding('a', 4, false),
    ]);
    expect(groups.map((group) => group.map(({ seed }) => seed))).toEqual([[2, 3], [1]]);
  });
});

test('the scenarios have every feature, and survive printing', () => {
  const scenarios = range(1, 301).map(scenarioOf);
  const json = JSON.stringify(scenarios);
  const features = [
    '"runS":600',
    '/28"',
    '"health"',
    '"volume"',
    '"secret"',
    '"canaryS"',
    '"replace"',
    '"managers":3',
    '"atS":3',
    '"on":"leader"',
    '"data":"volume"',
    '"data":"path"',
    '"set":{"db":{"replicas":2,"gib"',
    '"set":{"web":{"parallel"',
    '"keepsOldNode"',
  ];
  expect(features.filter((feature) => !json.includes(feature))).toEqual([]);
  expect(JSON.parse(json)).toStrictEqual(scenarios);
});

describe('the rule about free capacity', () => {
  const servers = [{ id: 'a', freeBytes: 4 }];
  const web: Shortage = { service: 'web', count: 2, bytes: 2, allowed: ['a'], homes: [] };
  const waitingAfterAMinute = (shortages: readonly Shortage[], laterTemplates = 'v1') => {
    const rule = new FreeCapacity();
    rule.sample(0, 'v1', servers, shortages);
    rule.sample(1_000, laterTemplates, servers, shortages);
    return rule.sample(60_000, laterTemplates, servers, shortages);
  };

  test('reports replicas that would fit', () => {
    expect(waitingAfterAMinute([web])).toEqual(['web']);
  });

  test('allows a wait for capacity, for data, or for what a later update frees', () => {
    expect(waitingAfterAMinute([web, { ...web, service: 'db' }])).toEqual([]);
    expect(waitingAfterAMinute([{ ...web, homes: ['drained'] }])).toEqual([]);
    expect(waitingAfterAMinute([web], 'v2')).toEqual([]);
  });
});

describe('on the simulation', () => {
  const ours: Side = (scenario, seed) => play(openSwarm, scenario, seed);

  test('a report shows the versions, secrets, downtime and jobs', async () => {
    const [, deployed, dispatched] = await ours(
      {
        memoryGib: [4, 4, 4],
        stack: {
          web: { replicas: 2, secret: true, health: true },
          db: { volume: true, on: 'worker' },
          render: { concurrency: 2 },
        },
        steps: [
          { do: 'deploy', edits: { web: 'image' }, newSecret: true },
          {
            do: 'dispatch',
            jobs: 2,
            runS: 1,
            fault: { kind: 'power', on: 'db', lasts: 'ever', atS: 15 },
          },
        ],
      },
      1,
    );
    expect(deployed).toMatchObject({
      results: [{ outcome: 'succeeded' }],
      services: {
        web: { runs: ['web:v1 V=0', 'web:v1 V=0'], secrets: ['deployed1', 'deployed1'], downS: 0 },
        db: { runs: ['db:v0 V=0'], spread: [0, 0, 1], replaced: 0, lacksData: false },
      },
    });
    expect(dispatched).toMatchObject({
      jobs: { succeeded: 2, unfinished: 0 },
      services: { db: { runs: [] } },
    });
    expect(dispatched?.services.db?.downS).toBeGreaterThan(45);
  });

  test('a version that ignores rollbackOnFailure is found, and its scenario is shrunk', async () => {
    const planted: OpenSwarm = async (surroundings) => {
      const swarm = await openSwarm(surroundings);
      const command: typeof swarm.command = (name, body) =>
        swarm.command(
          name,
          name === 'release.submit' ? { ...body, rollbackOnFailure: false } : body,
        );
      return { ...swarm, command };
    };
    const sides = {
      baseline: ours,
      candidate: (one: Scenario, seed: number) => play(planted, one, seed),
    };
    const failing = { do: 'deploy', edits: { web: 'crashing' }, undo: 'flag' } as const;
    const scenario: Scenario = {
      memoryGib: [4],
      stack: { web: {}, api: {} },
      steps: [failing, { do: 'wait' }],
    };
    const findings = await findDifferences(sides, scenario, 1);
    expect(findings).toMatchObject([
      { isConfirmed: true, step: 1, what: expect.stringContaining('fewer replicas') },
    ]);
    const smallest = await shrink(sides, findings[0] as Finding);
    expect(smallest.scenario).toEqual({ memoryGib: [4], stack: { web: {} }, steps: [failing] });
  });
});
