// A program's public interface as plain facts, and the comparison of a release's with today's.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fixtures } from '../released-program.ts';
import { latestRelease } from '../releases.ts';

/** By subject, such as `command natswarm deploy` or `operation service.scale`. */
export type Facts = Readonly<Record<string, readonly string[]>>;

export const preload = join(fixtures, '../support/interface/preload.mjs');

/** The whole interface of the last release. */
export const recordFile = join(fixtures, `interfaces/${latestRelease}.json`);

export const readRecord = (): Facts => JSON.parse(readFileSync(recordFile, 'utf8')) as Facts;

/** Most additions are harmless. These are not: a new requirement, and another setting in a deployed stack. */
const isBreakingAddition = (subject: string, fact: string): boolean =>
  fact.startsWith('requires ') || subject.startsWith('compose ');

/** `SUBJECT: lost FACT`, `SUBJECT: gained FACT` or `SUBJECT: removed`, for each difference that can break a user of `released`. */
export const breaksOf = (released: Facts, today: Facts): readonly string[] =>
  Object.entries(released).flatMap(([subject, before]) => {
    const now = today[subject];
    if (now === undefined) return [`${subject}: removed`];
    const lost = before.filter((fact) => !now.includes(fact) && !fact.startsWith('requires '));
    const gained = now.filter(
      (fact) => !before.includes(fact) && isBreakingAddition(subject, fact),
    );
    return [
      ...lost.map((fact) => `${subject}: lost ${fact}`),
      ...gained.map((fact) => `${subject}: gained ${fact}`),
    ];
  });

/** Each value that is not an object, with its path. The items of a list share the path `list[]`. */
export function leavesOf(value: unknown, path = ''): readonly (readonly [string, unknown])[] {
  if (Array.isArray(value)) return value.flatMap((item) => leavesOf(item, `${path}[]`));
  if (typeof value !== 'object' || value === null) return [[path, value]];
  return Object.entries(value).flatMap(([key, one]) =>
    leavesOf(one, path ? `${path}.${key}` : key),
  );
}

export const unique = (facts: readonly string[]): readonly string[] =>
  [...new Set(facts)].toSorted();
