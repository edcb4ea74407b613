import { mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { FileArchive } from '../../../../bus/journal/archive.ts';
import type { PlacedChange, RecordPlace } from '../../../../domain/common/record-place.ts';

interface Item extends PlacedChange {
  readonly text: string;
}
const key = Buffer.alloc(32, 7);
const faults: unknown[] = [];
let dir: string;

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-archive-'));
  faults.length = 0;
});
afterEach(async () => {
  await rm(dir, { recursive: true, force: true });
});

const open = (index: number, bytesMax = 100 * 1024 * 1024): FileArchive<Item> =>
  new FileArchive({ dir, key, bytesMax, index, onFault: (error) => faults.push(error) });

/** Records with two items each, up to and with `to`. */
function fill(archive: FileArchive<Item>, from: number, to: number, text = 'plaintext'): void {
  for (let index = from; index <= to; index++) {
    const item = (part: number): Item => ({ index, part, at: index * 1_000, text });
    archive.add([item(0), item(1)], index);
  }
}

/** All that can be read behind the place, as `index.part`, with `?` where something is missing. */
async function readAll(archive: FileArchive<Item>, from: RecordPlace, max = 7) {
  const read: string[] = [];
  for (let place = from; ;) {
    const page = await archive.read(place, max);
    if (page === undefined) return read;
    expect(page.items.length).toBeLessThanOrEqual(max);
    if (!page.isWhole) read.push('?');
    for (const { index, part } of page.items) read.push(`${index}.${part}`);
    place = page.next;
  }
}
const records = (from: number, to: number): readonly string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => [`${from + i}.0`, `${from + i}.1`]).flat();

test('what was added is read in its order, from any place and after restarts', async () => {
  const first = open(10);
  fill(first, 11, 30);
  await first.close();
  const second = open(30);
  fill(second, 31, 40);
  second.add([], 45);
  await second.close();
  const third = open(45);
  expect(await readAll(third, { after: 10 })).toEqual(records(11, 40));
  expect(await readAll(third, { after: 28, part: 0 })).toEqual(['28.1', ...records(29, 40)]);
  expect(await readAll(third, { after: 30, part: 1 })).toEqual(records(31, 40));
  expect(await readAll(third, { after: 40, part: 0 })).toEqual(['40.1']);
  expect(await readAll(third, { after: 45 })).toEqual([]);
  expect(third.placeAt(11_000)).toEqual({ after: 10 });
  expect(third.placeAt(35_000)).toEqual({ after: 30 });
  expect(third.placeAt(10_999)).toEqual({ after: 0 });
  expect(await readAll(third, { after: 0 })).toEqual(['?', ...records(11, 40)]);
  expect(faults).toEqual([]);
});

test('who has seen the last change misses nothing after a restart', async () => {
  const first = open(10);
  fill(first, 11, 20);
  await first.close();
  const second = open(20);
  const page = await second.read({ after: 20, part: 1 }, 7);
  expect(page).toEqual({ items: [], next: { after: 20 }, isWhole: true });
  // a file that was read grows
  for (const index of [21, 22]) {
    fill(second, index, index);
    await second.close();
    expect(await readAll(second, { after: 19 })).toEqual(records(20, index));
  }
});

test('entries over the limit of age are removed, and younger ones stay', async () => {
  const day = 86_400_000;
  const options = { dir, key, bytesMax: 2 ** 30, onFault: (error: unknown) => faults.push(error) };
  const ages = [40, 35, 29, 3, 0];
  for (const [n, age] of ages.entries()) {
    const archive = new FileArchive<Item>({ ...options, index: n, ageMsMax: 30 * day });
    archive.add([{ index: n + 1, part: 0, at: Date.now() - age * day, text: '' }], n + 1);
    await archive.close();
  }
  // the file of the second may have had entries up to the third
  expect(await readAll(open(5), { after: 0 })).toEqual(['?', '2.0', '3.0', '4.0', '5.0']);
  expect(faults).toEqual([]);
});

test('a folder that cannot be used costs the archive only', async () => {
  await rm(dir, { recursive: true });
  await writeFile(dir, 'no folder');
  const archive = open(0);
  fill(archive, 1, 2);
  await archive.close();
  expect(await archive.read({ after: 0 }, 7)).toBeUndefined();
  expect(faults).not.toEqual([]);
});

test('a folder that was removed is made again, and what else lies there stays', async () => {
  await writeFile(join(dir, '.another'), '');
  const archive = open(0);
  fill(archive, 1, 2);
  await archive.close();
  const again = open(2);
  expect(await readAll(again, { after: 0 })).toEqual(records(1, 2));
  expect(await readdir(dir)).toContain('.another');
  await rm(dir, { recursive: true });
  fill(again, 3, 4);
  await again.close();
  expect(await readAll(open(4), { after: 2 })).toEqual(records(3, 4));
});

test('what was lost is told: with a process, with the end of a file, for want of room', async () => {
  const first = open(0);
  fill(first, 1, 10);
  await first.close();
  // 11 to 20 happened while this manager was away
  const second = open(20);
  fill(second, 21, 30);
  await second.close();
  const third = open(30);
  expect(await readAll(third, { after: 0 })).toEqual([...records(1, 10), '?', ...records(21, 30)]);

  const [oldest = ''] = (await readdir(dir)).toSorted();
  await truncate(join(dir, oldest), (await stat(join(dir, oldest))).size - 1);
  expect(await readAll(third, { after: 0 })).toEqual(['?', ...records(21, 30)]);
  await third.close();
});

test('files have a bound together, and the oldest go', async () => {
  const bytesMax = 1024 * 1024;
  const archive = open(0, bytesMax);
  for (let index = 0; index < 50_000; index += 1_000) {
    fill(archive, index + 1, index + 1_000, 'x'.repeat(50));
    // the archive drops entries that get far ahead of the disk
    while (archive.placeAt(Infinity).after < index - 3_000) await new Promise(setImmediate);
  }
  await archive.close();
  const sizes = await Promise.all(
    (await readdir(dir)).map(async (name) => (await stat(join(dir, name))).size),
  );
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  expect(bytes).toBeLessThanOrEqual(bytesMax);
  expect(bytes).toBeGreaterThan(bytesMax / 2);
  const read = await readAll(open(50_000), { after: 0 }, 10_000);
  expect(read[0]).toBe('?');
  expect(read.slice(1)).toEqual(records(50_000 - (read.length - 1) / 2 + 1, 50_000));
});

test('nobody else reads the files, and those of another state are not used', async () => {
  const archive = open(100);
  fill(archive, 101, 110);
  await archive.close();
  const [name = ''] = await readdir(dir);
  expect((await stat(join(dir, name))).mode & 0o777).toBe(0o600);
  expect((await readFile(join(dir, name))).includes('plaintext')).toBe(false);
  // a backup was restored
  expect(await readAll(open(50), { after: 0 })).toEqual([]);
});
