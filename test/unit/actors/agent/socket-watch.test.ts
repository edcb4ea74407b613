import { expect, test } from '@jest/globals';
import type { RoutedTask } from '../../../../actors/agent/ports/proxy.ts';
import { SocketWatch } from '../../../../actors/agent/socket-watch.ts';
import type { Bus } from '../../../../bus/ports.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { settle } from '../../../support/settle.ts';

/** Whether a task whose leader always holds it back passes within a minute. */
async function passes(fails: (second: number) => boolean): Promise<boolean> {
  const clock = new VirtualClock();
  const start = clock.now();
  const second = (): number => (clock.now() - start) / 1_000;
  const bus = { request: async () => ({ ok: true, isReady: true, mustWait: true }) };
  const routed = {
    async sockets() {
      if (fails(second())) throw new Error('the engine does not respond');
      return { open: [80], unreachable: [], exposed: [] };
    },
  };
  const watch = new SocketWatch(
    { nodeId: 'n1', clock, random: () => 0, log: () => undefined, bus: bus as unknown as Bus },
    { id: 't1' } as Task,
    async () => routed as unknown as RoutedTask,
  );
  let hasPassed = false;
  void watch.passed(new AbortController().signal).then(() => (hasPassed = true));
  const running = watch.run();
  for (await settle(); second() < 60; await settle()) clock.advance(500);
  watch.stop();
  await running;
  return hasPassed;
}

test.each<[string, (second: number) => boolean, boolean]>([
  ['at first', (s) => s < 2, false],
  ['after the task was held back', (s) => s > 5, false],
  ['at all', () => true, true],
])('whether a task passes if its sockets cannot be listed %s', async (_, fails, expected) => {
  expect(await passes(fails)).toBe(expected);
});
