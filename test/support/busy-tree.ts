// A directory that changes at random, like the volume of a running application.

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import type { Random } from '../../simulation/random.ts';
import { range } from './tier.ts';

/** Paths are Latin-1, so that a name can be invalid UTF-8. */
const raw = (path: string): Buffer => Buffer.from(path, 'latin1');
const oddNames = ['-n', 'a b', 'tab\t', 'line\n', 'caf\xe9', 'caf\xe8', '\xc3\xbc', '\\n$(x)"*'];
/** A random change may not apply, as when a directory is to be moved into itself. */
const refusals = new Set(['EEXIST', 'EINVAL', 'EISDIR', 'ENOENT', 'ENOTDIR', 'ENOTEMPTY']);

function entriesBelow(dir: string): readonly (readonly [string, fs.BigIntStats])[] {
  return fs
    .readdirSync(raw(dir), 'latin1')
    .sort()
    .flatMap((name) => {
      const path = `${dir}/${name}`;
      const stats = fs.lstatSync(raw(path), { bigint: true });
      return [[path, stats] as const, ...(stats.isDirectory() ? entriesBelow(path) : [])];
    });
}

/** The attributes and the content of each entry, and the first name of its inode. */
export function describeTree(root: string): Readonly<Record<string, string>> {
  const firstNames = new Map<bigint, string>();
  const entries = entriesBelow(root).map(([path, stats]) => {
    const name = path.slice(root.length);
    if (!firstNames.has(stats.ino)) firstNames.set(stats.ino, name);
    const facts = [stats.mode.toString(8), stats.uid, stats.gid, stats.mtimeNs];
    if (stats.isSymbolicLink()) facts.push(fs.readlinkSync(raw(path), 'latin1'));
    if (stats.isFile()) {
      const data = fs.readFileSync(raw(path));
      const isZeros = data.equals(Buffer.alloc(data.length));
      facts.push(stats.size, isZeros ? 'zeros' : createHash('sha1').update(data).digest('hex'));
    }
    return [name, [...facts, firstNames.get(stats.ino)].join(' ')] as const;
  });
  return Object.fromEntries(entries);
}

export class BusyTree {
  readonly #root: string;
  readonly #random: Random;
  #temporary = 0;

  /** @param ballast the size of a file that never changes */
  constructor(root: string, random: Random, ballast: number) {
    this.#root = root;
    this.#random = random;
    for (const dir of ['work/downloads', 'blue', 'green', ...range(0, 200).map(String)])
      fs.mkdirSync(`${root}/${dir}`, { recursive: true });
    for (const dir of range(0, 200)) fs.writeFileSync(`${root}/${dir}/file`, random.id());
    fs.writeFileSync(`${root}/ballast`, Buffer.alloc(ballast, 'ballast'));
    for (const name of [...range(0, 30), ...oddNames]) {
      const [file, dir] = [`${root}/work/downloads/${name}`, `${root}/work/library/${name}`];
      fs.writeFileSync(raw(file), this.#data());
      fs.mkdirSync(raw(dir), { recursive: true });
      if (random.chance(0.7)) fs.linkSync(raw(file), raw(`${dir}/file`));
      else fs.writeFileSync(raw(`${dir}/file`), this.#data());
    }
    for (const name of range(0, 10)) this.#writeTwins(name);
  }

  replaceTemporaryFile(): void {
    fs.rmSync(`${this.#root}/tmp-${this.#temporary}`, { force: true });
    fs.writeFileSync(`${this.#root}/tmp-${++this.#temporary}`, 'temporary');
  }

  /** Exchanges two directories whose files have the same names, sizes and times. */
  exchangeTwins(): void {
    fs.renameSync(`${this.#root}/blue`, `${this.#root}/aside`);
    fs.renameSync(`${this.#root}/green`, `${this.#root}/blue`);
    fs.renameSync(`${this.#root}/aside`, `${this.#root}/green`);
  }

  change(): void {
    const [random, work] = [this.#random, `${this.#root}/work`];
    const entries = entriesBelow(work);
    const any = (kind: 'isFile' | 'isDirectory', other = `${work}/absent`): string =>
      random.pick([other, ...entries.flatMap(([path, stats]) => (stats[kind]() ? path : []))]);
    const [file, dir] = [raw(any('isFile')), raw(any('isDirectory'))];
    const fresh = raw(`${any('isDirectory', work)}/${random.pick(oddNames)}${random.int(0, 9)}`);
    const either = random.pick([file, dir]);
    const replace = (create: () => void): void => {
      fs.rmSync(either, { recursive: true });
      create();
    };
    const changes: readonly (() => void)[] = [
      () => fs.writeFileSync(fresh, this.#data()),
      () => fs.appendFileSync(file, this.#data()),
      () => fs.writeFileSync(file, this.#data(), { flag: 'r+' }),
      () => fs.truncateSync(file, random.int(0, 20_000)),
      () => this.#writeTwins(random.int(0, 12)),
      () => fs.linkSync(file, fresh),
      () => fs.symlinkSync(`nowhere/${random.id()}`, fresh),
      () => fs.mkdirSync(fresh),
      () => fs.renameSync(either, fresh),
      () => fs.renameSync(file, raw(any('isFile'))),
      () => fs.rmSync(either, { recursive: true }),
      () => replace(() => fs.mkdirSync(either)),
      () => replace(() => fs.writeFileSync(either, this.#data())),
      () => replace(() => fs.symlinkSync('/nowhere/at/all', either)),
      () => fs.chmodSync(either, random.int(0, 0o7777)),
      () => fs.chownSync(either, random.int(0, 2_000), random.int(0, 2_000)),
    ];
    try {
      // it gives files another path without changing their times
      if (random.chance(0.25)) fs.renameSync(dir, fresh);
      else random.pick(changes)();
    } catch (error) {
      if (!refusals.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }

  #writeTwins(name: number): void {
    for (const dir of ['blue', 'green']) {
      fs.writeFileSync(`${this.#root}/${dir}/${name}`, this.#random.id());
      fs.utimesSync(`${this.#root}/${dir}/${name}`, 1e9, 1e9);
    }
  }

  #data(): Buffer {
    return Buffer.alloc(this.#random.int(0, 9_000), this.#random.id());
  }
}
