import { describe, expect, test } from '@jest/globals';
import { ifNoRules, run, runTool } from '../../../netplane/run.ts';

describe.each([
  ['run', run],
  ['runTool', runTool],
])('a rule listing through %s', (_name, start) => {
  test('has no rules if the program is missing', async () => {
    expect(await start(['/nonexistent/iptables']).catch(ifNoRules)).toBe('');
  });

  test.each([1, 2, 3])('has no rules if the program exits with code %i', async (code) => {
    expect(await start(['sh', '-c', `exit ${code}`]).catch(ifNoRules)).toBe('');
  });

  test.each([
    ['is killed', 'kill -KILL $$'],
    ['reports a resource or lock problem', 'exit 4'],
    ['lacks permissions', 'echo Permission denied >&2; exit 1'],
  ])('fails if the program %s', async (_what, script) => {
    await expect(start(['sh', '-c', script]).catch(ifNoRules)).rejects.toThrow('sh: ');
  });
});

test.each([{ code: 'EAGAIN' }, { code: 'ENOMEM' }, { code: 1, isTimedOut: true }, undefined])(
  'a rule listing fails if its error has the cause %j',
  (cause) => {
    const error = new Error('iptables failed', { cause });
    expect(() => ifNoRules(error)).toThrow(error);
  },
);
