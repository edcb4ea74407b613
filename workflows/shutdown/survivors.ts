/**
 * Stops the containers that outlive their engine in a shutdown, with their own stop signal and grace period. That happens if the engine
 * was stopped earlier, or has `live-restore` on its command line, where a reload cannot change it.
 */
import { readFileSync } from 'node:fs';
import { poll } from '../../client/wait.ts';
import { readExitRecord, writeExitRecord } from '../../daemon/exit-record.ts';
import { addInterruptions } from '../../domain/orchestration/sessions/interruption.ts';
import { runProcess } from '../../lib/process.ts';
import { storedList } from '../../storage/stored-list.ts';

type Survivor = Readonly<Record<'id' | 'pid' | 'signal' | 'graceSeconds', string>>;

export interface InspectedContainer {
  readonly Id: string;
  readonly State: { readonly Pid: number };
  /** A negative timeout is unlimited. */
  readonly Config: { readonly StopSignal?: string; readonly StopTimeout?: number };
}

const survivors = storedList<Survivor>('/run/natswarm-survivors.json');

export function rememberSurvivors(containers: readonly InspectedContainer[]): void {
  survivors.write(
    containers.map(({ Id, State, Config }) => {
      const { StopSignal = 'SIGTERM', StopTimeout = 10 } = Config;
      return { id: Id, pid: `${State.Pid}`, signal: StopSignal, graceSeconds: `${StopTimeout}` };
    }),
  );
}

/** Stops the remembered containers in parallel, and records that they were interrupted. */
export async function stopSurvivors(): Promise<void> {
  const running = survivors.read().filter(isRunning);
  if (running.length === 0) return;
  const ids = running.map(({ id }) => id);
  try {
    writeExitRecord(addInterruptions(readExitRecord(), ids));
  } finally {
    // A full disk must not prevent a clean stop.
    await Promise.all(running.map(stop));
  }
}

/** Reports whether the container's process still runs. Its cgroup proves that the process ID has not been reused. */
function isRunning({ id, pid }: Survivor): boolean {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(id);
  } catch {
    return false;
  }
}

async function stop(survivor: Survivor): Promise<void> {
  // Unlike Node.js, bash knows the real-time signals, which images with systemd use.
  const send = (signal: string): Promise<unknown> =>
    runProcess(['bash', '--norc', '-c', 'kill -s "$0" "$1"', signal, survivor.pid]);
  const graceMs = Number(survivor.graceSeconds) * 1_000;
  const deadline = graceMs < 0 ? Infinity : performance.now() + graceMs;
  await send(survivor.signal);
  await poll(async () => !isRunning(survivor) || performance.now() >= deadline || undefined, 100);
  if (isRunning(survivor)) await send('SIGKILL');
}
