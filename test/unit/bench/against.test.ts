import { expect, test } from '@jest/globals';
import { compare } from '../../bench/against.ts';

test('medians of the figures that both versions give, and their ratio', () => {
  const earlier = [
    { perS: 100, old: 1 },
    { perS: 900, old: 1 },
    { perS: 200, old: 1 },
  ];
  const now = [
    { perS: 300, fresh: 1 },
    { perS: 301, fresh: 1 },
    { perS: 1, fresh: 1 },
  ];
  expect(compare(earlier, now)).toEqual([{ figure: 'perS', before: 200, now: 300, ratio: 1.5 }]);
});

test('with two runs, both count', () => {
  expect(compare([{ ms: 30 }, { ms: 10 }], [{ ms: 10 }, { ms: 70 }])).toEqual([
    { figure: 'ms', before: 20, now: 40, ratio: 2 },
  ]);
});
