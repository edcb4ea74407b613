import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { launch, launchersMax } from '../../../netplane/launcher.ts';
import { runProcess } from '../../../lib/process.ts';
import { until } from '../../support/engine.ts';
import { range } from '../../support/tier.ts';

const timeoutMs = 20_000;
const hostile = ['', ' a  b ', '$(echo x); `id` *', `'"\\`, '\\c \\0101 \\n %s', '-n', 'a\t'];
const parentPid = async (): Promise<number> =>
  Number((await launch(['sh', '-c', 'echo $PPID'], { timeoutMs })).stdout);

function hasEnded(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`).length === 0;
  } catch (error) {
    // ESRCH means that it exited during the read
    return ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}

test.each<[string, string[], string]>([
  ['arguments with shell syntax', ['printf', '[%s]', ...hostile], ''],
  ['an argument with a line break', ['printf', '[%s]', 'a\nb', 'ü'], ''],
  ['input with shell syntax', ['cat'], `${hostile.join('\n')}\n\n`],
  ['input with NUL', ['cat'], 'a\0b'],
  ['long input', ['cat'], 'line\n'.repeat(50_000)],
  ['unread input that looks like a request', ['true'], '/bin\n\n1\nfalse\n'],
  ['long output', ['seq', '100000'], ''],
  ['a failure', ['sh', '-c', 'printf out; printf err >&2; exit 3'], ''],
])('%s gives the same outcome as a direct start', async (_, command, input) => {
  expect(await launch(command, { input, timeoutMs })).toEqual(await runProcess(command, { input }));
});

test.each(['no-such-program', 'eval'])('%s is reported as missing', async (program) => {
  await expect(launch([program, 'true'], { timeoutMs })).rejects.toMatchObject({ code: 'ENOENT' });
});

test('launchers are reused, and further programs start directly instead of waiting', async () => {
  const parents = (): Promise<number[]> => Promise.all(range(0, 10).map(parentPid));
  const all = new Set([...(await parents()), ...(await parents())]);
  expect([all.delete(process.pid), all.size]).toEqual([true, launchersMax]);
});

test('a timeout kills the program, and the next one runs', async () => {
  const outcome = await launch(['sh', '-c', 'echo $$; exec sleep 99'], { timeoutMs: 1_000 });
  expect(outcome).toMatchObject({ isTimedOut: true, code: null });
  await until(() => hasEnded(Number(outcome.stdout)), timeoutMs, 'the end of the program');
  expect(await parentPid()).toBeGreaterThan(1);
});

test('a launcher that was killed fails its program, and is replaced', async () => {
  const pid = await parentPid();
  expect(pid).not.toBe(process.pid);
  expect(await launch(['sh', '-c', `kill -9 ${pid}`], { timeoutMs })).toMatchObject({
    code: null,
    isTimedOut: false,
  });
  expect([pid, 0]).not.toContain(await parentPid());
});
