import { expect, test } from '@jest/globals';
import { usageOf } from '../../../engine/docker-facts.ts';

test.each([
  ['cgroup v2', { inactive_file: 30 }, 70, 70],
  ['cgroup v1', { inactive_file: 30, total_inactive_file: 30 }, 70, 70],
  ['cgroup v1 with child cgroups', { inactive_file: 10, total_inactive_file: 30 }, 70, 90],
  ['no cache statistics', {}, 100, 100],
])('memory with %s, in docker stats and for autoscaling', (_, stats, shown, scaledBy) => {
  const { memoryBytes, statsMemoryBytes = memoryBytes } = usageOf({
    read: '2026-12-24T18:00:00Z',
    cpu_stats: { cpu_usage: { total_usage: 1e9 } },
    memory_stats: { usage: 100, stats },
  } as never);
  expect([statsMemoryBytes, memoryBytes]).toEqual([shown, scaledBy]);
});
