import type { Command } from 'commander';
import { reporting } from '../reporting.ts';
import { hasSystemd } from '../../daemon/systemd.ts';
import { dockerSocket, movedSocket } from '../../workflows/socket/engine-place.ts';
import { thisMachine } from '../../workflows/socket/service-manager.ts';
import { returnSocket, takeSocket } from '../../workflows/socket/take-socket.ts';

interface Options {
  readonly takeSocket?: boolean;
  readonly returnSocket?: boolean;
  readonly yes?: boolean;
}

export function addInstallCommand(program: Command): void {
  program
    .command('install')
    .description('take over the default Docker socket, or return it to the Docker Engine')
    .option('--take-socket', `serve ${dockerSocket}, and move the engine to ${movedSocket}`)
    .option('--return-socket', `move the engine back to ${dockerSocket}`)
    .option(
      '-y, --yes',
      'restart the Docker Engine without confirmation, even if containers will stop',
    )
    .action((options: Options) => reporting(() => install(options)));
}

async function install(options: Options): Promise<undefined> {
  if (options.takeSocket === options.returnSocket)
    throw new Error(
      'run either `natswarm install --take-socket` or `natswarm install --return-socket`',
    );
  if (!hasSystemd()) throw new Error(byHand);
  if (process.getuid?.() !== 0) throw new Error('run this as root');
  const machine = thisMachine(options.yes === true);
  const scope = interrupted();
  if (options.returnSocket === true) await returnSocket(machine);
  else await takeSocket(machine, scope);
  return undefined;
}

/** Aborts when the command is interrupted; the command then undoes or completes its work. */
function interrupted(): AbortSignal {
  const scope = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(name, () => scope.abort(new Error('interrupted')));
  return scope.signal;
}

const byHand = `systemd was not found, so nothing was changed. Start these in this order instead:
  natswarm hold-socket
  dockerd --host unix://${movedSocket}
  natswarm daemon --engine unix://${movedSocket}`;
