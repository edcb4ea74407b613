// Whatever happens to a volume before and after the freeze, restic restores what a plain copy got during it. A seed decides the files
// and the order of their changes. Which step of the backup a change meets also depends on the machine.

import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { completeSnapshots, firstPassOf } from '../../domain/volumes/backups/snapshots.ts';
import { Random } from '../../simulation/random.ts';
import { type Captured, DirectoryCapture } from '../../storage/volumes/captures.ts';
import { Repository } from '../../storage/volumes/restic.ts';
import { isExtended } from '../support/extended.ts';
import { BusyTree, describeTree } from '../support/busy-tree.ts';
import { range, seedsToRun } from '../support/tier.ts';
import { shellIn } from '../support/volumes.ts';

/** Only a file that is a second old is taken from an earlier step. */
const settle = (): Promise<void> => sleep(1_100);

interface Volume {
  /** Holds the directories `volume` and `repository`. */
  readonly home: string;
  readonly random: Random;
  readonly tree: BusyTree;
  readonly repository: Repository;
}

interface BackupOptions {
  readonly tags: readonly string[];
  readonly parent?: string | undefined;
  /** Nothing changes during the backup, so its first pass becomes the result. */
  readonly isIdle?: boolean;
}

async function withVolume(seed: number, work: (volume: Volume) => Promise<void>): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'natswarm-property-'));
  try {
    const random = new Random(seed);
    const ballast = random.chance(0.9) ? 9e6 : 0;
    const tree = new BusyTree(join(home, 'volume'), new Random(seed, 'tree'), ballast);
    cpSync(resolve('test/fixtures/restic-repository'), join(home, 'repository'), {
      recursive: true,
    });
    const repository = new Repository(`RESTIC_REPOSITORY=${home}\nRESTIC_PASSWORD=x`, 'repository');
    await work({ home, random, tree, repository });
  } finally {
    rmSync(home, { recursive: true });
  }
}

/** Leaves the snapshot in `repository`, and the plain copy in `frozen`. */
async function backUp(
  { home, random, tree, repository }: Volume,
  { tags, parent, isIdle }: BackupOptions,
): Promise<Captured> {
  const [hasChurn, hasExchanges] = [random.chance(0.5), random.chance(0.4)];
  const amidChanges = async <T>(step: () => Promise<T>): Promise<T> => {
    if (isIdle) return step();
    for (const _ of range(0, random.int(0, 12))) tree.change();
    if (random.chance(0.3)) await settle();
    let left = random.int(0, 20);
    const timers = [
      setInterval(() => left-- > 0 && tree.change(), random.int(10, 150)),
      setInterval(() => hasChurn && tree.replaceTemporaryFile(), random.pick([2, 50])),
      setInterval(() => hasExchanges && tree.exchangeTwins(), random.int(5, 200)),
    ];
    return step().finally(() => timers.forEach(clearInterval));
  };

  await shellIn(home, 'rm -rf scratch frozen restored; mkdir scratch');
  const [dir, scratch] = [join(home, 'volume'), join(home, 'scratch')];
  const capture = new DirectoryCapture({ repository, dir, scratch, tags, parent });
  const scope = new AbortController().signal;
  await settle();
  await amidChanges(() => capture.prepare(scope));
  for (const _ of range(0, random.int(1, 2))) await amidChanges(() => capture.take(scope, false));
  for (const _ of range(0, isIdle ? 0 : random.int(0, 12))) tree.change();
  await capture.take(scope, true);
  await shellIn(home, 'cp -a volume frozen');
  return amidChanges(() => capture.finish(scope));
}

async function expectFrozenFiles({ home }: Volume, { id, warning }: Captured): Promise<void> {
  const restore = `restic --no-cache --no-lock -r repository restore ${id} --target restored`;
  await shellIn(home, `RESTIC_PASSWORD=x ${restore}`);
  expect({
    files: describeTree(join(home, 'restored')),
    fallbacks: warning === undefined ? [] : [warning],
  }).toEqual({ files: describeTree(join(home, 'frozen')), fallbacks: [] });
}

// The chains take longest, so they start first.
test.concurrent.each(seedsToRun(isExtended ? range(1, 11) : [1]))(
  'each snapshot in a chain of incremental backups has the files of its freeze, seed %i',
  (seed) =>
    withVolume(seed, async (volume) => {
      const { random, tree, repository } = volume;
      let parent: string | undefined;
      for (const run of range(0, 3)) {
        for (const _ of range(0, random.int(0, 30))) tree.change();
        if (random.chance(0.5)) tree.exchangeTwins();
        const tags = [`run=${run}`];
        const saved = await backUp(volume, { tags, parent, isIdle: random.chance(0.25) });
        await expectFrozenFiles(volume, saved);

        const stored = await repository.commit(
          saved.id,
          tags,
          saved.tags,
          new AbortController().signal,
        );
        const previous = completeSnapshots(stored)[run];
        // The next parent is the first pass, or the backup itself if the user has removed that pass.
        parent = (previous && random.chance(0.8) ? firstPassOf(stored, previous) : previous)?.id;
        expect(parent).toBeDefined();
      }
    }),
);

// nine of the default tier's ten seeds fail on 6a5cef79
test.concurrent.each(seedsToRun(isExtended ? range(5, 300, 10) : range(15, 300, 30)))(
  'the snapshot has the files of the freeze, without a fallback, seed %i',
  (seed) =>
    withVolume(seed, async (volume) => {
      await expectFrozenFiles(volume, await backUp(volume, { tags: ['test'] }));
    }),
);
