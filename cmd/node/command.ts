import { type Command, Option } from 'commander';
import { hostFlag } from '../../client/host.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { reporting } from '../reporting.ts';
import type { AddOptions } from './add.ts';
import type { UpgradeOptions } from './upgrade.ts';

const verboseFlag = ['--verbose', "print the installer's full output"] as const;

export function addNodeCommands(program: Command): void {
  const node = program
    .command('node')
    .description('add and upgrade nodes over SSH')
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
    .option('--manager', 'join as managers instead of workers')
    .option('--advertise-addr <ADDR|IFACE>', 'address or interface for traffic between nodes')
    .option(...verboseFlag)
    .option(...hostFlag)
    .action((destinations: string[], options: AddOptions) =>
      reporting(async () => (await import('./add.ts')).addNodes(destinations, options)),
    );
  node
    .command('upgrade')
    .argument('[NODE...]', 'node ID or hostname (default: all nodes)')
    .description('upgrade nodes to this version of natswarm, one at a time')
    .option('--reinstall', 'include nodes that already run this version')
    .option(
      '--trust <DESTINATION>',
      'record this SSH destination and send it passwords without confirmation; repeatable',
      repeatable,
    )
    .option(...verboseFlag)
    .option(...hostFlag)
    .action((nodes: string[], options: UpgradeOptions) =>
      reporting(async () => (await import('./upgrade.ts')).upgradeNodes(nodes, options)),
    );
}
