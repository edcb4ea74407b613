import type { Command } from 'commander';
import { holdSocket } from '../../api/listeners/hold-socket.ts';
import { socketPathOf } from '../../api/listeners/listen.ts';
import { errorText } from '../../domain/common/errors.ts';
import { dockerSocket } from '../../domain/spec/docker-socket.ts';

export function addHoldSocketCommand(program: Command): void {
  program
    .command('hold-socket')
    .description('keep the Docker socket open across daemon restarts on hosts without systemd')
    .option('--socket <PATH>', 'socket to hold', dockerSocket)
    .option('--daemon <PATH>', 'natswarm daemon socket', '/run/natswarm.sock')
    .action(async ({ socket, daemon }: { readonly socket: string; readonly daemon: string }) => {
      try {
        if (socketPathOf(socket) === socketPathOf(daemon))
          throw new Error(
            `cannot forward ${socket} to itself; specify the daemon socket with --daemon`,
          );
        await holdSocket(socketPathOf(socket), socketPathOf(daemon));
        process.stdout.write(`holding ${socket} for the daemon at ${daemon}\n`);
      } catch (error) {
        program.error(`natswarm: ${errorText(error)}`);
      }
    });
}
