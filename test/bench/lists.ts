import { setTimeout as sleep } from 'node:timers/promises';
import type { Daemon } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import { withManager } from '../support/one-manager.ts';
import { cpuWhile } from './crowd.ts';
import { median } from './statistics.ts';

const firstLists = 5;
const laterLists = 50;

/**
 * GET /tasks of 1,000 and of 10,000 tasks that no node can run. `firstMs`: median of the first five, during which Node.js compiles the
 * code; `laterMs`: of the next fifty; `cpuMs`: the daemon's, for one of those.
 */
export const bench = (progress: (line: string) => void): Promise<Record<string, number>> =>
  withManager('lists', async ({ daemon }) => {
    const figures: Record<string, number> = {};
    const how = '--detach --no-resolve-image --name many --constraint node.role==worker sleep';
    await daemon.mustDocker('service', 'create', ...how.split(' '));
    for (const thousands of [1, 10]) {
      const tasks = thousands * 1_000;
      await scaleTo(daemon, tasks);
      figures[`firstMs${thousands}k`] = await listMs(daemon, tasks, firstLists);
      const cpuS = await cpuWhile([daemon.pid], async () => {
        figures[`laterMs${thousands}k`] = await listMs(daemon, tasks, laterLists);
      });
      figures[`cpuMs${thousands}k`] = (cpuS * 1_000) / laterLists;
      progress(JSON.stringify(figures));
    }
    return figures;
  });

/** Resolves when the daemon is idle. It does not poll GET /tasks, because that would warm up the measured code. */
async function scaleTo(daemon: Daemon, replicas: number): Promise<void> {
  await daemon.mustDocker('service', 'scale', '--detach', `many=${replicas}`);
  const isIdle = async (): Promise<boolean> =>
    (await cpuWhile([daemon.pid], () => sleep(1_000))) < 0.1;
  await until(isIdle, 60_000, 'the daemon to be idle');
}

async function listMs(daemon: Daemon, tasks: number, count: number): Promise<number> {
  const times: number[] = [];
  for (let n = 0; n < count; n++) {
    const began = performance.now();
    const { length } = (await daemon.api('GET', '/v1.51/tasks')).body as unknown[];
    times.push(performance.now() - began);
    if (length !== tasks) throw new Error(`${length} of ${tasks} tasks are listed`);
  }
  return median(times);
}
