import { expect, test } from '@jest/globals';
import { NodeJobs } from '../../../../../../actors/manager/leader/reconcile/node-jobs.ts';
import type { StoragePorts } from '../../../../../../actors/manager/leader/reconcile/volume-homes.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { settle } from '../../../../../support/settle.ts';

const replies: Record<string, object> = {
  w: { ok: true, isDone: false },
  d: { ok: true, isDone: true },
  r: { ok: false, error: { code: 'FailedPrecondition', message: 'refused' } },
};

// w: working, d: done, r: refused, and a dot for no reply
test.each([
  ['wwd', 'done'],
  ['......w......d', 'done'],
  ['w.......d', 'timeout'],
  ['wrd', 'refused'],
])('a job whose node replies %s ends as %s', async (script, expected) => {
  const clock = new VirtualClock();
  let requests = 0;
  const request = async () =>
    replies[script.charAt(requests++)] ?? Promise.reject(new Error('timeout'));
  const jobs = new NodeJobs({
    bus: { request },
    now: () => clock.now(),
  } as unknown as StoragePorts);
  const job = { volume: 'v', key: 'k', job: { do: 'inspect' } } as const;
  const outcome = jobs.finish('n1', job, clock, new AbortController().signal).then(
    () => 'done',
    ({ message }: Error) => message,
  );
  for (let s = 0; s < 30; s++, await settle()) clock.advance(1_000);
  expect(await outcome).toBe(expected);
});
