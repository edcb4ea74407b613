// The differential search finds the known regressions of 0.5.0 in its general scenarios, and no longer in this version.
// It needs the repository's history. A change to the generator needs new seeds: search with the first test's commits.

import { expect, test } from '@jest/globals';
import { run } from '../support/engine.ts';

const [v040, v050] = ['2ba1786b', '4c47de7e'];
const timeoutMs = 180_000;
const undone = 'and its version is not in force';

const regressions = [
  {
    name: 'a fix that is undone for a dead node',
    seed: 576,
    what: `(did not converge within 90 s), ${undone}`,
  },
  { name: 'a queue that one engine error slows down', seed: 150, what: 'jobs wait longer' },
  {
    name: "a deploy that a template's short pull failure fails",
    seed: 55,
    what: `(could not get the image), ${undone}`,
  },
];

const search = (...flags: string[]): ReturnType<typeof run> =>
  run([process.execPath, 'test/sim/search.mjs', ...flags], { timeoutMs });

/** Resolves with the search's output for one seed. */
async function compareWith040(seed: number, ...flags: string[]): Promise<string> {
  const result = await search('--against', v040, `--from=${seed}`, '--seeds=1', ...flags);
  expect(result).toMatchObject({ code: 0 });
  return result.stdout;
}

test.each(regressions)(
  'in 0.5.0, the search finds $name, and prints a command that replays it',
  async ({ seed, what }) => {
    const output = await compareWith040(seed, `--candidate=${v050}`);
    expect(output).toContain(what);
    const [, flags = '', scenario = ''] = /npm run search -- (.*) '(.*)'$/m.exec(output) ?? [];
    const replayed = await search(...flags.split(' '), scenario);
    expect(replayed.stdout.match(/Worse: .*/g)).toContainEqual(expect.stringContaining(what));
  },
  2 * timeoutMs,
);

test.each(regressions)(
  'this version does not have $name',
  async ({ seed, what }) => expect(await compareWith040(seed)).not.toContain(what),
  timeoutMs,
);

test.each([
  ['is not a commit', ['--against', 'no-such-release']],
  ['is too old', ['--against', '9b3a56a3']],
  ['Expected a scenario', ['--against', v050, '--replay', '{"steps":']],
  ['needs --against', ['--reseed']],
])('wrong arguments fail with "%s"', async (message, flags) => {
  expect(await search(...flags)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message),
  });
});
