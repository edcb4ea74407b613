import type { Command } from 'commander';
import { requestDaemon } from '../../client/daemon-request.ts';
import { daemonCommand, hostFrom } from '../../client/host.ts';
import { isSsh } from '../../client/ssh-address.ts';
import { runAndExit } from '../reporting.ts';

export function addFollowCommand(program: Command): void {
  daemonCommand(
    program,
    'follow',
    'recover a diverged manager by resynchronizing its state from the other managers',
  ).action(({ host }: { readonly host?: string }) =>
    runAndExit(async () => {
      // an explicit host prevents failover, which would discard the state of another manager
      const { url } = hostFrom(host);
      await requestDaemon(isSsh(url) ? url : host, {
        method: 'POST',
        path: '/natswarm/log/follow',
      });
      return 'This manager’s state was set aside. It will resynchronize from the other managers.';
    }),
  );
}
