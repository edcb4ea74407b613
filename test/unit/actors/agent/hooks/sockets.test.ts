import { expect, test } from '@jest/globals';
import { SocketsHook } from '../../../../../actors/agent/hooks/sockets.ts';
import type { ProxyHost } from '../../../../../actors/agent/ports/proxy.ts';
import type { Bus } from '../../../../../bus/ports.ts';
import { errorText } from '../../../../../domain/common/errors.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { settle } from '../../../../support/settle.ts';

type Fails = (second: number) => boolean;

/** What becomes of an update's task within two minutes. The leader holds back every task whose sockets it knows. */
async function outcomeOf(fails: Fails, hasPredecessor: boolean): Promise<string> {
  const clock = new VirtualClock();
  const start = clock.now();
  const second = (): number => (clock.now() - start) / 1_000;
  const bus = { request: async () => ({ ok: true, isReady: true, mustWait: true }) };
  const routed = ({ id }: Task) => ({
    async sockets() {
      if (id === 'new' && fails(second())) throw new Error('out of memory');
      return { open: [80], unreachable: [], exposed: [] };
    },
  });
  const hook = new SocketsHook(
    { nodeId: 'n1', clock, random: () => 0, log: () => undefined, bus: bus as unknown as Bus },
    async () => ({ routed }) as unknown as ProxyHost,
  );
  const task = { proxyRole: 'backend', desired: 'running', status: { state: 'running' } } as Task;
  if (hasPredecessor) await hook.assigned({ ...task, id: 'old' }).then(settle);
  let outcome = 'held';
  void hook
    .started({ ...task, id: 'new', byUpdate: true }, new AbortController().signal)
    .then(() => 'passed', errorText)
    .then((text) => (outcome = text));
  for (await settle(); second() < 120; await settle()) clock.advance(500);
  hook.close();
  return outcome;
}

test.each<[string, Fails, boolean, string]>([
  ['for 25 s', (s) => s < 25, true, 'held'],
  ['after it was held back', (s) => s > 5, true, 'held'],
  ['at all', () => true, true, 'its node cannot list the container’s sockets: out of memory'],
  ['for 2 s, as the first of its node', (s) => s < 2, false, 'held'],
  ['at all, like all others of its node', () => true, false, 'passed'],
])('a task whose sockets cannot be listed %s', async (_, fails, hasPredecessor, expected) => {
  expect(await outcomeOf(fails, hasPredecessor)).toBe(expected);
});
