import { getEventListeners, once } from 'node:events';
import { expect, test } from '@jest/globals';
import { failureOf, runProcess, startProcess, tailWith } from '../../../lib/process.ts';

const sh = (script: string): readonly string[] => ['sh', '-c', script];

test('a program gets its input, and its output and exit code are returned', async () => {
  const { signal: scope } = new AbortController();
  const outcome = await runProcess(sh('cat; echo no >&2; exit 3'), { input: 'é', scope });
  expect(outcome).toEqual({ code: 3, signal: null, stdout: 'é', stderr: 'no', isTimedOut: false });
  expect(getEventListeners(scope, 'abort')).toEqual([]);
});

test('a program that does not read its input is explained by its exit code', async () => {
  const outcome = await runProcess(['false'], { input: 'x'.repeat(2 ** 20) });
  expect(failureOf(outcome)).toBe('exit code 1');
});

test('a missing program rejects', async () => {
  await expect(runProcess(['no-such-program'], { timeoutMs: 60_000 })).rejects.toThrow('ENOENT');
});

test('only the end of the error output is kept, without a part of a word', async () => {
  const { ended } = startProcess(sh('echo user:password failed >&2'), { stderrMax: 12 });
  expect((await ended).stderr).toBe('… failed');
  expect(tailWith(tailWith('', 'https://user:pass', 12), 'word failed', 12)).toBe('… failed');
});

test('a program is killed at the error output that it should not get past', async () => {
  const command = sh('echo refused >&2; exec sleep 300');
  const outcome = await runProcess(command, { giveUpOn: /refused/ });
  expect(outcome).toMatchObject({ signal: 'SIGKILL', stderr: 'refused' });
});

test('endless output kills the program', async () => {
  await expect(runProcess(['yes'])).rejects.toThrow('the output of yes is too long');
});

test('the deadline holds although a child of the program keeps its pipes open', async () => {
  const outcome = await runProcess(sh('while echo; do sleep 0.1; done & wait'), { timeoutMs: 50 });
  expect(outcome).toMatchObject({ signal: 'SIGKILL', isTimedOut: true });
  expect(failureOf(outcome)).toBe('timed out');
  expect(failureOf({ ...outcome, stderr: 'a warning' })).toBe('timed out: a warning');
});

test('a streaming program ends with its scope, and none starts afterwards', async () => {
  const end = new AbortController();
  const child = startProcess(sh('echo up; exec sleep 300'), { scope: end.signal, isBound: true });
  await once(child.stdout, 'data');
  end.abort(new Error('cancelled'));
  await expect(child.ended).rejects.toThrow('cancelled');
  expect(child.signalCode).toBe('SIGKILL');
  await expect(runProcess(['true'], { scope: end.signal })).rejects.toThrow('cancelled');
});
