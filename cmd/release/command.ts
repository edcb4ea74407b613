import { type Command, InvalidArgumentError, Option } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { formatOption } from '../docker-compat.ts';
import { runAndExit } from '../reporting.ts';
import { parseTimeoutMs } from '../time-flag.ts';
import type { ReleaseOptions } from './run.ts';

type Optional = number | undefined;
const load = () => import('./run.ts');

function numberIn(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('expected a number from "natswarm release ls"');
}

export function addReleaseCommands(program: Command): void {
  const release = program
    .command('release')
    .description('list, compare and restore the deploys of stacks');
  daemonCommand(release, 'ls [STACK]', 'list the releases of stacks, and their drift')
    .addOption(formatOption())
    .action((stack: string | undefined, options: ReleaseOptions) =>
      runAndExit(async () => (await load()).list(stack, options)),
    );
  daemonCommand(release, 'diff <STACK>', 'compare two releases, or one with the stack as it is now')
    .argument('[FROM]', 'default: the current release', numberIn)
    .argument('[TO]', 'default: the stack as it is now', numberIn)
    .addOption(formatOption())
    .action((stack: string, from: Optional, to: Optional, options: ReleaseOptions) =>
      runAndExit(async () => (await load()).diff({ id: stack, from, to }, options)),
    );
  daemonCommand(release, 'rollback <STACK>', 'restore an earlier release, as a new one')
    .argument('[RELEASE]', 'default: the previous good release', numberIn)
    .option('--dry-run', 'only run the checks and show the plan')
    .option('--ignore-images', 'do not check or fetch the images first')
    .option('-f, --force', 'do not prompt for confirmation on a terminal')
    .option('-d, --detach', 'exit without waiting for services to converge')
    .addOption(
      new Option('--timeout <DURATION>', 'maximum time to wait for services to converge')
        .argParser(parseTimeoutMs)
        .default(600_000, '10m'),
    )
    .action((stack: string, to: Optional, options: ReleaseOptions) =>
      runAndExit(async () => (await load()).rollback(stack, to, options)),
    );
}
