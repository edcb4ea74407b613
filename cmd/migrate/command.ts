import type { Command } from 'commander';
import { daemonCommand, hostFlag } from '../../client/host.ts';
import { replaceFlag } from '../../client/new-file.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { noTakeSocketFlag, takeSocketFlag } from '../install/socket-flags.ts';
import { runAndExit } from '../reporting.ts';
import { fromFlag, newHostFlag } from './flags.ts';
import type { ExportOptions, FromOptions, SwitchOptions } from '../../workflows/migrate/run.ts';

/** Loads the commands' implementation on demand. */
const load = () => import('../../workflows/migrate/run.ts');

const onceFlag = [
  '--once <SERVICE>',
  'never run this service in both swarms at once; implied for services with volumes (repeatable)',
  repeatable,
] as const;

/** Adds `natswarm migrate`, which moves a Docker Swarm to natswarm node by node. */
export function addMigrateCommand(program: Command): void {
  const migrate = program
    .command('migrate')
    .description('migrate a running Docker Swarm to natswarm, node by node')
    .addHelpText(
      'after',
      '\nRun plan and export on a manager of the old swarm, then run switch on each node in turn.',
    );
  migrate
    .command('plan')
    .description('preview the migration and its expected downtime')
    .option(...fromFlag)
    .option(...onceFlag)
    .action((options: FromOptions) =>
      runAndExit(async () => (await load()).planMigration(options)),
    );
  migrate
    .command('export <DIR>')
    .description(
      'export the swarm to DIR and pin services with volumes to their nodes (manager only)',
    )
    .option(...fromFlag)
    .option(...onceFlag)
    .option('--no-secrets', 'do not export secret values, which requires a temporary task')
    .option('--leave-out', 'skip anything that natswarm does not support')
    .option(...replaceFlag)
    .action((dir: string, options: ExportOptions) =>
      runAndExit(async () => (await load()).exportTo(dir, options)),
    );
  migrate
    .command('switch [DIR]')
    .description(
      'move this node to the new swarm; the first node creates it from DIR, others join it',
    )
    .option(...fromFlag)
    .option(hostFlag[0], newHostFlag[1])
    .option('--join <ADDRESS:PORT>', 'address of a manager in the new swarm')
    .option('--token-file <FILE>', 'file containing the join token; - reads standard input', '-')
    .option('--advertise-addr <ADDRESS>', 'address advertised to other nodes (default: unchanged)')
    .option('--data-path-addr <ADDRESS>', 'address for overlay traffic (default: unchanged)')
    .option(...takeSocketFlag('if a service in DIR mounts it'))
    .option(...noTakeSocketFlag)
    .option('--no-encrypt', 'create or join a swarm that does not encrypt overlay traffic')
    .option('--force', 'switch even if this leaves the old swarm without a manager')
    .action((dir: string | undefined, options: SwitchOptions) =>
      runAndExit(async () => (await load()).switchHere(dir, options)),
    );
  daemonCommand(
    migrate,
    'import <DIR>',
    'create the exported objects that are missing from this swarm; safe to rerun',
  )
    .option('--no-wait', 'do not wait for the remaining nodes to join and receive their labels')
    .action((dir: string, options: { readonly host?: string; readonly wait: boolean }) =>
      runAndExit(async () => (await load()).importFrom(dir, options)),
    );
}
