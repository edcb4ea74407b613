import { expect, test } from '@jest/globals';
import { JournalFlusher } from '../../../../../actors/manager/replica/journal-flusher.ts';
import type { Replica } from '../../../../../actors/manager/replica/replica.ts';
import type { Journal, StateLog } from '../../../../../bus/ports.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

test.each(['flush', 'compact'] as const)(
  'a %s that failed is done again though nothing else happens, and the journal closes in peace',
  async (failing) => {
    const clock = new VirtualClock();
    const reports: string[] = [];
    const tries = { flush: 0, compact: 0 };
    const full = { value: true };
    const attempt = (what: 'flush' | 'compact') => async () => {
      tries[what] += 1;
      if (what === failing && full.value) throw new Error('ENOSPC');
    };
    const flusher = new JournalFlusher({
      journal: { close: () => Promise.reject(new Error('EIO')) } as unknown as Journal,
      stateLog: {} as StateLog,
      replica: { flush: attempt('flush'), compact: attempt('compact') } as unknown as Replica,
      neededFrom: () => 0,
      clock,
      report: (event) => void reports.push(event),
    });
    flusher.flushSoon();
    await runUntil(clock, 12_000);
    full.value = false;
    await runUntil(clock, 60_000);
    expect(tries[failing]).toBe(4);
    expect(reports).toEqual(Array.from({ length: 3 }, () => 'journal_failed'));
    await flusher.close();
    expect(reports).toHaveLength(4);
    await runUntil(clock, 120_000);
    expect(tries[failing]).toBe(4);
  },
);
