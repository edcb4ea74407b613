// What idle actors cost their program while the swarm is busy, and when each of them has one change.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Swarm } from '../../sdk/mod.ts';
import { until } from '../support/engine.ts';
import type { Cost, Setup } from './actors-program.ts';

const burstTasks = 2_000;
const sdk = process.env['ACTORS_SDK'] ?? new URL('../../sdk/mod.js', import.meta.url).href;

let changes = 0;
const change = (swarm: Swarm, n: number): Promise<void> =>
  swarm.service(`s${n}`).patch({ Labels: { change: String(++changes) } });

async function costOf(identity: string, setup: Setup, act: () => Promise<unknown>): Promise<Cost> {
  const program = join(import.meta.dirname, 'actors-program.js');
  const child = spawn(process.execPath, [program, sdk, identity, JSON.stringify(setup)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  try {
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    await lines.next();
    await act();
    const cost = JSON.parse(String((await lines.next()).value)) as Cost;
    await exited;
    return cost;
  } finally {
    child.kill();
  }
}

/** Another service gets its tasks. Events arrive in order, so the change of s0 marks their end. */
export async function duringBurst(swarm: Swarm, identity: string, setup: Setup): Promise<Cost> {
  const spec = {
    Name: 'burst',
    TaskTemplate: { ContainerSpec: { Image: 'none' } },
    Mode: { Replicated: { Replicas: burstTasks } },
  };
  const runs = async (): Promise<boolean> =>
    (await swarm.call('service.status', { id: spec.Name })).Running === burstTasks;
  const cost = await costOf(identity, setup, async () => {
    await swarm.call('service.create', { spec });
    await until(runs, 300_000, 'the tasks to run');
    await change(swarm, 0);
  });
  await swarm.service(spec.Name).remove();
  const isEmpty = async (): Promise<boolean> =>
    (await swarm.call('task.list', { limit: 1 })).length === 0;
  await until(isEmpty, 300_000, 'the tasks to go');
  return cost;
}

export const changingEach = (swarm: Swarm, identity: string, actors: number): Promise<Cost> =>
  costOf(identity, { actors, awaited: actors }, () =>
    Promise.all(Array.from({ length: actors }, (_, n) => change(swarm, n))),
  );
