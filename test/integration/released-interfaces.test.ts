// Whatever the last release offered, today's program offers with the same meaning. See test/fixtures/README.md.

import { beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { breaksOf, readRecord } from '../support/interface/facts.ts';
import { observe } from '../support/interface/observe.ts';

/** The deliberate differences, each with its reason. They match `SUBJECT: lost FACT`, `… gained FACT` or `… removed`. */
const deliberate: readonly (readonly [RegExp, string])[] = [];

let breaks: readonly string[];

beforeAll(async () => {
  const record = readRecord();
  const routes = Object.keys(record).flatMap((subject) => /^route (.*)/.exec(subject)?.[1] ?? []);
  breaks = breaksOf(record, await observe(builtEntry, routes));
});

test('nothing that the last release offered is removed or has another meaning', () => {
  expect(breaks.filter((line) => !deliberate.some(([pattern]) => pattern.test(line)))).toEqual([]);
});

test('each deliberate difference still exists', () => {
  expect(deliberate.filter(([pattern]) => !breaks.some((line) => pattern.test(line)))).toEqual([]);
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
