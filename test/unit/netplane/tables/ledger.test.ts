import { expect, test } from '@jest/globals';
import { type Entries, Ledger } from '../../../../netplane/tables/ledger.ts';
import { Random } from '../../../../simulation/random.ts';

test('what changes bring about is always what all owners want together', () => {
  const random = new Random(1, 'ledger');
  const ledger = new Ledger();
  const wanted = new Map<string, Entries>();
  const machine = new Map<string, string>();
  for (let round = 0; round < 2_000; round++) {
    const owner = `owner ${random.int(1, 4)}`;
    const entries = ['a', 'b', 'c', 'd', 'e']
      .filter(() => random.chance(0.5))
      .map((name) => [name, String(random.int(1, 3))] as const);
    // of several owners that want a setting the last one counts
    wanted.delete(owner);
    wanted.set(owner, entries);
    ledger.set(new Map([[owner, entries]]));
    if (random.chance(0.5)) continue;
    for (const [name, { was, now }] of ledger.take()) {
      expect(machine.get(name)).toBe(was);
      if (now === undefined) machine.delete(name);
      else machine.set(name, now);
    }
    expect(machine).toEqual(new Map([...wanted.values()].flat()));
    expect(ledger.take().size).toBe(0);
  }
  expect(ledger.takeAll()).toEqual(new Map([...wanted.values()].flat()));
});

test('a setting stays when a new owner wants it before the former one has gone', () => {
  const ledger = new Ledger();
  const subnet = [['10.0.2.0/24', '']] as const;
  ledger.set(new Map([['former', subnet]]));
  ledger.take();
  ledger.set(new Map([['new', subnet]]));
  ledger.set(new Map([['former', []]]));
  expect(ledger.take().size).toBe(0);
  expect([...ledger.takeAll().keys()]).toEqual(['10.0.2.0/24']);
});
