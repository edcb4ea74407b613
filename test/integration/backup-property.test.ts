// Whatever happens to a volume before and after the freeze, restic restores what a plain copy got during it. A seed decides the files
// and the order of their changes. Which step of the backup a change meets also depends on the machine.

import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { Random } from '../../simulation/random.ts';
import { type Captured, DirectoryCapture } from '../../storage/volumes/captures.ts';
import { Repository } from '../../storage/volumes/restic.ts';
import { BusyTree, describeTree } from '../support/busy-tree.ts';
import { isFull, range, seedsToRun } from '../support/tier.ts';
import { shellIn } from '../support/volumes.ts';

/** Only a file that is a second old is taken from an earlier step. */
const settle = (): Promise<void> => sleep(1_100);

/** Leaves the snapshot in `repository`, and the plain copy in `frozen`. */
async function backUpBusyVolume(home: string, seed: number): Promise<Captured> {
  const [dir, scratch] = [join(home, 'volume'), join(home, 'scratch')];
  const random = new Random(seed);
  const tree = new BusyTree(dir, new Random(seed, 'tree'), random.chance(0.9) ? 9e6 : 0);
  const [hasChurn, hasExchanges] = [random.chance(0.5), random.chance(0.4)];
  const amidChanges = async <T>(step: () => Promise<T>): Promise<T> => {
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

  mkdirSync(scratch);
  cpSync(resolve('test/fixtures/restic-repository'), join(home, 'repository'), { recursive: true });
  const repository = new Repository(`RESTIC_REPOSITORY=${home}\nRESTIC_PASSWORD=x`, 'repository');
  const source = { repository, dir, scratch, tags: ['test'], parent: undefined };
  const capture = new DirectoryCapture(source);
  const scope = new AbortController().signal;
  await settle();
  await amidChanges(() => capture.prepare(scope));
  for (const _ of range(0, random.int(1, 2))) await amidChanges(() => capture.take(scope, false));
  for (const _ of range(0, random.int(0, 12))) tree.change();
  await capture.take(scope, true);
  await shellIn(home, 'cp -a volume frozen');
  return amidChanges(() => capture.finish(scope));
}

// nine of the default tier's ten seeds fail on 6a5cef79
test.concurrent.each(seedsToRun(isFull ? range(5, 300, 10) : range(15, 300, 30)))(
  'the snapshot has the files of the freeze, without a fallback, seed %i',
  async (seed) => {
    const home = mkdtempSync(join(tmpdir(), 'natswarm-property-'));
    try {
      const { id, warning } = await backUpBusyVolume(home, seed);
      const restore = `restic --no-cache --no-lock -r repository restore ${id} --target restored`;
      await shellIn(home, `RESTIC_PASSWORD=x ${restore}`);
      expect({
        files: describeTree(join(home, 'restored')),
        fallbacks: warning === undefined ? [] : [warning],
      }).toEqual({ files: describeTree(join(home, 'frozen')), fallbacks: [] });
    } finally {
      rmSync(home, { recursive: true });
    }
  },
);
