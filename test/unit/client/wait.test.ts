import { expect, test } from '@jest/globals';
import { Unresponsive } from '../../../client/ask-daemon.ts';
import { waitFor } from '../../../client/wait.ts';

function failingOnce(error: Error): () => Promise<string> {
  let looks = 0;
  return () => (looks++ === 0 ? Promise.reject(error) : Promise.resolve('ready'));
}

test('a wait outlasts a daemon that is too busy to respond', async () => {
  expect(await waitFor('it', failingOnce(new Unresponsive('busy')), 60)).toBe('ready');
});

test.each([
  [new Unresponsive('at the limit'), 0],
  [new Unresponsive('without a limit'), undefined],
  [new Error('another error'), 60],
])('%s ends a wait', async (error, limitS) => {
  await expect(waitFor('it', failingOnce(error), limitS)).rejects.toBe(error);
});
