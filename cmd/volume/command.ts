import { type Command, Option } from 'commander';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import type { VolumeOptions } from './options.ts';
import type { VolumeCommand } from './run.ts';
import { formatOption } from '../docker-compat.ts';

const overwrite = ['--overwrite', 'replace existing data'] as const;
const force = ['-f, --force', 'do not prompt for confirmation'] as const;
const target = ['--to <NODE>', 'target node (default: the volume’s home node)'] as const;
const oneCopy = ['--node <NODE>', 'node that holds the copy, if there are several'] as const;
const secret = [
  '--secret <NAME>',
  'secret with RESTIC_REPOSITORY, RESTIC_PASSWORD and storage credentials',
] as const;

export function addVolumeCommands(program: Command): void {
  const volume = program
    .command('volume')
    .description('list, move, back up and restore local volumes');
  const add = (verb: VolumeCommand, argument: string, description: string): Command =>
    volume
      .command(`${verb} ${argument}`)
      .description(description)
      .option(...hostFlag)
      .action((name: string | undefined, options: VolumeOptions) =>
        reporting(async () =>
          (await import('./run.ts')).runVolumeCommand(verb, name ?? '', options),
        ),
      );
  add('ls', '[PREFIX]', 'list volumes with their nodes, users and backups').addOption(
    formatOption(),
  );
  add('move', '[VOLUME]', 'move a volume and its services to another node')
    .option('--to <NODE>', 'target node (default with --from: any eligible node)')
    .option('--from <NODE>', 'the source node; without VOLUME, move all of its volumes')
    .option(...overwrite);
  add('backup', '<VOLUME>', 'back up a volume with restic, now or on a schedule')
    .option(...secret)
    .option('--schedule <CRON>', 'run on this schedule (UTC) instead of now')
    .addOption(
      new Option('--stop', 'stop the volume’s services during the backup').conflicts([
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
      'like --dump, for a command that outputs the volume as a tar archive',
    )
    .option('--service <NAME>', 'the service that runs the command, if several use the volume')
    .option('--keep <RULES>', 'retention (default: last=3,daily=7,weekly=4,monthly=6)');
  add('restore', '<VOLUME>', 'restore a volume from a backup')
    .option(...target)
    .option('--snapshot <ID>', 'a restic snapshot (default: the latest)')
    .option('--source <VOLUME>', 'restore from another volume’s backup')
    .option(...secret)
    .option(...overwrite);
  add('export', '<VOLUME>', 'write a volume to standard output as a tar archive')
    .option('--live', 'allow running containers; the archive may be inconsistent')
    .option(...oneCopy);
  add('import', '<VOLUME>', 'import a tar archive from standard input into a volume')
    .option(...target)
    .option(...overwrite);
  add('cancel', '<VOLUME>', 'cancel a move, restore or import');
  add('adopt', '<VOLUME>', 'make one node’s copy authoritative').requiredOption(
    '--node <NODE>',
    'the node with the copy',
  );
  add('release', '<VOLUME>', 'abandon lost data and start with an empty volume')
    .option(...oneCopy)
    .option(...force);
  add(
    'prune',
    '[VOLUME]',
    'remove a volume’s stale copies; without VOLUME, remove copies left by moves and unused anonymous volumes',
  )
    .option('--node <NODE>', 'only on this node')
    .option(...force);
}
