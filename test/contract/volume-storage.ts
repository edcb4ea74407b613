import { expect, test } from '@jest/globals';
import type { JobResult, VolumeStorage } from '../../actors/agent/ports/storage.ts';
import type { VolumeJob, VolumeOffer } from '../../bus/storage-bodies.ts';
import { spareName } from '../../domain/orchestration/volume-placement/copies.ts';

export interface StorageNode {
  readonly id: string;
  readonly storage: VolumeStorage;
  /** Creates the volume if necessary. */
  write(volume: string, text: string): Promise<unknown>;
  read(volume: string): Promise<string | undefined>;
}

export const runJob = (
  { storage }: StorageNode,
  volume: string,
  job: VolumeJob,
): Promise<JobResult> =>
  storage.run(volume, job, { scope: new AbortController().signal, onProgress: () => undefined });

export const prepareMove = {
  do: 'prepare',
  bytes: 0,
  labels: {},
  mayOverwrite: false,
  isMove: true,
} as const;

let transfers = 0;

/** The jobs of one transfer into a node, which stage the data in a spare. */
export function transferInto(node: StorageNode, volume: string) {
  const transferId = `t${++transfers}`;
  const spare = spareName(volume, transferId);
  const run = (job: VolumeJob): Promise<JobResult> =>
    runJob(node, spare, { ...job, target: { volume, transferId } });
  return { node, volume, spare, transferId, run };
}

/** One pass of a move. `offered` changes what the leader has authorized. */
export async function copyVolume(
  from: StorageNode,
  { node: to, volume, run }: Pick<ReturnType<typeof transferInto>, 'node' | 'volume' | 'run'>,
  offered: Partial<VolumeOffer> = {},
): Promise<void> {
  const { isFinal = false } = offered;
  const term = { generation: 1, epoch: 1 };
  const port = await from.storage.offer({
    ask: 'offer',
    term,
    volume,
    peer: to.id,
    since: 1e12,
    isFinal,
    ...offered,
  });
  await run({
    do: 'pull',
    peer: { nodeId: from.id, addr: '127.0.0.1', port },
    isFinal,
  });
}

