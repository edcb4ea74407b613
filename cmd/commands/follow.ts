import type { Command } from 'commander';
import { askDaemon } from '../client/ask-daemon.ts';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';

export function addFollowCommand(program: Command): void {
  program
    .command('follow')
    .description(
      'recover a manager that has diverged: set its state aside and copy that of the other managers',
    )
    .option(...hostFlag)
    .action(({ host }: { readonly host?: string }) =>
      reporting(async () => {
        await askDaemon(host, '/natswarm/log/follow', 'POST');
        return 'The state of this manager is set aside; it gets the state from the other managers.';
      }),
    );
}
