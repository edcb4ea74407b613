// Whatever a release offered, today's program offers with the same meaning. See test/fixtures/README.md.

import { beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { breaksOf, type Facts, recordOf, releases } from '../support/interface/facts.ts';
import { observe } from '../support/interface/observe.ts';

/** The deliberate differences, each with its reason. They match `RELEASE SUBJECT: lost FACT`, `… gained FACT` or `… removed`. */
const deliberate: readonly (readonly [RegExp, string])[] = [];

let today: Facts;
const breaksIn = (release: string): readonly string[] =>
  breaksOf(recordOf(release), today).map((line) => `${release} ${line}`);

beforeAll(async () => {
  const subjects = releases.flatMap((release) => Object.keys(recordOf(release)));
  today = await observe(
    builtEntry,
    subjects.flatMap((subject) => /^route (.*)/.exec(subject)?.[1] ?? []),
  );
});

test.each(releases)('nothing that %s offered is removed or has another meaning', (release) => {
  const unexplained = breaksIn(release).filter(
    (line) => !deliberate.some(([pattern]) => pattern.test(line)),
  );
  expect(unexplained).toEqual([]);
});

test('each deliberate difference still exists', () => {
  const all = releases.flatMap(breaksIn);
  expect(deliberate.filter(([pattern]) => !all.some((line) => pattern.test(line)))).toEqual([]);
});

test('a removal, a new requirement and another stack are breaks; a new option is not', () => {
  const released = {
    'route GET /a': [],
    'command a': ['--old', 'requires --old'],
    'compose a': ['image=a'],
  };
  const changed = { 'command a': ['--new', 'requires --new'], 'compose a': ['image=a', 'user=0'] };
  expect(breaksOf(released, changed)).toEqual([
    'route GET /a: removed',
    'command a: lost --old',
    'command a: gained requires --new',
    'compose a: gained user=0',
  ]);
});
