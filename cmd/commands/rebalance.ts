import type { Command } from 'commander';
import { operationsAt } from '../../client/client.ts';
import { columns } from '../../lib/columns.ts';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';

interface Options {
  readonly host?: string;
  readonly dryRun?: boolean;
}

export function addRebalanceCommand(program: Command): void {
  daemonCommand(
    program,
    'rebalance [SERVICE...]',
    'redistribute tasks, for example after adding a node (manager only)',
  )
    .option('--dry-run', 'only show which tasks would move')
    .addHelpText(
      'after',
      `
Moves only tasks for which a better node is available, following each service’s
update policy. Services with an update in progress are skipped.`,
    )
    .action((services: string[], options: Options) =>
      runAndExit(() => rebalance(services, options)),
    );
}

async function rebalance(services: string[], { host, dryRun }: Options): Promise<string> {
  const { Moves, Refused } = await operationsAt(host)('service.rebalance', { services, dryRun });
  const refused = Refused.map(({ Service, Reason }) => `${Service}: not moved: ${Reason}`);
  if (Moves.length === 0) return [...refused, 'Nothing to move.'].join('\n');
  const rows = Moves.map(({ Task, From, To }) => [Task, From, To]);
  const end = dryRun
    ? 'Nothing was moved (--dry-run).'
    : 'Tasks are moved according to each service’s update policy. Run "docker service ps" to check progress.';
  return [...columns([['TASK', 'FROM', 'TO'], ...rows]), ...refused, end].join('\n');
}
