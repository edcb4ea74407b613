// Jobs as people use them, with the docker CLI.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, SLEEP, startEngine, until } from '../support/engine.ts';

let engine: Engine;
let daemon: Daemon;
beforeAll(async () => {
  engine = await startEngine({ name: 'jobs' });
  await loadImages(engine);
  daemon = await startDaemon(engine);
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

/** Makes a job whose tasks end at once. */
function job(name: string, ...flags: readonly string[]) {
  const create = 'service create --detach --quiet --no-resolve-image --mode replicated-job';
  return daemon.docker(...create.split(' '), '--name', name, ...flags, SLEEP, 'true');
}

test('a job with a schedule runs again and again, and says when next', async () => {
  const made = await job('often', '--label', 'natswarm.schedule=*/2 * * * * *');
  expect(made).toMatchObject({ code: 0, stderr: '' });
  const done = async (): Promise<boolean> => {
    const states = await daemon.mustDocker(
      'service',
      'ps',
      '--format',
      '{{.CurrentState}}',
      'often',
    );
    return (states.match(/Complete/g) ?? []).length >= 3;
  };
  await until(done, 60_000, 'three runs');
  const { body } = await daemon.api('GET', '/v1.51/services/often');
  expect(body).toMatchObject({
    JobStatus: {
      LastExecution: expect.stringMatching(/^20/),
      NextExecution: expect.stringMatching(/^20/),
    },
  });
  await daemon.mustDocker('service', 'rm', 'often');
});

test('one that waits for its time runs at once by force', async () => {
  await job('yearly', '--label', 'natswarm.schedule=0 0 1 1 *');
  expect(await daemon.mustDocker('service', 'ps', '--quiet', 'yearly')).toBe('');
  expect(await daemon.mustDocker('service', 'update', '--force', 'yearly')).toContain(
    'job complete',
  );
  await daemon.mustDocker(
    'service',
    'update',
    '--quiet',
    '--label-add',
    'a=b',
    '--detach',
    'yearly',
  );
  expect(await daemon.mustDocker('service', 'ls', '--format', '{{.Replicas}}')).toBe(
    '0/1 (1/1 completed)',
  );
  await daemon.mustDocker('service', 'rm', 'yearly');
});

test.each([
  ['natswarm.schedule=whenever', '"whenever" needs 5 or 6 fields'],
  ['natswarm.schedule=0 0 30 2 *', 'the cron expression has no future occurrence'],
  ['natswarm.schedule.overlap=skip', 'needs the label natswarm.schedule'],
])('%s is refused', async (label, text) => {
  expect(await job('wrong', '--label', label)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(text),
  });
});
