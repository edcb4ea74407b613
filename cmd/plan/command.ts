import type { Command } from 'commander';
import { hostFlag } from '../../client/host.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { runAndExit } from '../reporting.ts';
import { pruneOption, resolveImageOption } from '../compose/options.ts';
import type { PlanOptions } from './run.ts';

/** Adds `natswarm plan`, which previews what `docker stack deploy` would change. */
export function addPlanCommand(program: Command): void {
  program
    .command('plan <STACK>')
    .description('preview the changes that docker stack deploy would make')
    .requiredOption(
      '-c, --compose-file <FILE>',
      'stack file (repeatable); - reads standard input',
      repeatable,
    )
    .addOption(pruneOption())
    .addOption(resolveImageOption())
    .option(...hostFlag)
    .addHelpText(
      'after',
      '\nMarks objects as created (+), changed (~), removed (-) or rejected (!).\nA secret whose value could not be compared is unknown (?). Requires the docker CLI.\nExit code: 0 for no changes, 2 for pending or unknown changes, 1 on error.',
    )
    .action((stack: string, options: PlanOptions) =>
      runAndExit(async () => (await import('./run.ts')).plan(stack, options)),
    );
}
