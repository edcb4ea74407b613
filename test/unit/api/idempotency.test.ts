import { expect, test } from '@jest/globals';
import { lostLeadership, noResponse, noLeader } from '../../../actors/manager/faults.ts';
import { replyIfAlreadyApplied } from '../../../api/idempotency.ts';
import type { LocalSwarm } from '../../../api/ports.ts';
import { Fault } from '../../../domain/common/errors.ts';

test.each([
  [noLeader(), 'no-leader', 0],
  [lostLeadership(), 'lost-leadership', 1],
  [noResponse(), 'no-answer', 1],
  // an earlier attempt of this request may be the cause
  [new Fault('AlreadyExists', 'name conflicts'), 'no-leader', 1],
])(
  'without a leader, %s is reported as %s after %i more waits',
  async (error, reason, expected) => {
    let waits = 0;
    const read = (): Promise<never> => {
      waits += 1;
      return Promise.reject(noLeader());
    };
    const reply = replyIfAlreadyApplied(
      { read } as unknown as LocalSwarm,
      { by: 'test', idempotencyKey: 'key' },
      error,
    );
    await expect(reply).rejects.toMatchObject({ reason });
    expect(waits).toBe(expected);
  },
);
