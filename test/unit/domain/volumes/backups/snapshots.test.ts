import { describe, expect, test } from '@jest/globals';
import type { BackupTerms } from '../../../../../domain/model/backup-terms.ts';
import {
  chooseSnapshot,
  completeSnapshots,
  expiredSnapshots,
  listedSnapshots,
  nextHistory,
  type StoredSnapshot,
  surplusLeftovers,
} from '../../../../../domain/volumes/backups/snapshots.ts';
import { range } from '../../../../support/tier.ts';

/** Each row is `id tag…`, one hour after the one before. Its run is its ID unless it names one. */
const repository = (...rows: string[]): StoredSnapshot[] =>
  rows.map((row, i) => {
    const [id = '', ...tags] = row.split(' ');
    return { id, at: i * 3_600_000, tags: [...tags, `run=${id}`] };
  });

const none: BackupTerms = { isRepositoryUsed: false, mayInherit: false, mayBranch: false };

describe('the history of the next backup', () => {
  const tagsIn = (rows: string[], terms: Partial<BackupTerms> = {}): readonly string[] =>
    nextHistory(completeSnapshots(repository(...rows)), 'db', 'mine', { ...none, ...terms }).tags;

  test.each<[string, string[], Partial<BackupTerms>, string[]]>([
    ['begins in an empty repository', [], {}, []],
    ['ignores failed runs of other data', ['a data=other'], {}, []],
    ['continues', ['a complete data=mine', 'b complete data=other'], {}, []],
    ['branches from snapshots without data', ['a complete empty data=other'], {}, []],
    ['branches with consent', ['a complete data=other'], { mayBranch: true }, []],
    [
      'takes over the snapshots of its job under 60a07b41',
      ['a complete'],
      { mayInherit: true },
      ['inherits=initial'],
    ],
    [
      'repeats that claim',
      ['a complete', 'b complete data=mine inherits=initial'],
      {},
      ['inherits=initial'],
    ],
    [
      'continues data that a move through 60a07b41 has renamed',
      ['a complete', 'b complete data=old inherits=initial'],
      { mayInherit: true },
      ['inherits=initial', 'inherits=old'],
    ],
    ['leaves them alone in a new history', ['a complete'], { mayBranch: true }, []],
  ])('%s', (_, rows, terms, more) => {
    expect(tagsIn(rows, terms)).toEqual(['data=mine', ...more]);
  });

  test.each<[string, string[], Partial<BackupTerms>]>([
    ['other data', ['a complete data=other'], {}],
    ['other data that was emptied', ['a complete data=other', 'b complete empty data=other'], {}],
    ['another swarm under 60a07b41', ['a complete'], {}],
    [
      'data that was replaced before the leader has measured it',
      ['a complete data=other'],
      { mayInherit: true },
    ],
    [
      'other data, with consent for a volume that was since created again',
      ['a complete data=other'],
      { mayBranch: true, dataId: 'gone' },
    ],
  ])('stops at the snapshots of %s', (_, rows, terms) => {
    expect(() => tagsIn(rows, terms)).toThrow(/restore db --overwrite.*--new-history/);
  });

  test('a file of no bytes is data, but a directory is not', () => {
    const nextAfter = (files: number) => (): unknown => {
      const stored = repository('a complete data=other').map((one) => ({
        ...one,
        bytes: 0,
        files,
      }));
      return nextHistory(completeSnapshots(stored), 'db', 'mine', none);
    };
    expect(nextAfter(0)).not.toThrow();
    expect(nextAfter(1)).toThrow('--new-history');
  });
});

