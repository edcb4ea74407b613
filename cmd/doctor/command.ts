import type { Command } from 'commander';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import type { DoctorOptions } from './examine.ts';

export function addDoctorCommand(program: Command): void {
  program
    .command('doctor')
    .description('check this node and suggest fixes; exits with 1 if there is a problem')
    .option(...hostFlag)
    .option('--state-dir <DIR>', 'state directory of the daemon', '/var/lib/natswarm')
    .option('--run-dir <DIR>', 'run directory of the daemon', '/run/natswarm')
    .option('--json', 'print the findings as JSON')
    .action((options: DoctorOptions) =>
      reporting(async () => (await import('./examine.ts')).examine(options)),
    );
}
