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

export function statusText(status: RecoveryStatus, now: number): string {
  const { Backups, NotCovered, Warnings } = status;
  const rows = Backups.map((one) => [
    nameOf(one),
    one.Method ?? '',
    one.Status + (one.Running ? ', running' : ''),
    one.LastBackupAt ? ago(one.LastBackupAt, now) : 'never',
    testText(one, now),
  ]);
  const problems = Backups.flatMap((one) => [
    ...(one.Error ? [`${nameOf(one)}: ${one.Error}`] : []),
    ...(one.LastTest?.Error ? [`${nameOf(one)}, test: ${one.LastTest.Error}`] : []),
  ]);
  return [
    headline(status),
    ...(rows.length > 0
      ? ['', ...columns([['BACKUP', 'METHOD', 'STATUS', 'LAST BACKUP', 'LAST TEST'], ...rows])]
      : []),
    ...section('Problems:', problems),
    ...section(
      'Not covered:',
      columns(
        NotCovered.map(({ Name, Reason, Remedy }) => [
          Name,
          Remedy ? `${Reason}: ${Remedy}` : Reason,
        ]),
      ),
    ),
    ...section('Warnings:', Warnings),
  ]
    .map(printableLine)
    .join('\n');
}
