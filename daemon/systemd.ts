import { existsSync } from 'node:fs';
import { runProcess } from '../lib/process.ts';

const limitMs = 1_000;

/** Whether systemd manages this machine, as sd_booted(3) finds out. */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Whether systemd is shutting this machine down. False without systemd, as in a container, and then no program is started. */
export const isShuttingDown = async (
  systemctl = 'systemctl',
  isManaged = hasSystemd(),
): Promise<boolean> =>
  isManaged &&
  runProcess([systemctl, 'is-system-running'], { timeoutMs: limitMs }).then(
    ({ stdout }) => stdout.trim() === 'stopping',
    () => false,
  );
