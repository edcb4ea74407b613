// Large and non-ASCII output of one-off jobs, from a real engine.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { JobOptions, JobResult, Swarm } from '../../sdk/mod.ts';
import { Programs } from '../support/bus-clients.ts';
import { loadImages, SLEEP } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { labelCluster } from '../support/swarm-hosts.ts';

let manager: OneManager;
let swarm: Swarm;

beforeAll(async () => {
  manager = await startManager('job-logs');
  await loadImages(manager.engine);
  swarm = await new Programs(manager).letIn('runner', 'services');
});
afterAll(async () => {
  await swarm?.close();
  await manager?.stop();
});

function runScript(name: string, script: string, onLog?: JobOptions['onLog']): Promise<JobResult> {
  const ContainerSpec = { Image: SLEEP, Command: ['sh', '-c', script] };
  return swarm.runJob(name, { spec: { TaskTemplate: { ContainerSpec } }, onLog });
}

test.each([6_000, 100_000])(
  'lines of %i non-ASCII words on both streams are intact',
  async (count) => {
    const word = 'aü€😀';
    const name = `words-${count}`;
    const print = `(yes ${word} | head -n ${count} | tr -d '\\n'; echo)`;
    const { logs, logsComplete } = await runScript(name, `${print} & ${print} >&2; wait`);
    const textOf = (wanted: string): string =>
      logs.map(({ stream, text }) => (stream === wanted ? text : '')).join('');
    const printed = await manager.daemon.mustDocker('service', 'logs', '--raw', name);
    for (const text of [textOf('stdout'), textOf('stderr'), printed.trim()])
      expect([text.replaceAll(word, ''), text.length]).toEqual(['', word.length * count]);
    expect(logsComplete).toBe(true);
  },
);

test('onLog receives each line of 20 MB once, in order', async () => {
  const numbers: number[] = [];
  const { logsComplete } = await runScript('large', "printf '%2500d\\n' $(seq 8000)", ({ text }) =>
    numbers.push(Number(text)),
  );
  expect(numbers).toEqual(Array.from({ length: 8_000 }, (_, n) => n + 1));
  expect(logsComplete).toBe(false);
});

test('a job runs when logs are limited to a single file', async () => {
  await labelCluster(manager.daemon, { 'natswarm.logs.files': '1' });
  const result = await runScript('single', 'printf done');
  expect(result).toMatchObject({ logs: [{ text: 'done' }], logsComplete: true });
});
