// The differential search finds known regressions in earlier versions, and none of them in this one.
// It needs the repository's history. A change to a generator needs new seeds: search with the commits that the tests name.

import { expect, test } from '@jest/globals';
import { scenarioOf } from '../sim/differential/generator.ts';
import type { Report } from '../sim/differential/observer.ts';
import { rules } from '../sim/differential/oracle.ts';
import type { Scenario } from '../sim/differential/scenario.ts';
import { run } from '../support/engine.ts';

const v060 = '5ab45661';
const v070 = 'a0ca1ec2';
/** A commit between 0.5.0 and 0.6.0 that can undo a deployed version. */
const regressed = '6cf6fe09';
/** The first search installs the packages of two earlier commits, which takes minutes with an empty npm cache. */
const timeoutMs = 600_000;

const search = (...flags: string[]): ReturnType<typeof run> =>
  run([process.execPath, 'test/sim/search.mjs', ...flags], { timeoutMs });

/** Resolves with the search's output for one seed. */
async function compareWith060(seed: number, ...flags: string[]): Promise<string> {
  const result = await search('--against', v060, `--from=${seed}`, '--seeds=1', ...flags);
  expect(result).toMatchObject({ code: 0 });
  return result.stdout;
}

test(
  'the search finds a regression, and prints a command that replays it',
  async () => {
    const what = 'version is not in force';
    const output = await compareWith060(576, `--candidate=${regressed}`);
    expect(output).toContain(what);
    const [, flags = '', scenario = ''] = /npm run search -- (.*) '(.*)'$/m.exec(output) ?? [];
    const replayed = await search(...flags.split(' '), scenario);
    expect(replayed.stdout.match(/Worse: .*/g)).toContainEqual(expect.stringContaining(what));
  },
  2 * timeoutMs,
);

test.each([
  ['a fix that is undone for a dead node', 576],
  ['a queue that one engine error slows down', 150],
  ["a deploy that a template's short pull failure fails", 55],
])(
  'this version does not have %s',
  async (_, seed) => expect(await compareWith060(seed)).toContain('0 of 1 seeds were worse'),
  timeoutMs,
);

/** Resolves with the reports of each step on 0.7.0 and on this version. */
async function replayWith070(
  scenario: Scenario,
  seed = 1,
): Promise<Record<'released' | 'ours', Report[]>> {
  const result = await search(
    '--against',
    v070,
    `--from=${seed}`,
    '--replay',
    JSON.stringify(scenario),
  );
  expect(result).toMatchObject({ code: 0 });
  const reportsOf = (name: string): Report[] =>
    Array.from(result.stdout.matchAll(new RegExp(`^  ${name}: (.*)`, 'gm')), ([, json = '']) =>
      JSON.parse(json),
    );
  return { released: reportsOf(v070), ours: reportsOf('the working tree') };
}

const problemsIn = (reports: readonly Report[]): readonly string[] =>
  reports.flatMap(({ crash, violations = [] }) => crash ?? violations.map(({ rule }) => rule));

test.each<[string, string, Scenario, number]>([
  [
    'a scale to 1 while the first replica waits for its drained node',
    rules.lastReplica,
    {
      memoryGib: [4, 4, 4],
      stack: { web: { data: 'volume', on: 1 } },
      steps: [
        { do: 'deploy', set: { web: { replicas: 3, on: 'worker' } } },
        { do: 'drain', host: 1 },
        { do: 'scale', name: 'web', to: 1 },
      ],
    },
    1,
  ],
  [
    'a scale to 1 before the first replica returns from a power cut',
    rules.lastReplica,
    {
      memoryGib: [4, 4, 4],
      stack: { web: { data: 'volume', on: 1 } },
      steps: [
        { do: 'deploy', set: { web: { replicas: 2, on: 'worker' } } },
        { do: 'scale', name: 'web', to: 1, fault: { kind: 'power', on: 1, lasts: 120, atS: -100 } },
      ],
    },
    1,
  ],
  [
    'a change from one large replica to two small ones',
    rules.freeCapacity,
    {
      memoryGib: [4],
      stack: { db: { data: 'volume', gib: 3 } },
      steps: [{ do: 'deploy', set: { db: { replicas: 2, gib: 1.5 } } }],
    },
    1,
  ],
  [
    'a deploy that moves memory from one service to another',
    rules.freeCapacity,
    {
      memoryGib: [4],
      stack: { web: { gib: 1 }, db: { data: 'volume', gib: 3 } },
      steps: [{ do: 'deploy', set: { web: { gib: 2 }, db: { gib: 2 } } }],
    },
    1,
  ],
  ['a drawn scenario about data', rules.lastReplica, scenarioOf(82), 82],
  ['a drawn scenario about reservations', rules.freeCapacity, scenarioOf(98), 98],
])(
  '%s fails the oracle on 0.7.0, and not on this version',
  async (_, rule, scenario, seed) => {
    const { released, ours } = await replayWith070(scenario, seed);
    expect(problemsIn(released)).toContain(rule);
    expect(problemsIn(ours)).toEqual([]);
  },
  timeoutMs,
);

test(
  'a replica returns to a server that joins again in this version, and not in 0.7.0',
  async () => {
    const { released, ours } = await replayWith070({
      memoryGib: [4, 4],
      stack: { web: { replicas: 2 }, db: { data: 'volume', on: 'worker' } },
      steps: [
        { do: 'rejoin', on: 'db' },
        { do: 'scale', name: 'web', to: 4 },
      ],
    });
    // the replicas of web show that the server works under its new node ID
    const web = { spread: [2, 2] };
    expect(released.at(-1)?.services).toMatchObject({ web, db: { spread: [0, 0] } });
    expect(ours.at(-1)?.services).toMatchObject({ web, db: { spread: [0, 1] } });
  },
  timeoutMs,
);

test.each([
  ['is not a commit', ['--against', 'no-such-release']],
  ['is too old', ['--against', '4c47de7e']],
  ['Expected a scenario', ['--against', v060, '--replay', '{"steps":']],
  ['needs --against', ['--reseed']],
])('wrong arguments fail with "%s"', async (message, flags) => {
  expect(await search(...flags)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message),
  });
});
