import type { Command } from 'commander';
import { askDaemon } from '../client/ask-daemon.ts';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';

export function addFollowCommand(program: Command): void {
  program
    .command('follow')
    .description('recover a diverged manager by resynchronizing its state from the other managers')
    .option(...hostFlag)
    .action(({ host }: { readonly host?: string }) =>
      reporting(async () => {
        await askDaemon(host, '/natswarm/log/follow', 'POST');
        return 'This manager’s state was set aside. It will resynchronize from the other managers.';
      }),
    );
}
