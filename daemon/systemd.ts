import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';

const limitMs = 1_000;

/** Whether systemd manages this machine, as sd_booted(3) finds out. */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Whether systemd is shutting this machine down. False without systemd, as in a container, and then no program is started. */
export const isShuttingDown = (
  systemctl = 'systemctl',
  isManaged = hasSystemd(),
): Promise<boolean> =>
  new Promise((resolve) => {
    if (!isManaged) return resolve(false);
    execFile(systemctl, ['is-system-running'], { timeout: limitMs }, (_, stdout) =>
      resolve(stdout.trim() === 'stopping'),
    );
  });
