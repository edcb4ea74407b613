// The differential search finds a known regression in its general scenarios, and none of those of 0.5.0 in this version.
// It needs the repository's history. A change to the generator needs new seeds: search with the first test's commits.

import { expect, test } from '@jest/globals';
import { run } from '../support/engine.ts';

const v060 = '5ab45661';
/** A commit between 0.5.0 and 0.6.0 that can undo a deployed version. */
const regressed = '6cf6fe09';
const timeoutMs = 180_000;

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
