import { expect, test } from '@jest/globals';
import { tooLarge } from '../../../../actors/manager/faults.ts';
import { clientFault, describeError } from '../../../../api/http/errors.ts';
import { isTooLarge } from '../../../../cmd/release/follow.ts';
import { daemonFault } from '../../../../domain/common/errors.ts';
import { hasReason } from '../../../../domain/common/fault-reasons.ts';
import { HttpError } from '../../../../lib/http-error.ts';

test.each([
  [new HttpError(413, 'any text'), true],
  [new HttpError(500, 'any text', 'too-large'), true],
  // a manager of 0.1
  [new HttpError(500, describeError(tooLarge()).message), true],
  [new HttpError(400, 'shop_web: the expansion is too large'), false],
  [new HttpError(400, 'label natswarm.volumes: "too large" is no policy'), false],
])('whether error %# abandons the atomic deploy', (error, abandons) => {
  expect(isTooLarge(error)).toBe(abandons);
});

test('a reason counts before the text, and reaches the clients of the bus', () => {
  const text = 'stack shop is busy: other deploys are waiting';
  expect(hasReason(new Error(text), 'stack-busy')).toBe(true);
  expect(hasReason(new HttpError(409, text, 'too-fast'), 'stack-busy')).toBe(false);
  expect(clientFault(daemonFault('AlreadyExists', '', 'stack-busy')).reason).toBe('stack-busy');
});
