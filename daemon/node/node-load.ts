import { readFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import type { NodeLoad } from '../../bus/protocol.ts';
import { spaceOf } from '../../storage/disk-space.ts';

interface CpuTimes {
  readonly busy: number;
  readonly all: number;
}

function cpuTimes(): CpuTimes {
  let [busy, all] = [0, 0];
  for (const { times } of cpus()) {
    const sum = times.user + times.nice + times.sys + times.idle + times.irq;
    busy += sum - times.idle;
    all += sum;
  }
  return { busy, all };
}

/** Returns the used share of memory from /proc/meminfo. As in `free`, reclaimable caches count as available. */
function memoryIn(text: string): number {
  const [total = 0, available = 0] = ['MemTotal', 'MemAvailable'].map((name) =>
    // oxlint-disable-next-line regex/linear-time -- both names are plain words, and the input is /proc/meminfo
    Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? 0),
  );
  return shareOf(total - available, total);
}

const shareOf = (used: number, all: number): number =>
  all > 0 ? Math.round(Math.min(1, Math.max(0, used / all)) * 1_000) / 1_000 : 0;

/** Returns a function that samples this machine's utilization. The CPU share is averaged since the previous call. */
export function loadReader(stateDir: string): () => Promise<NodeLoad> {
  let last = cpuTimes();
  return async () => {
    const now = cpuTimes();
    const cpu = shareOf(now.busy - last.busy, now.all - last.all);
    last = now;
    const [memory, disk] = await Promise.all([
      readFile('/proc/meminfo', 'utf8'),
      spaceOf(stateDir),
    ]);
    return { cpu, memory: memoryIn(memory), disk: shareOf(disk.size - disk.free, disk.size) };
  };
}
