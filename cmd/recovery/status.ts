import { duration } from '../../dashboard/model/words.ts';
import type { RecoveryStatus } from '../../domain/model/api-recovery.ts';
import { printableLine } from '../../domain/common/printable.ts';
import type { BackupStatus } from '../../domain/monitoring/problems/recovery-status.ts';
import { counted } from '../../domain/common/words.ts';
import { columns, section } from '../../lib/columns.ts';

const ago = (time: string, now: number): string =>
  `${duration(Math.max(0, now - Date.parse(time)))} ago`;

function nameOf({ Kind, Name, Images = [] }: BackupStatus): string {
  if (Kind === 'volume') return `volume ${Name}`;
  return Kind === 'state' ? 'swarm state' : counted(Images.length, 'local image');
}

function testText({ LastTest }: BackupStatus, now: number): string {
  if (LastTest === undefined) return 'never';
  const { At, Level, Error: error } = LastTest;
  const result = error === undefined ? `${Level} passed` : 'FAILED';
  return `${result}, ${ago(At, now)}`;
}

function headline({ Enabled, Drill, Settings }: RecoveryStatus): string {
  if (Drill) return 'This swarm is a drill. It makes no backups.';
  if (!Enabled || Settings === undefined)
    return 'Recovery is not enabled. Run "natswarm recovery enable --secret NAME --output recovery.json".';
  return `Backups: ${Settings.Schedule} (UTC), with secret ${Settings.Secret}. Tests: ${Settings.VerifySchedule}.`;
}

/** Renders the report of `natswarm recovery status`: the schedules, a table of the backups, their problems, and the data without one. */
export function statusText(status: RecoveryStatus, now: number): string {
  const { Backups, NotCovered, Warnings } = status;
  const rows = Backups.map((one) => [
    nameOf(one),
    one.Method ?? '',
    one.Status + (one.Running ? ', running' : ''),
    one.LastBackupAt ? ago(one.LastBackupAt, now) : 'never',
    testText(one, now),
  ]);
  const titles = ['BACKUP', 'METHOD', 'STATUS', 'LAST BACKUP', 'LAST TEST'];
  const table = rows.length > 0 ? ['', ...columns([titles, ...rows])] : [];
  const uncoveredRows = NotCovered.map(({ Name, Reason, Remedy }) => [
    Name,
    Remedy ? `${Reason}: ${Remedy}` : Reason,
  ]);
  const lines = [
    headline(status),
    ...table,
    ...section('Problems:', Backups.flatMap(problemsOf)),
    ...section('Not covered:', columns(uncoveredRows)),
    ...section('Warnings:', Warnings),
  ];
  return lines.map(printableLine).join('\n');
}

/** Returns the errors of a backup and of its last test. */
function problemsOf(backup: BackupStatus): readonly string[] {
  const problems: string[] = [];
  if (backup.Error) problems.push(`${nameOf(backup)}: ${backup.Error}`);
  if (backup.LastTest?.Error) problems.push(`${nameOf(backup)}, test: ${backup.LastTest.Error}`);
  return problems;
}
