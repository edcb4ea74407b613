import type { Command } from 'commander';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import type { DoctorOptions } from './examine.ts';

export function addDoctorCommand(program: Command): void {
  program
    .command('doctor')
    .description('diagnose this node and suggest fixes; exit code 1 if a problem is found')
    .option(...hostFlag)
    .option('--state-dir <DIR>', 'daemon state directory', '/var/lib/natswarm')
    .option('--run-dir <DIR>', 'daemon runtime directory', '/run/natswarm')
    .option('--json', 'print the findings as JSON')
    .action((options: DoctorOptions) =>
      reporting(async () => (await import('./examine.ts')).examine(options)),
    );
}
