import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { requireSchedule } from '../../../../../domain/volumes/recovery/volume-labels.ts';
import { range } from '../../../../support/tier.ts';
import { now, World } from './helpers.ts';

function create(Labels: Record<string, string>, Mode: object = { Replicated: {} }): string {
  const world = new World();
  world.ctx = { ...world.ctx, nextRun };
  return world.create({
    Name: 'web',
    Labels,
    Mode,
    TaskTemplate: { ContainerSpec: { Image: 'x' } },
  });
}

const job = { ReplicatedJob: {} };
const long = `${'1,'.repeat(10_000)}1 * * * *`;

test.each([
  ['a job', () => create({ 'natswarm.schedule': long }, job)],
  ['an update window', () => create({ 'natswarm.update-window': long })],
  ['a backup', () => requireSchedule(long, now, nextRun)],
])('a long cron expression of %s is refused with the limit', (_, run) => {
  expect(run).toThrow('a cron expression can have at most 1000 characters');
});

test('a cron expression can list every value of each field', () => {
  const fields = [
    range(0, 60),
    range(0, 60),
    range(0, 24),
    range(1, 32),
    range(1, 13),
    range(0, 7),
  ];
  expect(create({ 'natswarm.schedule': fields.join(' ') }, job)).toBe('id1');
});

test('a service can start after 64 others', () => {
  const after = (count: number): string =>
    create({
      'natswarm.start-after': range(0, count)
        .map((n) => `db${n}`)
        .join(),
    });
  expect(after(64)).toBe('id1');
});
