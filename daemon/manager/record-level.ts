import type { Manager } from '../../actors/manager/manager.ts';
import { errorText } from '../../domain/common/errors.ts';
import { levelOf } from '../../domain/store/format/levels.ts';
import type { Report } from '../../lib/report.ts';
import type { NodeFiles } from '../node/node-files.ts';

/** Keeps the swarm's feature level in a file, so that installers can refuse a version that cannot read this manager's state. */
export function recordLevel(
  manager: Pick<Manager, 'view' | 'watch'>,
  files: Pick<NodeFiles, 'writeLevel'>,
  supported: number,
  report: Report,
): void {
  let recorded: number | undefined;
  const record = (level: number): void => {
    // a version that is too old must not name itself as the one to install
    if (level === recorded || level > supported) return;
    try {
      files.writeLevel(level);
      recorded = level;
    } catch (error) {
      // a manager must start on a full disk; the next change of the swarm's settings tries again
      report('level_not_recorded', { error: errorText(error) }, 'warn');
    }
  };
  const cluster = manager.view().cluster();
  if (cluster !== undefined) record(levelOf(cluster));
  manager.watch((applied) => {
    for (const { kind, after } of applied) if (kind === 'cluster') record(levelOf(after));
  });
}
