import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { discarder } from '../../../../api/http/discard.ts';
import { limits } from '../../../../domain/common/limits.ts';

const { discardBurstBytes: burst, discardBytesPerS: perS } = limits;

test('what nobody wants is read up to a bound for all; beyond, its connection ends', async () => {
  let now = 0;
  const discard = discarder(() => now);
  const send = async (bytes: number): Promise<boolean> => {
    const stream = new PassThrough({ highWaterMark: 2 * burst });
    discard(stream);
    stream.write(Buffer.alloc(bytes));
    await nextTurn();
    return !stream.destroyed;
  };
  expect(await send(burst - 1)).toBe(true);
  expect(await send(1)).toBe(false);
  expect(await send(burst)).toBe(false);
  now += 1_000;
  expect(await send(perS - 1)).toBe(true);
  now += 3_600_000;
  expect(await send(burst)).toBe(false);
});

test('a stream that ends in time is read to its end', async () => {
  const stream = new PassThrough();
  discarder(() => 0)(stream);
  stream.end('rest');
  await once(stream, 'end');
});
