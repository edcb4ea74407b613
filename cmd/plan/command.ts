import type { Command } from 'commander';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import { pruneOption, resolveImageOption } from '../stack-deploy.ts';
import type { PlanOptions } from './run.ts';

/** `natswarm plan`: what `docker stack deploy` would change. */
export function addPlanCommand(program: Command): void {
  program
    .command('plan <STACK>')
    .description('show what docker stack deploy would change, and change nothing')
    .requiredOption(
      '-c, --compose-file <FILE>',
      'stack file (repeatable); - reads standard input',
      (file: string, others?: readonly string[]) => [...(others ?? []), file],
    )
    .addOption(pruneOption())
    .addOption(resolveImageOption())
    .option(...hostFlag)
    .addHelpText(
      'after',
      '\nExit code: 0 when nothing would change, 2 when something would, 1 for an error.',
    )
    .action((stack: string, options: PlanOptions) =>
      reporting(async () => (await import('./run.ts')).plan(stack, options)),
    );
}
