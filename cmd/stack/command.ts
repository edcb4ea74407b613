import { type Command, Option } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';
import { parseTimeoutMs } from '../time-flag.ts';
import type { RemoveOptions } from './remove.ts';

export function addStackCommands(program: Command): void {
  const stack = program.command('stack').description('remove stacks with their data');
  daemonCommand(stack, 'rm <STACK>', 'remove a stack, and optionally its volumes and builds')
    .option('-v, --volumes', 'also delete its volumes, backup jobs, builds and releases')
    .option('-f, --force', 'do not prompt for confirmation')
    .addOption(
      new Option('--timeout <DURATION>', 'maximum time to wait for the nodes to delete the data')
        .argParser(parseTimeoutMs)
        .default(120_000, '2m'),
    )
    .action((name: string, options: RemoveOptions) =>
      runAndExit(async () => (await import('./remove.ts')).removeStack(name, options)),
    );
}
