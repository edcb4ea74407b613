// The differential search runs against the last release, and finds none of the regressions that 0.5.0 had.
// It needs the repository's history.

import { expect, test } from '@jest/globals';
import { run } from '../support/engine.ts';
import { latestRelease } from '../support/releases.ts';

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

test.each(regressions)(
  'this version does not have $name',
  async ({ seed, what }) => {
    const result = await search('--against', latestRelease, `--from=${seed}`, '--seeds=1');
    expect(result).toMatchObject({ code: 0 });
    expect(result.stdout).not.toContain(what);
  },
  timeoutMs,
);

test.each([
  ['is not a commit', ['--against', 'no-such-release']],
  ['is too old', ['--against', '4c47de7e']],
  ['Expected a scenario', ['--against', latestRelease, '--replay', '{"steps":']],
  ['needs --against', ['--reseed']],
])('wrong arguments fail with "%s"', async (message, flags) => {
  expect(await search(...flags)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message),
  });
});
