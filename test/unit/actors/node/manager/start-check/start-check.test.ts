import { expect, test } from '@jest/globals';
import { StartCheck } from '../../../../../../actors/node/manager/start-check/start-check.ts';
import { SeenDisks, Starts } from '../../../../../../actors/node/manager/start-check/starts.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

const told = { generation: 1, managers: 3, starts: [], fresh: false, hash: '' };

test('a manager whose disk was rolled back ends its server though the disk does not take the hold', async () => {
  const events: string[] = [];
  const place = { nodeId: 'm1', generation: 1, form: 'several' } as const;
  const starts = new Starts(
    {
      readStartFile: () => ({ starts: [{ number: 3, id: 'aa' }], count: 3, step: 0 }),
      writeStartFile: () => Promise.reject(new Error('EIO: i/o error, write')),
      hasStore: () => true,
      readFromStore: () => Promise.resolve(undefined),
      writeInStore: () => Promise.resolve(),
    },
    () => 'bb',
  );
  const own = {
    membership: place,
    manager: undefined,
    starts,
    seen: new SeenDisks({ read: () => new Map(), write: () => Promise.resolve() }),
    restart: () => events.push('restart'),
    ports: { clock: new VirtualClock(), files: { peers: () => [{ nodeId: 'm2' }] } },
  };
  const check = new StartCheck(
    own as unknown as ConstructorParameters<typeof StartCheck>[0],
    { leave: () => Promise.resolve(false) },
    (event) => events.push(event),
  );
  const answer = await check.handle('m2', { ...told, seen: { number: 7, id: 'cc', kept: 0 } });
  expect(answer).toMatchObject({ ending: true });
  await new Promise(setImmediate);
  expect(events).toEqual(['disk_rolled_back', 'hold_not_kept', 'restart']);
});
