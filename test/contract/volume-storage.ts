import { expect, test } from '@jest/globals';
import type { JobResult, VolumeStorage } from '../../actors/agent/ports/storage.ts';
import type { VolumeJob, VolumeOffer } from '../../bus/storage-bodies.ts';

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

/** One pass of a move. `offered` changes what the leader has authorized. */
export async function copyVolume(
  from: StorageNode,
  to: StorageNode,
  volume: string,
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
  await runJob(to, volume, {
    do: 'pull',
    peer: { nodeId: from.id, addr: '127.0.0.1', port },
    isFinal,
  });
}

export function volumeStorageContract(nodes: () => readonly [StorageNode, StorageNode]): void {
  test('the last pass brings later changes, and a removal can be repeated', async () => {
    const [source, target] = nodes();
    await source.write('moved', 'old');
    await runJob(target, 'moved', prepareMove);
    await copyVolume(source, target, 'moved');
    await source.write('moved', 'new');
    await copyVolume(source, target, 'moved', { isFinal: true });
    expect(await target.read('moved')).toBe('new');
    expect(await target.storage.list()).toContainEqual(['moved', false]);
    for (const _ of [1, 2]) await runJob(source, 'moved', { do: 'remove' });
    expect(await source.storage.measure('moved')).toBe('missing');
  });

  test('existing data is not overwritten unasked', async () => {
    const [, target] = nodes();
    await target.write('taken', 'mine');
    await expect(runJob(target, 'taken', prepareMove)).rejects.toMatchObject({
      code: 'FailedPrecondition',
    });
    expect(await target.read('taken')).toBe('mine');
  });

  test('only the authorized peer gets only the authorized volume', async () => {
    const [source, target] = nodes();
    for (const name of ['private', 'public']) await source.write(name, name);
    await runJob(target, 'private', prepareMove);
    for (const offered of [{ volume: 'public' }, { peer: 'another' }])
      await expect(copyVolume(source, target, 'private', offered)).rejects.toThrow('refuses');
  });
}
