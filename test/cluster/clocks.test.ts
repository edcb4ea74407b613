// The leader's wall clock is wrong for a while. Only the daemon's clock is shifted.

import { writeFile } from 'node:fs/promises';
import { join as path, resolve } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

const dayMs = 86_400_000;
let hosts: Hosts;
let leader: Host;
const shift = (ms: number): Promise<void> => writeFile(path(leader.dir, 'shift'), String(ms));

beforeAll(async () => {
  const nodeArgs = ['--import', resolve('test/support/shifted-clock.mjs')];
  hosts = await startHosts(2, {}, (index) => (index === 1 ? { nodeArgs } : {}));
  leader = hosts.host(1);
  leader.daemon.env = { CLOCK_SHIFT_FILE: path(leader.dir, 'shift') };
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([leader]);
  await join(hosts.host(2), leader, 'worker');
});
afterAll(() => hosts?.down());

/** Creates a daily job that is due in so many ms of real time, sets the clock right, and waits for its run. */
async function runsOnTime(name: string, inMs: number): Promise<void> {
  const due = new Date(Math.ceil((Date.now() + inMs) / 1_000) * 1_000);
  const schedule = `natswarm.schedule=${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  await leader.mustDocker(
    'service',
    'create',
    '--detach',
    '--mode=replicated-job',
    '--name',
    name,
    '--label',
    schedule,
    SLEEP,
    'true',
  );
  await shift(0);
  await until(
    async () => (await leader.mustDocker('service', 'ps', name)).includes('Complete'),
    inMs + 10_000,
    'the daily job',
  );
  expect(Date.now()).toBeGreaterThanOrEqual(due.getTime());
}

test('doctor reports the skew; a jump that is corrected changes no schedule and no timestamp', async () => {
  await shift(dayMs);
  expect((await leader.doctor()).stdout).toMatch(/BAD +clock of h2 +8640\d s behind/);
  await runsOnTime('first', 5_000);
  const { body } = await leader.daemon.api('GET', '/services/first');
  expect(Date.parse((body as { CreatedAt: string }).CreatedAt)).toBeLessThan(Date.now());
});

test('a daily job keeps its time although the log was written with a clock that was a day ahead', async () => {
  await leader.stopDaemon();
  await shift(dayMs);
  await leader.startDaemon();
  await runsOnTime('second', 30_000);
});
