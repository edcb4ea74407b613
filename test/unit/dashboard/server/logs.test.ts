import { expect, test } from '@jest/globals';
import { logLine } from '../../../../dashboard/server/logs.ts';
import type { TaskLine } from '../../../../domain/monitoring/logs/merge.ts';

const lineOf = (text: string) =>
  logLine({ time: '2026-01-01T00:00:00Z', stream: 'stdout', text } as TaskLine, 'web.1');

test.each(['😀', '👩‍👩‍👧', '🇫🇷', 'e\u0301'])(
  'truncation keeps %s whole or omits it',
  (character) => {
    for (let fits = 0; fits <= character.length; fits++) {
      const start = 'a'.repeat(10_000 - fits);
      const text = fits === character.length ? start + character : start;
      expect(lineOf(`${start}${character}z`)).toMatchObject({ text, isCut: true });
    }
  },
);
