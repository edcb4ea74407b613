import type { Command } from 'commander';
import { runAndExit } from '../reporting.ts';
import { hasSystemd } from '../../daemon/systemd.ts';
import { dockerSocket, movedSocket } from '../../domain/spec/docker-socket.ts';
import { requireValidDaemonConfig } from '../../workflows/socket/config-checks.ts';
import { enableLiveRestore, keepingContainers } from '../../workflows/socket/live-restore.ts';
import { holdingSignals, thisMachine } from '../../workflows/socket/service-manager.ts';
import { returnSocket, takeSocket } from '../../workflows/socket/take-socket.ts';

interface Options {
  readonly takeSocket?: boolean;
  readonly returnSocket?: boolean;
  readonly keepContainers?: boolean;
  readonly liveRestore?: boolean;
  readonly yes?: boolean;
}

export function addInstallCommand(program: Command): void {
  program
    .command('install')
    .description('take over the default Docker socket, or return it to the Docker Engine')
    .option('--take-socket', `serve ${dockerSocket}, and move the engine to ${movedSocket}`)
    .option('--return-socket', `move the engine back to ${dockerSocket}`)
    .option('--keep-containers', "enable the engine's live-restore for this restart")
    .option('--live-restore', 'enable it permanently, unless daemon.json sets it to false')
    .option(
      '-y, --yes',
      'restart the Docker Engine without confirmation, even if containers will stop',
    )
    .action((options: Options) => runAndExit(() => install(options)));
}

async function install(options: Options): Promise<undefined> {
  if (options.takeSocket === options.returnSocket)
    throw new Error(
      'run either `natswarm install --take-socket` or `natswarm install --return-socket`',
    );
  if (!hasSystemd()) throw new Error(manualSteps);
  if (process.getuid?.() !== 0) throw new Error('run this as root');
  const machine = thisMachine(options.yes === true);
  // A refusal must come before live-restore is changed.
  if (options.takeSocket === true) requireValidDaemonConfig(machine);
  await holdingSignals(async (scope) => {
    const move = (): Promise<void> =>
      options.returnSocket === true ? returnSocket(machine) : takeSocket(machine, scope);
    if (options.liveRestore) await enableLiveRestore(machine);
    await (options.keepContainers ? keepingContainers(machine, move) : move());
  });
  return undefined;
}

const manualSteps = `systemd was not found, so nothing was changed. Start these in this order instead:
  natswarm hold-socket
  dockerd --host unix://${movedSocket}
  natswarm daemon --engine unix://${movedSocket}`;
