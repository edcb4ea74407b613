// Cron jobs that are not due: they cause no work, and they keep their times when the leader's clock jumps.

import { afterEach, expect, test } from '@jest/globals';
import type { AnyActorRef } from 'xstate';
import { range } from '../support/tier.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
/** The interval in which the leader checks its clock, plus the time for a plan, ms. */
const checkMs = 16_000;
let cluster: Cluster;
let leader: SimHost;

async function start(): Promise<void> {
  const calm = { clockSkewMs: 0, clockDrift: 0, busLatencyMs: [1, 1], logDelayMs: [1, 1] } as const;
  const options = { ...drawOptions(1), ...calm, nodes: 1, managers: 1, heartbeatPeriodMs: 5_000 };
  cluster = new Cluster(options, { checks: [] });
  await boot(cluster);
  await cluster.run(10_000);
  leader = cluster.leader as SimHost;
}
afterEach(() => cluster.end());

const leaderTime = (): number => cluster.wallNow() + leader.skewMs;
const jobNamed = (name: string) => cluster.view().serviceByName(name);

/** Creates a daily job, and returns the time of its first run. */
async function createJob(name: string, dueInMs: number): Promise<number> {
  const due = new Date(Math.ceil((leaderTime() + dueInMs) / 1_000) * 1_000);
  const pattern = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  const spec = {
    Name: name,
    Labels: { 'natswarm.schedule': pattern },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: 'steady:1' } },
  };
  void cluster.command('service.create', { spec });
  await cluster.run(minute, () => jobNamed(name)?.nextRunAt !== undefined);
  expect(jobNamed(name)?.nextRunAt).toBe(due.getTime());
  return due.getTime();
}

/** Counts the timers that fire in five minutes, including deliveries of messages. */
async function wakeUps(): Promise<number> {
  await cluster.run(minute);
  let count = 0;
  await cluster.run(5 * minute, () => ++count < 0);
  return count;
}

/** Waits for the job's first run, and returns the leader's time then. */
async function runTime(name: string, limitMs: number): Promise<number> {
  const hasRun = (): boolean =>
    [...cluster.view().tasksOfService(jobNamed(name)?.id ?? '')].length > 0;
  expect(hasRun()).toBe(false);
  await cluster.run(limitMs, hasRun);
  expect(hasRun()).toBe(true);
  return leaderTime();
}

function expectOnTime(at: number, due: number): void {
  expect(at - due).toBeGreaterThanOrEqual(0);
  expect(at - due).toBeLessThan(1_000);
}

test('200 cron jobs add no wake-ups, also after the clock was set back', async () => {
  await start();
  const without = await wakeUps();
  for (const n of range(0, 200)) await createJob(`job-${n}`, 6 * hour + n * minute);
  // fewer than one for every ten jobs, because the other timers have random intervals
  expect((await wakeUps()) - without).toBeLessThan(20);
  leader.skewMs = -hour;
  expect((await wakeUps()) - without).toBeLessThan(20);
});

test('a job is planned every 15 s only while its run is under way', async () => {
  await start();
  await createJob('job', 2 * minute);
  const address = `manager/leader/services/${jobNamed('job')?.id}`;
  const plansIn = async (ms: number): Promise<number> => {
    let plans = 0;
    const watch = (leader.registry.get(address) as AnyActorRef).subscribe(({ value }) => {
      if (value === 'planning') plans += 1;
    });
    await cluster.run(ms);
    watch.unsubscribe();
    return plans;
  };
  await cluster.run(10_000);
  expect(await plansIn(minute)).toBe(0);
  await runTime('job', minute);
  await cluster.run(20_000);
  expect(await plansIn(minute)).toBe(4);
});

test('a job keeps its time after a forward jump', async () => {
  await start();
  const due = await createJob('job', 3 * hour + 7 * minute);
  leader.skewMs = 3 * hour;
  expectOnTime(await runTime('job', 8 * minute), due);
});

test('a job whose time a forward jump has skipped runs when the jump has lasted five minutes', async () => {
  await start();
  await createJob('job', hour);
  leader.skewMs = 3 * hour;
  const jumpedAt = leaderTime();
  expect((await runTime('job', 5 * minute + 2 * checkMs)) - jumpedAt).toBeGreaterThan(5 * minute);
});

test('a forward jump that is corrected within five minutes starts no job', async () => {
  await start();
  const due = await createJob('job', 6 * minute);
  leader.skewMs = day;
  await cluster.run(4 * minute);
  leader.skewMs = 0;
  expectOnTime(await runTime('job', 3 * minute), due);
});

test('a job does not run early after a backward jump', async () => {
  await start();
  const due = await createJob('job', minute);
  leader.skewMs = -2 * minute;
  expectOnTime(await runTime('job', 4 * minute), due);
});

test('a job that was scheduled by a clock that was 21 hours ahead runs today, once the clock is corrected', async () => {
  await start();
  const due = await createJob('job', 3 * hour + 2 * minute);
  leader.skewMs = -21 * hour;
  expectOnTime(await runTime('job', 3 * minute), due - day);
});

test('a job that was planned during a brief backward jump keeps its time', async () => {
  await start();
  // the leader checks its clock only now and then, so one of these jumps falls between two checks
  for (const name of ['first', 'second']) {
    leader.skewMs = -hour;
    const due = await createJob(name, hour + minute);
    await cluster.run(500);
    leader.skewMs = 0;
    expectOnTime(await runTime(name, 2 * minute), due);
    await cluster.run(5_000);
  }
});

test('small forward steps add up', async () => {
  await start();
  const due = await createJob('job', 5 * minute);
  for (const _ of range(0, 10)) {
    leader.skewMs += 600;
    await cluster.run(checkMs);
  }
  expectOnTime(await runTime('job', 5 * minute), due);
});
