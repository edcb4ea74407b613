import { expect, test } from '@jest/globals';
import type { Observation } from '../../../../../domain/model/volume-home.ts';
import { judgeErasure } from '../../../../../domain/volumes/transfers/erasure.ts';
import { newCopy, putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { now } from '../../interface/commands/helpers.ts';
import { RecoveryWorld, volume } from '../recovery/world.ts';

type NoFilesIn = Observation['noFilesIn'];

test.each<[NoFilesIn, NoFilesIn, string]>([
  ['all', undefined, 'kept'],
  ['part', undefined, 'kept'],
  ['all', 'part', 'kept'],
  ['all', 'all', 'erased'],
  [undefined, undefined, 'erased'],
  [undefined, 'part', 'erased'],
])(
  'with noFilesIn %s for the live volume and %s for a pruned copy, the copy is %s',
  (live, moved, fate) => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')]);
    const copy = { ...newCopy(world.store, 'n2', 'moved'), isPruned: true } as const;
    world.apply([putHome({ id: 'data', copies: [...world.home('data').copies, copy] })]);
    const { changes, result } = judgeErasure(
      world.store,
      world.home('data'),
      copy,
      ({ nodeId }) => ({ size: 4_096, isEmpty: false, noFilesIn: nodeId === 'n1' ? live : moved }),
      now,
    );
    world.apply(changes);
    const reason = expect.stringContaining('only empty directories were found in volume data');
    expect([result?.erasingAt, world.home('data').copies[1]?.error]).toEqual(
      fate === 'kept' ? [undefined, reason] : [now, undefined],
    );
  },
);
