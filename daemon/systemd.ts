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

/** Reports whether systemd manages this machine, using the test of sd_booted(3). */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Reports whether systemd is shutting this machine down. Without systemd, as in a container, it returns false and runs nothing. */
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
