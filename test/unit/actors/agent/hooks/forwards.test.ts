import { expect, test } from '@jest/globals';
import { ForwardsHook } from '../../../../../actors/agent/hooks/forwards.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import {
  portForwards,
  type TaskListener,
} from '../../../../../domain/orchestration/network/port-forwards.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { settle } from '../../../../support/settle.ts';

const [ingress, front, back] = ['10.0.0.5', '10.0.1.5', '10.0.2.5'] as const;
const task = {
  id: 't1',
  status: { state: 'running' },
  serviceLabels: { 'com.docker.stack.namespace': 'shop' },
  spec: { Networks: [{ Target: 'front' }, { Target: 'back' }] },
  endpoint: { Ports: [{ Protocol: 'tcp', TargetPort: 80 }] },
  addresses: Object.entries({ ingress, front, back }).map(([networkId, address]) => ({
    networkId,
    address,
  })),
} as unknown as Task;

test.each<[string, string[], string[]]>([
  ['tcp/80', [front], [ingress, back]],
  ['tcp/80', [ingress], [front, back]],
  ['tcp/80', [front, back, '127.0.0.1'], [ingress]],
  ['tcp/80', [front, '0.0.0.0'], []],
  ['tcp/80', ['*'], []],
  ['tcp/80', ['127.0.0.1', '192.0.2.1'], []],
  ['udp/80', [front], []],
  ['tcp/81', [front], []],
  ['tcp/81', [ingress, front], []],
  ['tcp/81', [ingress], [front, back]],
])('if tcp/80 is published, %s on %j is forwarded from %j', (key, bound, expected) => {
  const forwards = portForwards(
    task,
    bound.map((address) => ({ key, address })),
  );
  expect(forwards.flatMap(({ from }) => from)).toEqual(expected);
});

test('the number of rules is bounded, and published ports come first', () => {
  const many = Array.from({ length: 1_000 }, (_, i) => ({ key: `tcp/${i + 1}`, address: ingress }));
  const forwards = portForwards(task, many);
  expect(forwards).toHaveLength(limits.taskSocketsMax + 1);
  expect(forwards[0]?.port).toBe(80);
});

/** Runs the hook for 10 s. Returns the number of checks, and the times at which it wrote rules. */
async function watch(
  tasks: readonly Task[],
  listenersAt: (ms: number) => TaskListener[] | undefined,
): Promise<{ checks: number; writes: number[] }> {
  const clock = new VirtualClock();
  const start = clock.now();
  const seen = { checks: 0, writes: [] as number[] };
  const hook = new ForwardsHook({ clock, log: () => undefined }, () => ({
    async listeners() {
      seen.checks++;
      return listenersAt(clock.now() - start);
    },
    forward: async () => void seen.writes.push(clock.now() - start),
  }));
  await Promise.all(tasks.map((one) => hook.assigned(one)));
  for (await settle(); clock.now() - start < 10_000; await settle()) clock.advance(200);
  hook.close();
  return seen;
}

test('a late listener gets its rules once, also after failed checks', async () => {
  const { writes } = await watch([task], (ms) => {
    if (ms < 1_000) throw new Error('out of memory');
    return ms < 2_000 ? [] : [{ key: 'tcp/80', address: front }];
  });
  expect(writes).toEqual([2_000]);
});

test('checks end with the container, skip services outside stacks, and have a bounded rate', async () => {
  expect((await watch([task], () => undefined)).checks).toBe(1);
  expect((await watch([{ ...task, serviceLabels: {} }], () => [])).checks).toBe(0);
  const many = Array.from({ length: 100 }, (_, i) => ({ ...task, id: `t${i}` }));
  expect((await watch(many, () => [])).checks).toBe(100 + 10 * 20);
});
