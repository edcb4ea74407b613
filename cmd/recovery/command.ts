import type { Command } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { replaceFlag } from '../../client/new-file.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { formatOption } from '../docker-compat.ts';
import { noTakeSocketFlag, takeSocketOnNewEnginesFlag } from '../install/socket-flags.ts';
import { runAndExit } from '../reporting.ts';
import { timeFlag } from '../time-flag.ts';
import type { RecoveryOptions } from './manage.ts';
import type { RestoreOptions } from '../../workflows/recovery/restore.ts';

const load = () => import('./manage.ts');
const detach = ['-d, --detach', 'do not wait for the backups'] as const;

export function addRecoveryCommands(program: Command): void {
  const recovery = program.command('recovery').description('back up and restore the whole swarm');
  daemonCommand(
    recovery,
    'enable',
    'back up the state, local images and all volumes, now and on a schedule',
  )
    .option(
      '--secret <NAME>',
      'secret with RESTIC_REPOSITORY, RESTIC_PASSWORD and storage credentials',
    )
    .option('-o, --output <FILE>', 'write the recovery file; required the first time')
    .option(...replaceFlag)
    .option('--schedule <CRON>', 'when to back up, in UTC (default: 0 3 * * *)')
    .option('--verify-schedule <CRON>', 'when to test the backups, or "never" (default: 0 5 * * 0)')
    .option('--keep <RULES>', 'retention (default: last=3,daily=7,weekly=4,monthly=6)')
    .option(...detach)
    .action((options: RecoveryOptions) => runAndExit(async () => (await load()).enable(options)));
  daemonCommand(
    recovery,
    'status',
    'show each backup, and what is not covered; exit with 1 if one is overdue or failed',
  )
    .option('--strict', 'also exit with 1 if data is neither covered nor excluded')
    .addOption(formatOption())
    .action((options: RecoveryOptions) => runAndExit(async () => (await load()).status(options)));
  daemonCommand(recovery, 'backup', 'back up everything now')
    .option(...detach)
    .action((options: RecoveryOptions) => runAndExit(async () => (await load()).backUp(options)));
  daemonCommand(recovery, 'disable', 'stop the backups; snapshots and the recovery file stay valid')
    .option('-f, --force', 'do not prompt for confirmation')
    .action((options: RecoveryOptions) => runAndExit(async () => (await load()).disable(options)));
  recovery
    .command('restore')
    .argument('<FILE>', 'the recovery file')
    .argument('<DESTINATION...>', '[USER@]HOST[:PORT]; the user must be root or have sudo access')
    .description('install servers, and restore the swarm with its images and volumes on them')
    .option(
      '--drill',
      'rehearse beside the running swarm, without backups, schedules or outbound access',
    )
    .option('--dry-run', 'only show the plan')
    .option(
      '--map <NODE=DESTINATION>',
      'the server that replaces a lost node; repeatable',
      repeatable,
    )
    .option(
      '--before <TIME>',
      'use the last backups before a relative time (2h, 3d) or timestamp (2026-12-24T18:00)',
      timeFlag,
    )
    .option('--overwrite', 'replace volumes that the servers already have')
    .option('--advertise-addr <IFACE>', 'interface for traffic between nodes')
    .option('-f, --force', 'do not prompt for confirmation')
    .option(...takeSocketOnNewEnginesFlag)
    .option(...noTakeSocketFlag)
    .option('--verbose', "print the installer's full output")
    .action((file: string, destinations: string[], options: RestoreOptions) =>
      runAndExit(async () =>
        (await import('../../workflows/recovery/restore.ts')).restoreSwarm(
          file,
          destinations,
          options,
        ),
      ),
    );
}
