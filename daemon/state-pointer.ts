import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import { errorText } from '../domain/errors.ts';
import type { Report } from '../lib/report.ts';
import { settings } from './settings.ts';

const defaultStateDir = settings.stateDir.fallback;
const pointer = join(defaultStateDir, 'state-dir');

/** A daemon that was started by hand with its own `--state-dir` is one of several, or a trial, and not the machine's installation. */
const isInstallation = (): boolean =>
  process.env['SYSTEMD_EXEC_PID'] === String(process.pid) ||
  !process.argv.some((word) => word.startsWith('--state-dir'));

/** Tells installers where the state is (`state_obstacle` in deploy/lib.sh). They cannot evaluate every way to configure that. */
export function pointToState(stateDir: string, report: Report): void {
  if (!isInstallation()) return;
  try {
    if (stateDir === defaultStateDir) return rmSync(pointer, { force: true });
    mkdirSync(defaultStateDir, { recursive: true, mode: 0o700 });
    writeFileAtomic.sync(pointer, `${stateDir}\n`, { mode: 0o600 });
  } catch (error) {
    report('state_dir_not_recorded', { error: errorText(error) }, 'warn');
  }
}
