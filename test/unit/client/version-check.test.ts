// When the CLI's requests are sent, relative to its check. test/integration/outdated-swarm.test.ts runs it against released daemons.

import { expect, test } from '@jest/globals';
import { VersionCheck } from '../../../client/version-check.ts';
import { floorLevel } from '../../../domain/store/format/levels.ts';
import { HttpError } from '../../../lib/http-error.ts';

const remedy = 'run "natswarm node upgrade"';

/** A daemon that gives these responses to the check, in turn. */
function daemon(...levels: readonly (number | Error)[]) {
  const sent: string[] = [];
  const left = [...levels];
  const check = new VersionCheck(async () => {
    sent.push('check');
    const level = await Promise.resolve(left.shift() ?? new Error('checked again'));
    sent.push('checked');
    if (level instanceof Error) throw level;
    return level;
  });
  const request = (name: string) => (): Promise<number> => Promise.resolve(sent.push(name));
  return {
    sent,
    read: () => check.read(request('read')),
    change: () => check.change(request('change'), undefined),
  };
}

test('a read does not wait for the check, a change does, and one check serves all', async () => {
  const { sent, read, change } = daemon(floorLevel);
  await Promise.all([read(), change()]);
  await change();
  expect(sent).toEqual(['check', 'read', 'checked', 'change', 'change']);
});

test('an outdated swarm gets no change, and is accepted after its upgrade', async () => {
  const { sent, read, change } = daemon(floorLevel - 1, floorLevel - 1, floorLevel);
  await expect(read()).rejects.toThrow(remedy);
  await expect(change()).rejects.toThrow(remedy);
  expect(sent).not.toContain('change');
  await change();
  expect(sent).toContain('change');
});

test('a daemon without the route of the check is refused', async () => {
  const { read } = daemon(new HttpError(404, 'an older natswarm'));
  await expect(read()).rejects.toMatchObject({ status: 412, message: 'an older natswarm' });
});

test.each([
  ['has no leader', new HttpError(503, 'no leader', 'no-leader')],
  ['cannot be reached', new Error('connection refused')],
])('a daemon that %s gets reads, but no change', async (_, error) => {
  const { sent, read, change } = daemon(error, error);
  await read();
  await expect(change()).rejects.toBe(error);
  expect(sent).not.toContain('change');
});

test('a node that is no manager responds to a change itself', async () => {
  const { sent, change } = daemon(new HttpError(503, 'This node is not a swarm manager.'));
  await change();
  expect(sent).toContain('change');
});

test('a read that needs no leader is not held up by a check that waits for one', async () => {
  const check = new VersionCheck(() => new Promise(() => undefined));
  expect(await check.read(() => Promise.resolve('last state'))).toBe('last state');
});
