import { freeSpaceLevelOf } from '../../domain/common/disk-space.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { aborted, timeoutSignal } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/missing.ts';
import { spaceOf } from '../../storage/disk-space.ts';
import { probeWrite } from '../../storage/probe-write.ts';

type Result = Pick<Finding, 'verdict' | 'said' | 'todo'>;

/** The limit in docs/requirements.md. */
const fsyncMsMax = 50;
const timeoutMs = 5_000;
const slowToDo = `managers need at most ${fsyncMsMax} ms, or commands and elections are slow: reduce the load on this disk, or use a faster one`;

/** Checks that the state directory has space and accepts writes. Their latency does not matter on a worker. */
export async function diskFinding(stateDir: string, isWorker: boolean): Promise<Finding> {
  const check = { id: 'disk', of: 'disk' };
  const space = await spaceOf(stateDir).catch(ifMissing(undefined));
  if (space === undefined)
    return { ...check, verdict: 'unknown', said: `${stateDir} does not exist` };
  const available = `${Math.round(space.free / 2 ** 20)} MiB available for ${stateDir}`;
  const spaceLevel = freeSpaceLevelOf(space, 'enough');
  const todo = 'free up disk space: as it runs out, a manager rejects status reports and commands';
  if (spaceLevel === 'none') return { ...check, verdict: 'bad', said: available, todo };
  const write = await timedWrite(stateDir, isWorker).catch(failedWrite);
  const said = `${available}; ${write.said}`;
  return spaceLevel === 'low' && write.verdict !== 'bad'
    ? { ...check, verdict: 'warning', said, todo }
    : { ...check, ...write, said };
}

/** Rates the latency of a write with fsync. It uses the median of three writes, because any disk is occasionally slow. */
async function timedWrite(dir: string, isWorker: boolean): Promise<Result> {
  const times: number[] = [];
  while (times.length < 3) {
    const ms = await Promise.race([probeWrite(dir), aborted(timeoutSignal(timeoutMs))]);
    if (ms === undefined) {
      const said = `a write with fsync takes over ${timeoutMs} ms`;
      return { verdict: 'warning', said, todo: slowToDo };
    }
    times.push(Math.ceil(ms));
  }
  const [, median = 0] = times.sort((a, b) => a - b);
  const said = `a write with fsync takes ${median} ms`;
  return median <= fsyncMsMax || isWorker
    ? { verdict: 'ok', said }
    : { verdict: 'warning', said, todo: slowToDo };
}

function failedWrite({ code, message }: NodeJS.ErrnoException): Result {
  if (code === 'EACCES')
    return { verdict: 'unknown', said: 'writes could not be checked: permission denied' };
  return {
    verdict: 'bad',
    // the rest of the message names the temporary file
    said: `it is not writable (${message.split(',')[0]})`,
    todo: 'check the disk with dmesg and df -i; a read-only file system usually needs fsck and a reboot',
  };
}
