import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import { errorText } from '../domain/common/errors.ts';
import type { Report } from '../lib/report.ts';
import { settings } from './settings.ts';

const defaultStateDir = settings.stateDir.fallback;
const pointer = join(defaultStateDir, 'state-dir');

/** Reports whether this daemon is the machine's installation. One started by hand with `--state-dir` is a trial or one of several. */
const isInstallation = (): boolean =>
  process.env['SYSTEMD_EXEC_PID'] === String(process.pid) ||
  !process.argv.some((word) => word.startsWith('--state-dir'));

/** Records the state directory for installers (`state_obstacle` in deploy/lib.sh), which cannot evaluate every way to configure it. */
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
