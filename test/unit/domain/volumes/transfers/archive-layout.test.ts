import { expect, test } from '@jest/globals';
import { ArchiveMatcher } from '../../../../../domain/volumes/transfers/archive-layout.ts';

/** Files are `path` or `path:size`, separated by spaces. */
function match(archived: string, present: string): unknown {
  const entries = (list: string) =>
    list
      .split(' ')
      .filter(Boolean)
      .map((word) => {
        const [path = '', size = 1] = word.split(':');
        return { path, size: Number(size), modifiedAt: 0 };
      });
  const matcher = new ArchiveMatcher();
  for (const entry of entries(archived)) matcher.addArchived(entry, true);
  for (const entry of entries(present)) matcher.addPresent(entry);
  return matcher.result();
}

const pg = 'backup_label PG_VERSION base/1/PG_VERSION base/1/112';

test.each([
  ['./a ./d/b', 'a d/b', '', ''],
  ['data/a data/d/b', 'a d/b', 'data', ''],
  ['/var/lib/app/db/a', 'db/a', 'var/lib/app', ''],
  ['data/a', 'data/a', '', ''],
  ['app.db', 'app.db app.db-wal uploads/x', '', ''],
  [pg, 'PG_VERSION base/1/PG_VERSION base/1/112', '', ''],
  [pg, '18/docker/PG_VERSION 18/docker/base/1/PG_VERSION 18/docker/base/1/112', '', '18/docker'],
  ['a b:2', 'old/a old/b:1 new/a new/b:2', '', 'new'],
  ['', '', '', ''],
])(
  'the archive "%s" of the volume "%s" goes from "%s" to "%s"',
  (archived, present, from, into) => {
    expect(match(archived, present)).toMatchObject({ root: { from, into } });
  },
);

test.each([
  ['toc.dat 3310.dat restore.sql', 'PG_VERSION toc.dat', 'not in the volume'],
  ['a b', 'one/a one/b two/a two/b', 'both /one and /two'],
  ['', 'a', 'has no files'],
])('the archive "%s" has no place in the volume "%s"', (archived, present, why) => {
  expect(match(archived, present)).toEqual({ error: expect.stringContaining(why) });
});

test('a name that leads out of the volume is refused', () => {
  expect(() => match('../a', 'a')).toThrow('..');
});
