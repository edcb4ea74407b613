import { expect, test } from '@jest/globals';
import { boundedLines } from '../../../../bus/nats/server-lines.ts';

/** At which levels lines come out that the server says at these times, ms. */
function levelsOf(line: string, times: readonly number[]): readonly string[] {
  const levels: string[] = [];
  let now = 0;
  const take = boundedLines(
    (level) => levels.push(level),
    () => now,
  );
  for (now of times) take('warn', line);
  return levels;
}

test.each([
  'JetStream is not current with the meta leader',
  'JetStream has not established contact with a meta leader',
  '127.0.0.1:7947 - rid:7 - TLS route handshake error: certificate not pinned',
])('"%s" is told when it does not pass', (line) => {
  expect(levelsOf(line, [0, 100])).toEqual(['debug', 'debug']);
  const forAMinute = Array.from({ length: 60 }, (_, s) => s * 1_000);
  expect(levelsOf(line, forAMinute)).toContain('warn');
});

test('any other warning is told at once', () => {
  expect(levelsOf('JetStream resource limits exceeded for server', [0])).toEqual(['warn']);
});
