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
