import { type Command, Option } from 'commander';
import { daemonCommand, hostFlag } from '../../client/host.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { formatOption } from '../docker-compat.ts';
import { noTakeSocketFlag, takeSocketOnNewEnginesFlag } from '../install/socket-flags.ts';
import { runAndExit } from '../reporting.ts';
import { parseTimeoutMs, parseWaitMs } from '../time-flag.ts';
import type { AddOptions } from '../../workflows/node/add.ts';
import type { DfOptions } from './df.ts';
import type { RebootOptions } from '../../workflows/node/reboot.ts';
import type { RetireOptions } from '../../workflows/node/retire.ts';
import type { UpgradeOptions } from '../../workflows/node/upgrade.ts';

const verboseFlag = ['--verbose', "print the installer's full output"] as const;

const trustOption = (): Option =>
  new Option(
    '--trust <DESTINATION>',
    'record this SSH destination and send it passwords without confirmation; repeatable',
  ).argParser(repeatable);

const withMaintenanceOptions = (command: Command): Command =>
  command
    .option('--dry-run', 'only run the checks and show the plan')
    .addOption(
      new Option('--timeout <DURATION>', 'maximum time to wait for tasks in each step')
        .argParser(parseTimeoutMs)
        .default(600_000, '10m'),
    )
    .addOption(
      new Option(
        '--job-timeout <DURATION>',
        "maximum time to wait for a node's running jobs; 0 stops them at once",
      )
        .argParser(parseWaitMs)
        .default(600_000, '10m'),
    )
    .addOption(trustOption())
    .option(...hostFlag);

function addMaintenanceCommands(node: Command): void {
  daemonCommand(node, 'df', "show the free space and inodes of each engine's data directory")
    .addOption(formatOption())
    .action((options: DfOptions) =>
      runAndExit(async () => (await import('./df.ts')).listDisks(options)),
    );
  withMaintenanceOptions(node.command('reboot'))
    .argument('[NODE...]', 'node ID or hostname')
    .description('reboot nodes one at a time, after moving or stopping their tasks')
    .option('--all', 'reboot all nodes')
    .action((nodes: string[], options: RebootOptions) =>
      runAndExit(async () =>
        (await import('../../workflows/node/reboot.ts')).rebootNodes(nodes, options),
      ),
    );
  withMaintenanceOptions(node.command('retire'))
    .argument('<NODE>', 'node ID or hostname')
    .description("move a node's volumes, images and tasks away, and remove it")
    .option(
      '--abandon <NAME>',
      'path or volume whose data may be left behind; repeatable',
      repeatable,
    )
    .option('-f, --force', 'do not prompt for confirmation')
    .action((name: string, options: RetireOptions) =>
      runAndExit(async () =>
        (await import('../../workflows/node/retire.ts')).retireNode(name, options),
      ),
    );
}

export function addNodeCommands(program: Command): void {
  const node = program
    .command('node')
    .description('add, upgrade, reboot and retire nodes over SSH')
    .addHelpText('after', '\nUse "docker node" to list, update and remove nodes.');
  node
    .command('add')
    .argument('<DESTINATION...>', '[USER@]HOST[:PORT]; the user must be root or have sudo access')
    .description('install this version of natswarm on servers and join them to the swarm')
    .addOption(
      new Option(
        '--init',
        'create a swarm on the first server, and switch to a Docker context for it',
      ).conflicts(['host', 'context']),
    )
    .option('--encrypt', 'with --init: encrypt all overlay traffic (default for a new swarm)')
    .option('--no-encrypt', 'with --init: do not encrypt overlay traffic')
    .option('--manager', 'join as managers instead of workers')
    .option('--advertise-addr <ADDR|IFACE>', 'address or interface for traffic between nodes')
    .option(...takeSocketOnNewEnginesFlag)
    .option(...noTakeSocketFlag)
    .option(...verboseFlag)
    .option(...hostFlag)
    .action((destinations: string[], options: AddOptions) =>
      runAndExit(async () =>
        (await import('../../workflows/node/add.ts')).addNodes(destinations, options),
      ),
    );
  node
    .command('upgrade')
    .argument('[NODE...]', 'node ID or hostname (default: all nodes)')
    .description('upgrade nodes to this version of natswarm, one at a time')
    .option('--reinstall', 'include nodes that already run this version')
    .option('--encrypt', 'encrypt all overlay traffic afterwards, without a prompt')
    .option('--no-encrypt', 'keep an unencrypted swarm unencrypted, and store that choice')
    .option('-f, --force', 'do not prompt for dormant firewall rules or for encryption')
    .addOption(trustOption())
    .option(...verboseFlag)
    .option(...hostFlag)
    .action((nodes: string[], options: UpgradeOptions) =>
      runAndExit(async () =>
        (await import('../../workflows/node/upgrade.ts')).upgradeNodes(nodes, options),
      ),
    );
  addMaintenanceCommands(node);
}
