import { type Command, Option } from 'commander';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import type { VolumeOptions } from './options.ts';
import type { VolumeCommand } from './run.ts';

const overwrite = ['--overwrite', 'replace existing data'] as const;
const force = ['-f, --force', 'do not ask for confirmation'] as const;
const target = ['--to <NODE>', 'the target node (default: the volume’s home)'] as const;
const oneCopy = ['--node <NODE>', 'the node of the copy, if there are several'] as const;
const secret = [
  '--secret <NAME>',
  'secret with RESTIC_REPOSITORY, RESTIC_PASSWORD and storage credentials',
] as const;

export function addVolumeCommands(program: Command): void {
  const volume = program
    .command('volume')
    .description('list, move, back up and restore local volumes');
  const add: Add = (verb, argument, description, example) =>
    volume
      .command(`${verb} ${argument}`)
      .description(description)
      .option(...hostFlag)
      .addHelpText('after', `\nExample:\n  natswarm volume ${verb} ${example}`)
      .action((name: string | undefined, options: VolumeOptions) =>
        reporting(async () =>
          (await import('./run.ts')).runVolumeCommand(verb, name ?? '', options),
        ),
      );
  add('ls', '[PREFIX]', 'list volumes with their nodes, users and backups', 'shop_').addOption(
    new Option('--format <FORMAT>', 'output format').choices(['table', 'json']),
  );
  add('move', '[VOLUME]', 'move a volume and its services to another node', 'shop_data --to node2')
    .option('--to <NODE>', 'the target node (default with --from: any node that fits)')
    .option('--from <NODE>', 'the source node; without VOLUME, move all of its volumes')
    .option(...overwrite);
  addBackups(add);
  addRepairs(add);
}

type Add = (verb: VolumeCommand, argument: string, description: string, example: string) => Command;

function addBackups(add: Add): void {
  add(
    'backup',
    '<VOLUME>',
    'back up a volume with restic, now or on a schedule',
    'shop_data --secret restic --stop --schedule @daily',
  )
    .option(...secret)
    .option('--schedule <CRON>', 'run on this schedule (UTC) instead of now')
    .addOption(
      new Option('--stop', 'stop its services while the files are read').conflicts([
        'dump',
        'dumpTar',
      ]),
    )
    .addOption(
      new Option(
        '--dump <COMMAND>',
        'store the output of a command in the service’s container',
      ).conflicts('dumpTar'),
    )
    .option(
      '--dump-tar <COMMAND>',
      'the same for a command that prints the volume as a tar archive',
    )
    .option('--service <NAME>', 'the service that runs the command, if several use the volume')
    .option('--keep <RULES>', 'retention (default: last=3,daily=7,weekly=4,monthly=6)');
  add('restore', '<VOLUME>', 'restore a volume from a backup', 'shop_data --to node2')
    .option(...target)
    .option('--snapshot <ID>', 'a restic snapshot (default: the latest)')
    .option('--source <VOLUME>', 'use the backup of this other volume')
    .option(...secret)
    .option(...overwrite);
  add(
    'export',
    '<VOLUME>',
    'write a volume to standard output as a tar archive',
    'shop_data > data.tar',
  )
    .option('--live', 'allow running containers; the archive may be inconsistent')
    .option(...oneCopy);
  add(
    'import',
    '<VOLUME>',
    'fill a volume from a tar archive on standard input',
    'shop_data --to node2 < data.tar',
  )
    .option(...target)
    .option(...overwrite);
}

function addRepairs(add: Add): void {
  add('cancel', '<VOLUME>', 'cancel a move, restore or import', 'shop_data');
  add(
    'adopt',
    '<VOLUME>',
    'make one node’s copy the home of a volume',
    'shop_data --node node2',
  ).requiredOption('--node <NODE>', 'the node with the copy');
  add('release', '<VOLUME>', 'give up lost data, and start on an empty volume', 'shop_data')
    .option(...oneCopy)
    .option(...force);
  add(
    'prune',
    '[VOLUME]',
    'delete a volume’s leftover copies; without VOLUME, those of moves and unused anonymous volumes',
    'shop_data',
  )
    .option('--node <NODE>', 'only on this node')
    .option(...force);
}
