import type { Command } from 'commander';
import { addDaemonOptions } from '../../daemon/config.ts';
import { daemonCommand } from '../../client/host.ts';
import { replaceFlag } from '../../client/new-file.ts';
import { runAndExit } from '../reporting.ts';
import type { BackupOptions, RestoreOptions } from './run.ts';

const keyFileHelp = 'file containing the backup key';

export function addBackupCommands(program: Command): void {
  daemonCommand(
    program,
    'backup <FILE>',
    'back up the swarm state to an encrypted file (manager only)',
  )
    .option(
      '--key-file <FILE>',
      `${keyFileHelp}; created if missing (default: generate and print a key)`,
    )
    .option(...replaceFlag)
    .action((file: string, options: BackupOptions) =>
      runAndExit(async () => (await import('./run.ts')).backup(file, options)),
    );
  addDaemonOptions(
    program
      .command('restore <FILE>')
      .description(
        'restore a swarm from a backup, with this host as its only manager; stop the daemon first',
      )
      .option('--key-file <FILE>', `${keyFileHelp} (default: prompt for the key)`),
  )
    .addHelpText(
      'after',
      '\nAccepts the daemon’s options. After restoring, start the daemon with the same values.',
    )
    .action((file: string, options: RestoreOptions, command: Command) =>
      runAndExit(async () => (await import('./run.ts')).restore(file, options, command)),
    );
}
