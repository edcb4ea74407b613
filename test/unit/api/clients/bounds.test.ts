import { expect, test } from '@jest/globals';
import { ClientBounds } from '../../../../api/clients/bounds.ts';
import { limits } from '../../../../domain/common/limits.ts';

const { clientMessagesPerS: perS, clientMessagesBurst: burst, clientRefusalsBurst } = limits;

/** Sends at this rate, with as many requests open; answers how many messages were refused until the end, or until the client was cut off. */
function send(ratePerS: number, seconds: number, open = 0) {
  let now = 0;
  const cutOff: string[] = [];
  const bounds = new ClientBounds({
    now: () => now,
    openRequestsOf: () => open,
    cutOff: (client) => cutOff.push(client),
  });
  let refused = 0;
  for (let n = 0; n < ratePerS * seconds && cutOff.length === 0; n++) {
    now = (n / ratePerS) * 1_000;
    if (bounds.admit('c', 100) !== 'accept') refused += 1;
  }
  return { refused, cutOff, atMs: now, bounds };
}

test('a client under its bound, and one at it, are heard in full', () => {
  expect(send(perS / 2, 60)).toMatchObject({ refused: 0, cutOff: [] });
  expect(send(perS, 60)).toMatchObject({ refused: 0, cutOff: [] });
});

test('one that waits for no answers is cut off sooner', () => {
  const { clientRequestsMax: most } = limits;
  expect(send(perS * 0.8, 60, most - 1)).toMatchObject({ refused: 0, cutOff: [] });
  expect(send(perS * 0.8, 60, most)).toMatchObject({ cutOff: ['c'] });
  expect(send(perS / 5, 60, most)).toMatchObject({ refused: 0, cutOff: [] });
});

test('a burst is heard in full', () => {
  expect(send(burst * 10, 0.1)).toMatchObject({ refused: 0, cutOff: [] });
});

test('one that is a little over is refused, with the reason', () => {
  const { refused, cutOff, bounds } = send(perS + limits.clientRefusalsPerS / 2, 600);
  expect(refused).toBeGreaterThan(0);
  expect(cutOff).toEqual([]);
  expect(bounds.admit('c', limits.clientBytesBurst + 1)).toMatchObject({
    refusal: {
      code: 'ResourceExhausted',
      message: expect.stringContaining(`more than ${perS} messages`),
    },
  });
  expect(bounds.admit('other', 100)).toBe('accept');
});

test('one that goes on far over its bound is cut off within seconds, once', () => {
  const { refused, cutOff, atMs, bounds } = send(4 * perS, 60);
  expect(cutOff).toEqual(['c']);
  expect(refused).toBeGreaterThan(clientRefusalsBurst);
  expect(atMs).toBeLessThan(5_000);
  expect(bounds.admit('c', 1)).toBe('drop');
  expect(cutOff).toEqual(['c']);
  bounds.forget('c');
  expect(bounds.admit('c', 1)).toBe('accept');
});
