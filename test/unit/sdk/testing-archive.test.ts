import { expect, test } from '@jest/globals';
import type { PlacedChange } from '../../../domain/common/record-place.ts';
import { MemoryArchive } from '../../../simulation/archive.ts';

const item = (index: number, part = 0): PlacedChange => ({ index, part, at: index * 1_000 });

function filled(itemsMax?: number): MemoryArchive<PlacedChange> {
  const archive = new MemoryArchive<PlacedChange>(itemsMax).open(0);
  for (const index of [1, 2, 3]) archive.add([item(index), item(index, 1)], index);
  return archive;
}

test('a page may end within a record, and the next one continues there', async () => {
  const next = { after: 2, part: 0 };
  expect(await filled().read({ after: 0 }, 3)).toMatchObject({ next, isWhole: true });
  expect((await filled().read(next, 3))?.items).toEqual([item(2, 1), item(3), item(3, 1)]);
  expect(await filled().read({ after: 3 }, 3)).toBeUndefined();
});

test('beyond its limit the archive drops the oldest entries, and reports the gap', async () => {
  expect(await filled(4).read({ after: 0 }, 9)).toEqual({
    items: [],
    next: { after: 1 },
    isWhole: false,
  });
  expect((await filled(4).read({ after: 1 }, 9))?.items).toHaveLength(4);
});

test('a manager that restarts behind the archive causes no duplicates, and one ahead of it a gap', async () => {
  const behind = filled().open(2);
  behind.add([item(3), item(3, 1)], 3);
  expect((await behind.read({ after: 0 }, 9))?.items).toHaveLength(6);
  expect(await filled().open(5).read({ after: 3 }, 9)).toMatchObject({ isWhole: false });
});
