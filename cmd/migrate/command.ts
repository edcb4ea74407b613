import type { Command } from 'commander';
import { hostFlag } from '../client/host.ts';
import { replaceFlag } from '../new-file.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { reporting } from '../reporting.ts';
import { fromFlag, newHostFlag } from './ask.ts';
import type { ExportOptions, FromOptions, SwitchOptions } from './run.ts';

/** What the commands do, loaded by the one that runs. */
const load = () => import('./run.ts');

const onceFlag = [
  '--once <SERVICE>',
  'never runs in both swarms at a time, as services with volumes do not; may be repeated',
  repeatable,
] as const;

/** `natswarm migrate`: from a Docker Swarm to natswarm, node by node. */
export function addMigrateCommand(program: Command): void {
  const migrate = program
    .command('migrate')
    .description('move a running Docker Swarm to natswarm, node by node')
    .addHelpText(
      'after',
      '\nIn this order: plan and export on a manager of the old swarm, then switch on one node after the other.',
    );
  migrate
    .command('plan')
    .description('show what would be moved and what would be down meanwhile; changes nothing')
    .option(...fromFlag)
    .option(...onceFlag)
    .action((options: FromOptions) => reporting(async () => (await load()).planMigration(options)));
  migrate
    .command('export <DIR>')
    .description(
      'save the swarm to a folder, and pin services with volumes to their nodes; run on a manager',
    )
    .option(...fromFlag)
    .option(...onceFlag)
    .option('--no-secrets', 'without the content of secrets, which a task reads for a moment')
    .option('--leave-out', 'without what natswarm refuses')
    .option(...replaceFlag)
    .action((dir: string, options: ExportOptions) =>
      reporting(async () => (await load()).exportTo(dir, options)),
    );
  migrate
    .command('switch [DIR]')
    .description(
      'move this node to the new swarm; the first node creates it from DIR, others join it',
    )
    .option(...fromFlag)
    .option(...newHostFlag)
    .option('--join <ADDRESS:PORT>', 'a manager of the new swarm')
    .option('--token-file <FILE>', 'its join token; - reads standard input', '-')
    .option('--advertise-addr <ADDRESS>', 'address that other nodes use (default: as before)')
    .option('--data-path-addr <ADDRESS>', 'address for overlay traffic (default: as before)')
    .option('--force', 'even if nodes of the old swarm are left without a manager')
    .action((dir: string | undefined, options: SwitchOptions) =>
      reporting(async () => (await load()).switchHere(dir, options)),
    );
  migrate
    .command('import <DIR>')
    .description('create what is in an export and missing in this swarm; can be repeated')
    .option(...hostFlag)
    .option('--no-wait', 'do not wait for nodes that have not joined yet, to label them')
    .action((dir: string, options: { readonly host?: string; readonly wait: boolean }) =>
      reporting(async () => (await load()).importFrom(dir, options)),
    );
}