describe('retention', () => {
  test.each<[string, string[], string[]]>([
    [
      'stays within its history',
      ['a complete data=other', 'b complete', 'c complete data=mine', 'z complete data=mine'],
      ['c'],
    ],
    [
      'includes inherited snapshots and their failed runs',
      ['a complete', 'b', 'z complete data=mine inherits=initial'],
      ['a', 'b'],
    ],
    [
      'removes first passes, but not those of other data',
      ['a data=other', 'b data=mine run=z', 'z complete data=mine'],
      ['b'],
    ],
    [
      'keeps the receipt of a retained snapshot',
      ['a data=mine run=z', 'z data=mine', 'r data=mine run=z receipt=z'],
      ['a'],
    ],
    [
      'removes an expired snapshot with its receipt',
      ['a data=mine', 'r data=mine run=a receipt=a', 'z complete data=mine'],
      ['a', 'r'],
    ],
    [
      'counts empty snapshots apart',
      ['a complete data=mine', 'b complete empty data=mine', 'z complete empty data=mine'],
      ['b'],
    ],
    ['counts dumps apart', ['a complete data=mine', 'z complete method=dump data=mine'], []],
    ['does nothing for a run that does not count', ['a complete data=mine', 'z data=mine'], []],
  ])('%s', (_, rows, expired) => {
    expect(expiredSnapshots(repository(...rows), 'z', ['last=1'])).toEqual(expired);
  });

  test('keeps the new snapshot although the clock has gone back', () => {
    expect(
      expiredSnapshots(repository('z complete data=m', 'a complete data=m'), 'z', ['last=1']),
    ).toEqual([]);
  });

  test('keeps the newest of each day, week and month', () => {
    const stored = range(0, 140).map((n) => {
      const at = Date.parse('2026-01-01T03:00Z') + n * 43_200_000;
      const id = new Date(at).toISOString().slice(5, 13);
      return { id, at, tags: ['complete', 'data=m', `run=${id}`] };
    });
    const expired = expiredSnapshots(stored, '03-11T15', [
      'last=2',
      'daily=2',
      'weekly=3',
      'monthly=3',
    ]);
    // 1 and 8 March are Sundays
    expect(stored.map(({ id }) => id).filter((id) => !expired.includes(id))).toEqual([
      '01-31T15',
      '02-28T15',
      '03-01T15',
      '03-08T15',
      '03-10T15',
      '03-11T03',
      '03-11T15',
    ]);
  });
});

test('a restore prefers the present data, and takes only what counts', () => {
  const snapshots = completeSnapshots(
    repository(
      'a1 complete data=mine',
      'a2 data=other',
      'r run=a2 receipt=a2 method=stop',
      'c data=mine',
    ),
  );
  expect(chooseSnapshot(snapshots, 'db', '', 'mine').id).toBe('a1');
  expect(chooseSnapshot(snapshots, 'db', '', 'new')).toMatchObject({
    id: 'a2',
    tags: expect.arrayContaining(['method=stop']),
  });
  expect(() => chooseSnapshot(snapshots, 'db', 'a')).toThrow('several');
  expect(() => chooseSnapshot(snapshots, 'db', 'c')).toThrow('no complete backup c');
});

describe('first passes', () => {
  const stored = repository(
    'a1 first-pass run=a',
    'a2 complete run=a',
    ...['b', 'c', 'd', 'e'].map((id) => `${id} first-pass`),
    'e2 run=e',
  );

  test('those of failed runs are listed as inconsistent, and are no backups', () => {
    const listed = listedSnapshots(stored).map(({ id, isInconsistent }) =>
      isInconsistent ? `${id}?` : id,
    );
    expect(listed).toEqual(['a2', 'b?', 'c?', 'd?', 'e?']);
    expect(chooseSnapshot(completeSnapshots(stored), 'db', '').id).toBe('a2');
  });

  test('a backup that keeps failing keeps three of them, and every good snapshot', () => {
    expect(surplusLeftovers(stored, 'initial')).toEqual(['b']);
    expect(surplusLeftovers(stored, 'other')).toEqual([]);
  });

  test('a good backup keeps only its own', () => {
    const next = [
      ...stored,
      ...repository('f1 first-pass run=f', 'f2 run=f', 'f3 complete run=f').map((one) => ({
        ...one,
        at: one.at + 1e9,
      })),
    ];
    expect(expiredSnapshots(next, 'f', ['last=2'])).toEqual(['a1', 'b', 'c', 'd', 'e', 'e2', 'f2']);
  });
});
