import type { Command } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import type { RunFlags } from './run.ts';

export function addRunCommand(program: Command): void {
  daemonCommand(
    program,
    'run <SERVICE> <COMMAND...>',
    "run a command in a new container with a service's settings and data (manager only)",
  )
    .option('-i, --interactive', 'pass on standard input even if it is a terminal')
    .option('-t, --tty', 'allocate a pseudo-terminal')
    .option('--entrypoint <PROGRAM>', "replace the service's entrypoint; '' turns it off")
    .addHelpText(
      'after',
      `
Options go before SERVICE. The container has the service's image, variables,
secrets, mounts and networks, and is removed afterwards. The exit code is the
container's, or 125 if natswarm fails.`,
    )
    .action(async (service: string, command: string[], flags: RunFlags) => {
      const { runInService } = await import('./run.ts');
      await runInService(service, command, flags);
    });
}
