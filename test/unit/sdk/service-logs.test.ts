import { expect, test } from '@jest/globals';
import { readServiceLogs } from '../../../sdk/service-logs.ts';

test('a cause of missing lines is one warning each time that it begins', async () => {
  const [away, many] = [{ message: 'away' }, { message: 'many' }];
  const pages = [[away, away], [away, many], undefined, [away]];
  const askUntil = () => {
    const result = { lines: [], places: {}, omitted: pages.shift(), isMore: pages.length > 0 };
    return Promise.resolve({ result, index: 1 });
  };
  const warnings: string[] = [];
  await readServiceLogs({ askUntil }, 'web', { isFollowing: false }, (text) =>
    warnings.push(text),
  ).next();
  expect(warnings).toEqual(
    ['away', 'many', 'away'].map((cause) => `the logs of service web are incomplete: ${cause}`),
  );
});

test("a slow node's log is read to its end, without a warning", async () => {
  const texts = ['a', 'b', 'c'];
  const askUntil = () => {
    const lines = [{ task: 't', text: texts.shift() }];
    const omitted = texts.length > 0 ? [{ reason: 'no-answer', task: 't', message: 'slow' }] : [];
    return Promise.resolve({
      result: { lines, places: { t: '' }, omitted, isMore: false },
      index: 1,
    });
  };
  const seen: string[] = [];
  const warn = (text: string): number => seen.push(text);
  for await (const { text } of readServiceLogs({ askUntil }, 'web', { isFollowing: false }, warn))
    seen.push(text);
  expect(seen).toEqual(['a', 'b', 'c']);
});
