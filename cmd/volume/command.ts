import { type Command, Option } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';
import type { VolumeOptions } from './options.ts';
import type { VolumeCommand } from './run.ts';
import { formatOption } from '../docker-compat.ts';

const overwrite = ['--overwrite', 'replace existing data'] as const;
const force = ['-f, --force', 'do not prompt for confirmation'] as const;
const target = ['--to <NODE>', 'target node (default: the volume’s home node)'] as const;
const oneCopy = ['--node <NODE>', 'node that holds the copy, if there are several'] as const;
const copy = [
  '--copy <NAME>',
  'one of several copies on a node, as "natswarm volume ls" names it',
] as const;
const secret = [
  '--secret <NAME>',
  'secret with RESTIC_REPOSITORY, RESTIC_PASSWORD and storage credentials',
] as const;

type Add = (verb: VolumeCommand, argument: string, description: string) => Command;

export function addVolumeCommands(program: Command): void {
  const volume = program
    .command('volume')
    .description('list, move, back up and restore local volumes');
  const add: Add = (verb, argument, description) =>
    daemonCommand(volume, `${verb} ${argument}`, description).action(
      (name: string | undefined, options: VolumeOptions) =>
        runAndExit(async () =>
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
  addBackupCommand(add);
  addRestoreCommands(add);
  add('export', '<VOLUME>', 'write a volume to standard output as a tar archive')
    .option('--live', 'allow running containers; the archive may be inconsistent')
    .option(...oneCopy);
  add('import', '<VOLUME>', 'import a tar archive from standard input into a volume')
    .option(...target)
    .option(...overwrite);
  add('cancel', '<VOLUME>', 'cancel a move, restore, import, verification or running backup');
  add('adopt', '<VOLUME>', 'make one node’s copy authoritative')
    .requiredOption('--node <NODE>', 'the node with the copy')
    .option(...copy);
  add('release', '<VOLUME>', 'abandon lost data and start with an empty volume')
    .option(...oneCopy)
    .option(...force);
  add(
    'prune',
    '[VOLUME]',
    'remove a volume’s stale copies, or an unused anonymous volume; without VOLUME, remove only the copies left by moves',
  )
    .option('--node <NODE>', 'only on this node')
    .option(...copy)
    .option(...force);
}

function addBackupCommand(add: Add): void {
  add('backup', '<VOLUME>', 'back up a volume with restic, now or on a schedule')
    .option(...secret)
    .option('--schedule <CRON>', 'run on this schedule (UTC) instead of now')
    .addOption(
      new Option(
        '--pause',
        'freeze the volume’s containers while the last changes are copied (default for a new job)',
      ).conflicts(['stop', 'dump', 'dumpTar']),
    )
    .addOption(
      new Option('--stop', 'stop the volume’s services during the backup').conflicts([
        'dump',
        'dumpTar',
      ]),
    )
    .addOption(
      new Option(
        '--live',
        'copy the files without a freeze; for uploads, not for databases',
      ).conflicts(['pause', 'stop', 'dump', 'dumpTar']),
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
    .option('--keep <RULES>', 'retention (default: last=3,daily=7,weekly=4,monthly=6)')
    .option(
      '--max-downtime <DURATION>',
      'fail the backup and resume the services after this time (default: 30s for --pause; 0s, no limit, for --stop)',
    )
    .option(
      '--new-history',
      'begin a new history beside the backups of other data, or in place of a lost repository',
    );
}

function addRestoreCommands(add: Add): void {
  add('verify', '<VOLUME>', 'test the latest backup by restoring it into a scratch volume')
    .option(
      '--check <COMMAND>',
      'start the service’s image on the copy, and run this command (default: the label natswarm.backup.check)',
    )
    .option(
      '--node <NODE>',
      'the node for the copy (default: one that the service’s constraints allow)',
    );
  add('snapshots', '<VOLUME>', 'list the backups in a volume’s repository')
    .option('-a, --all', 'include the inconsistent first passes of failed backups')
    .option(...secret)
    .option(
      '--node <NODE>',
      'the node that reads the repository (default: the home node, or a manager)',
    )
    .addOption(formatOption());
  add('restore', '[VOLUME]', 'restore a volume, or all volumes of a lost node, from backups')
    .option('--to <NODE>', 'target node (default: the home node; with --from, any eligible node)')
    .addOption(
      new Option('--from <NODE>', 'restore all volumes of this lost node').conflicts([
        'snapshot',
        'source',
      ]),
    )
    .option('--snapshot <ID>', 'an ID from "natswarm volume snapshots" (default: the latest)')
    .option('--source <VOLUME>', 'restore from another volume’s backup')
    .option(...secret)
    .option(...overwrite);
}