export function volumeStorageContract(nodes: () => readonly [StorageNode, StorageNode]): void {
  test('a move brings later changes and the identity, and creates the target only at the end', async () => {
    const [source, target] = nodes();
    const move = transferInto(target, 'moved');
    await source.write('moved', 'old');
    await move.run(prepareMove);
    await copyVolume(source, move);
    await source.write('moved', 'new');
    await copyVolume(source, move, { isFinal: true });
    expect(await target.storage.measure('moved')).toEqual({ size: 'missing' });
    const { dataId } = await source.storage.measure('moved');
    expect(await move.run({ do: 'activate' })).toMatchObject({
      dataId,
      isEmpty: false,
      displaced: { isEmpty: true },
    });
    expect(await target.read('moved')).toBe('new');
    expect(await target.storage.list()).toContainEqual(['moved', false]);
  });

  test('the target keeps its files until the exchange, which puts them into the spare, once', async () => {
    const [source, target] = nodes();
    const move = transferInto(target, 'both');
    await source.write('both', 'theirs');
    await target.write('both', 'mine');
    const { dataId } = await target.storage.measure('both');
    await move.run({ ...prepareMove, mayOverwrite: true });
    await copyVolume(source, move, { isFinal: true });
    expect(await target.read('both')).toBe('mine');
    for (const _ of [1, 2])
      expect((await move.run({ do: 'activate' })).displaced).toEqual({ dataId, isEmpty: false });
    expect([await target.read('both'), await target.read(move.spare)]).toEqual(['theirs', 'mine']);
  });

  test('an exchange with a spare that was removed changes nothing', async () => {
    const [, target] = nodes();
    const move = transferInto(target, 'stays');
    await target.write('stays', 'mine');
    await move.run({ ...prepareMove, mayOverwrite: true });
    await runJob(target, move.spare, { do: 'remove' });
    await expect(move.run({ do: 'activate' })).rejects.toMatchObject({
      code: 'FailedPrecondition',
    });
    expect(await target.read('stays')).toBe('mine');
  });

  test('a volume that was created again is neither erased nor sent in place of the old one', async () => {
    const [source, target] = nodes();
    await source.write('again', 'first');
    const { dataId = '' } = await source.storage.measure('again');
    for (const _ of [1, 2]) await runJob(source, 'again', { do: 'remove', dataId });
    await source.write('again', 'second');
    const refusal = { code: 'FailedPrecondition' };
    await expect(runJob(source, 'again', { do: 'remove', dataId })).rejects.toMatchObject(refusal);
    await expect(
      copyVolume(source, transferInto(target, 'again'), { dataId }),
    ).rejects.toMatchObject(refusal);
    expect(await source.read('again')).toBe('second');
  });

  test('the source of a move is erased only while it is unchanged, also after a move back', async () => {
    const [source, target] = nodes();
    const erase = { do: 'remove', mustBeUnchanged: true } as const;
    for (const volume of ['unchanged', 'changed']) {
      await source.write(volume, volume);
      const [there, back] = [transferInto(target, volume), transferInto(source, volume)];
      for (const [from, move] of [
        [source, there],
        [target, back],
      ] as const) {
        await move.run({ ...prepareMove, mayOverwrite: true });
        await copyVolume(from, move, { isFinal: true });
        if (volume === 'changed') await from.write(volume, `by hand on ${from.id}`);
        await move.run({ do: 'activate' });
      }
      const results = await Promise.allSettled([
        runJob(source, back.spare, erase),
        runJob(target, volume, erase),
      ]);
      const status = volume === 'changed' ? 'rejected' : 'fulfilled';
      expect(results).toMatchObject([{ status }, { status }]);
    }
  });

  const mark = { nodeId: 'n2', hostname: 'two', at: 1_000 };
  const markOn = async ({ storage }: StorageNode, volume: string): Promise<unknown> =>
    (await storage.measure(volume)).mark;

  async function moveAndMark(volume: string): Promise<readonly [StorageNode, StorageNode]> {
    const [source, target] = nodes();
    const move = transferInto(target, volume);
    await source.write(volume, 'old');
    await move.run(prepareMove);
    await copyVolume(source, move, { isFinal: true });
    await move.run({ do: 'activate' });
    await source.storage.mark(volume, mark);
    return [source, target];
  }

  test('the mark of a move stays on the source, is no change of its files, and ends with the volume', async () => {
    const [source, target] = await moveAndMark('marked');
    expect([await markOn(source, 'marked'), await markOn(target, 'marked')]).toEqual([
      mark,
      undefined,
    ]);
    await runJob(source, 'marked', { do: 'remove', mustBeUnchanged: true });
    await source.write('marked', 'new');
    expect(await markOn(source, 'marked')).toBeUndefined();
  });

  test('only files that a move has taken can be marked', async () => {
    const [source, target] = await moveAndMark('taken-once');
    for (const [{ storage }, volume] of [
      [target, 'taken-once'],
      [source, 'absent'],
    ] as const)
      await expect(storage.mark(volume, mark)).rejects.toMatchObject({
        code: 'FailedPrecondition',
      });
    expect(await markOn(target, 'taken-once')).toBeUndefined();
  });

  test('a mark is removed only by a leader that knows of its move', async () => {
    const [source] = await moveAndMark('unmarked');
    await source.storage.unmark('unmarked', mark.at - 1);
    expect(await markOn(source, 'unmarked')).toEqual(mark);
    for (const volume of ['unmarked', 'unmarked', 'absent'])
      await source.storage.unmark(volume, mark.at);
    expect(await markOn(source, 'unmarked')).toBeUndefined();
  });

  test('a move back keeps the mark until its exchange, which removes it for good', async () => {
    const [source, target] = await moveAndMark('back');
    const back = transferInto(source, 'back');
    await back.run({ ...prepareMove, mayOverwrite: true });
    await copyVolume(target, back, { isFinal: true });
    expect(await markOn(source, 'back')).toEqual(mark);
    await back.run({ do: 'activate' });
    await expect(source.storage.mark('back', mark)).rejects.toThrow('has other data now');
    expect([await markOn(source, 'back'), await markOn(source, back.spare)]).toEqual([
      undefined,
      undefined,
    ]);
  });

  test('a marked copy is sent only for a leader that knows of its move, and then has no mark', async () => {
    const [source, target] = await moveAndMark('resent');
    const move = transferInto(target, 'resent');
    await move.run({ ...prepareMove, mayOverwrite: true });
    await expect(copyVolume(source, move, { isFinal: true, movedAt: mark.at - 1 })).rejects.toThrow(
      '"natswarm volume adopt resent --node two"',
    );
    expect(await markOn(source, 'resent')).toEqual(mark);
    await copyVolume(source, move, { isFinal: true, movedAt: mark.at });
    expect(await markOn(source, 'resent')).toBeUndefined();
  });

  test('a volume that an exchange creates has the creator in its labels, and an existing one gets none', async () => {
    const [, target] = nodes();
    await target.write('by-user', '');
    for (const volume of ['by-stack', 'by-user']) {
      const transfer = transferInto(target, volume);
      const labels = { 'com.docker.stack.namespace': 'shop' };
      await transfer.run({ ...prepareMove, labels, mayOverwrite: true });
      await transfer.run({ do: 'activate' });
    }
    expect(await target.storage.creators()).toEqual([['by-stack', 'shop']]);
    expect((await target.storage.measure('by-stack')).creator).toBe('shop');
    expect(await target.storage.measure('by-user')).not.toHaveProperty('creator');
  });

  test('existing data is not overwritten unasked', async () => {
    const [, target] = nodes();
    await target.write('taken', 'mine');
    await expect(transferInto(target, 'taken').run(prepareMove)).rejects.toMatchObject({
      code: 'FailedPrecondition',
    });
    expect(await target.read('taken')).toBe('mine');
  });

  test('only the authorized peer gets only the authorized volume', async () => {
    const [source, target] = nodes();
    const move = transferInto(target, 'private');
    for (const name of ['private', 'public']) await source.write(name, name);
    await move.run(prepareMove);
    for (const offered of [{ volume: 'public' }, { peer: 'another' }])
      await expect(copyVolume(source, move, offered)).rejects.toThrow('refuses');
  });
}
