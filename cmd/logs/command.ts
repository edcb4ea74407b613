import { type Command, InvalidArgumentError } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';
import { timeFlag } from '../time-flag.ts';
import type { LogFlags } from './flags.ts';

export function addLogsCommand(program: Command): void {
  daemonCommand(
    program,
    'logs <STACK|SERVICE|TASK...>',
    'show the merged logs of stacks, services or tasks (manager only)',
  )
    .option(
      '--since <TIME>',
      'show lines since a relative time (90s, 2h, 3d) or timestamp (2026-12-24T18:00)',
      timeFlag,
    )
    .option('--until <TIME>', 'show lines before this time', timeFlag)
    .option('-n, --tail <LINES>', 'show only the last merged lines (default: all)', tailFlag)
    .option('-f, --follow', 'continue with new lines, also of new tasks and services')
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      `
TASK is a task's ID or name, or SERVICE.SLOT for all tasks of one replica.
Lines are sorted by the nodes' clocks, and all are printed to stdout.
Exits with 1 if a log could not be read, after printing the others.`,
    )
    .action((words: string[], flags: LogFlags) =>
      runAndExit(async () => (await import('./run.ts')).showLogs(words, flags)),
    );
}

function tailFlag(text: string): number {
  if (text === 'all') return Number.POSITIVE_INFINITY;
  if (/^\d+$/.test(text)) return Number(text);
  throw new InvalidArgumentError('expected a number of lines, or "all".');
}
