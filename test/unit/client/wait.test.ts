import { expect, test } from '@jest/globals';
import { Unresponsive } from '../../../client/daemon-request.ts';
import { isUnavailable, retry, waitFor } from '../../../client/wait.ts';
import { HttpError } from '../../../lib/http-error.ts';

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

test.each(['no-leader', 'lost-leadership', 'no-answer'])(
  'every wait outlasts an election: %s',
  async (reason) => {
    const error = new HttpError(500, 'away', reason);
    expect(await waitFor('it', failingOnce(error), 60)).toBe('ready');
    expect(await retry(failingOnce(error), { limitMs: 60_000 })).toBe('ready');
  },
);

test('a request is repeated while the daemon is unavailable, but not after a refusal', async () => {
  const patience = { limitMs: 60_000, isRetryable: isUnavailable };
  expect(await retry(failingOnce(new HttpError(503, 'starting')), patience)).toBe('ready');
  await expect(retry(failingOnce(new HttpError(500, 'refused')), patience)).rejects.toThrow(
    'refused',
  );
});
