import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import { advanceTransfer } from '../../../../../domain/volumes/transfers/transfer.ts';
import { homesOf } from '../../../../../domain/store/homes.ts';
import { clusterOf } from '../planners/world.ts';

test.each([
  { implicit: false, isEmpty: true, isChosen: true },
  { implicit: true, isEmpty: false, isChosen: true },
  { implicit: true, isEmpty: true, isChosen: undefined },
])(
  'only a deploy’s import of an empty directory starts no backup history: %j',
  ({ implicit, isEmpty, isChosen }) => {
    const world = clusterOf(1);
    const home = () => world.store.get('home', 'data');
    world.send('home.import', { id: 'data', node: 'n1', implicit });
    const reports = new Map([['data', { isDone: true, isEmpty, displaced: { isEmpty: true } }]]);
    for (let step = 0; step < 10; step++) {
      const transfer = home()?.transfer;
      if (transfer) world.apply(advanceTransfer(world.store, transfer, reports, world.now));
    }
    expect(homesOf(home()).map((copy) => copy.isChosen)).toEqual([isChosen]);
  },
);

test('a volume keeps its seed until an import replaces its files', () => {
  const world = clusterOf(1);
  const home = () => world.store.get('home', 'data');
  world.send('home.seed', { id: 'data', files: ['t1'] });
  world.send('home.import', { id: 'data', node: 'n1' });
  expect(home()?.seed).toEqual(['t1']);
  const reports = new Map([['data', { isDone: true }]]);
  for (let transfer = home()?.transfer; transfer; transfer = home()?.transfer)
    world.apply(advanceTransfer(world.store, transfer, reports, world.now));
  expect(home()?.seed).toBeUndefined();
});

test.each([
  ['too many fingerprints', Array(limits.seedFilesMax + 1).fill('t1')],
  ['a long fingerprint', ['t'.repeat(17)]],
  ['other values', [null]],
])('a seed with %s is refused', (_, files) => {
  expect(() => clusterOf(1).send('home.seed', { id: 'data', files })).toThrow('"files"');
});
