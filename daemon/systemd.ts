import { existsSync } from 'node:fs';
import { runProcess } from '../lib/process.ts';

/** The files of deploy/systemd, which installers copy to systemd's directory. */
export const unitFiles: readonly string[] = [
  'natswarm.socket',
  'natswarm.service',
  'natswarm-dns.socket',
  'natswarm-dns.service',
  'natswarm-shutdown.service',
  'natswarm-docker.socket.d/restarts.conf',
  'docker.service.d/zz-natswarm-shutdown.conf',
];

/** Whether systemd manages this machine, as sd_booted(3) finds out. */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Whether systemd is shutting this machine down. False without systemd, as in a container, and then no program is started. */
export const isShuttingDown = async ({
  systemctl = 'systemctl',
  isManaged = hasSystemd(),
  timeoutMs = 1_000,
} = {}): Promise<boolean> =>
  isManaged &&
  runProcess([systemctl, 'is-system-running'], { timeoutMs }).then(
    ({ stdout }) => stdout.trim() === 'stopping',
    () => false,
  );
