import type { Command } from 'commander';
import { addDaemonOptions } from '../../daemon/config.ts';
import { hostFlag } from '../client/host.ts';
import { replaceFlag } from '../new-file.ts';
import { reporting } from '../reporting.ts';
import type { BackupOptions, RestoreOptions } from './run.ts';

const keyFileHelp = 'file with the key of the backup';

export function addBackupCommands(program: Command): void {
  program
    .command('backup <FILE>')
    .description('save the state of the swarm to an encrypted file; run on a manager')
    .option(...hostFlag)
    .option('--key-file <FILE>', `${keyFileHelp}; created if missing (default: a new key, shown)`)
    .option(...replaceFlag)
    .action((file: string, options: BackupOptions) =>
      reporting(async () => (await import('./run.ts')).backup(file, options)),
    );
  addDaemonOptions(
    program
      .command('restore <FILE>')
      .description(
        'restore a swarm from a backup, with this host as its only manager; stop the daemon first',
      )
      .option('--key-file <FILE>', `${keyFileHelp} (default: you are asked)`),
  )
    .addHelpText(
      'after',
      '\nThe settings are the daemon’s: start it afterwards with the same ones.',
    )
    .action((file: string, options: RestoreOptions, command: Command) =>
      reporting(async () => (await import('./run.ts')).restore(file, options, command)),
    );
}
