import { resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { Client } from '../../client/client.ts';
import { duration } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/common/errors.ts';
import { isLeaderless } from '../../domain/common/fault-reasons.ts';
import type {
  LocalVolume,
  LocalVolumeCopy,
} from '../../domain/interface/operations/local-volume.ts';
import { shellWord } from '../../domain/common/shell.ts';
import {
  recordNameOf,
  volumeDisplayName,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { columns } from '../../lib/columns.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { withByteProgress, importArchive, openArchive } from './archive.ts';
import { backUp, listSnapshots, verify } from './backup.ts';
import {
  changeVolume,
  followTransfer,
  isLeftover,
  liveCopies,
  sizeOfCopy,
} from '../../workflows/volume/follow.ts';
import { moveVolumes } from '../../workflows/volume/move.ts';
import { showArchive, showSnapshot } from './incoming.ts';
import type { VolumeOptions } from './options.ts';
import { restoreNode } from './restore-node.ts';
import { prune } from './prune.ts';

type Run = (client: Client, name: string, options: VolumeOptions) => Promise<string | undefined>;

/**
 * The `natswarm volume` subcommands. Each resolves with the text to print. A copy is a volume's data on one node. The home is the node
 * whose copy the tasks use, and the other copies are leftovers. A transfer is a move, restore or import that the swarm is running.
 */
const commands = {
  ls: list,
  move: moveVolumes,
  backup: backUp,
  verify,
  snapshots: listSnapshots,
  export: exportVolume,
  import: importVolume,
  prune,
  async restore(client, name, options) {
    const { from, to: node, source, secret, snapshot, overwrite } = options;
    const namesVolume = name !== '';
    const namesNode = from !== undefined;
    if (namesVolume === namesNode)
      throw new Error('name either a volume, or a lost node with --from NODE');
    if (from !== undefined) return restoreNode(client, from, options);
    try {
      const id = await changeVolume(client, 'volume.restore', {
        id: name,
        node,
        source,
        secret,
        snapshot,
        overwrite,
      });
      return outcome('Restored', await followTransfer(client, name, id));
    } catch (error) {
      // The swarm may have refused to overwrite data. The snapshot's size and age help the user to decide on `--overwrite`.
      if (!overwrite && !isLeaderless(error)) await showSnapshot(client, name, options);
      throw error;
    }
  },
  async cancel(client, name) {
    await changeVolume(client, 'volume.cancel', { id: name });
    return `Cancelled. ${name} is unchanged.`;
  },
  async adopt(client, name, { node, copy }) {
    const id = await changeVolume(client, 'volume.adopt', { id: name, node, copy });
    // The response is the volume's own ID, or the ID of a transfer if the adoption needs one.
    if (id !== recordNameOf(name)) await followTransfer(client, name, id);
    return `The home of ${name} is ${node}.`;
  },
  async release(client, name, { node, force }) {
    // Rejects an unknown volume before the prompt.
    await client.call('volume.get', { id: name });
    const consequence = `The services of ${name} will start without its data, unless that is on a network file system.`;
    const action = `start the services of ${name} without its data`;
    if (!force && !(await isConfirmed(consequence, action))) return 'Nothing was changed.';
    await changeVolume(client, 'volume.release', { id: name, node });
    return `Released ${name}. Its services start on an empty volume, unless its files are on a network file system.`;
  },
} satisfies Readonly<Record<string, Run>>;

export type VolumeCommand = keyof typeof commands;

/** Connects to the daemon and runs a subcommand. A name that starts with `.` is a directory, and is made absolute. */
export const runVolumeCommand = async (
  verb: VolumeCommand,
  name: string,
  options: VolumeOptions,
): ReturnType<Run> =>
  commands[verb](
    await Client.at(options.host),
    name.startsWith('.') ? resolve(name) : name,
    options,
  );

const hostsOf = ({ Copies }: LocalVolume): string =>
  Copies.filter((copy) => !isLeftover(copy))
    .map(({ Hostname, Available, State }) => {
      if (State === 'missing') return `${Hostname} (missing)`;
      return Available ? Hostname : `${Hostname} (down)`;
    })
    .join(', ');

function outcome(verb: string, volume: LocalVolume): string {
  const hasReplacedCopy = volume.Copies.some(({ State }) => State === 'replaced');
  const pruneHint = `\nThe replaced files are kept until you run "natswarm volume prune ${shellWord(volumeDisplayName(volume.ID))}".`;
  return `${verb} ${volumeDisplayName(volume.ID)} on ${hostsOf(volume)}.${hasReplacedCopy ? pruneHint : ''}`;
}

async function list(client: Client, prefix: string, { format }: VolumeOptions): Promise<string> {
  const volumes = (await client.call('volume.list', {})).filter(({ ID }) =>
    [ID, volumeDisplayName(ID)].some((name) => name.startsWith(prefix)),
  );
  if (format === 'json') return JSON.stringify(volumes);
  const titles = ['NAME', 'NODE', 'SIZE', 'USED BY', 'LAST BACKUP', 'LEFTOVER COPIES'];
  const table = columns([titles, ...volumes.map(rowOf)]);
  const warnings = new Set(volumes.flatMap(warningsOf).map((text) => `Warning: ${text}`));
  return [...table, ...warnings].join('\n');
}

/** Returns a volume's row in `natswarm volume ls`. */
function rowOf(volume: LocalVolume): readonly string[] {
  const { ID, Copies, Transfer, LastBackupAt } = volume;
  const nodes = hostsOf(volume) + (Transfer ? ` → ${Transfer.To}` : '');
  const sizes = liveCopies(volume).map(sizeOfCopy).join(', ');
  const users = [...new Set(Copies.flatMap(({ Users }) => Users))].join(', ');
  const lastBackup = LastBackupAt
    ? `${duration(Date.now() - Date.parse(LastBackupAt))} ago`
    : 'never';
  const leftovers = Copies.filter(isLeftover).map(leftoverText).join(', ');
  return [volumeDisplayName(ID), nodes, sizes, users, lastBackup, leftovers];
}

const leftoverText = ({ Hostname, State, Volume }: LocalVolumeCopy): string =>
  Volume ? `${Hostname} (${State}: ${Volume})` : `${Hostname} (${State})`;

function warningsOf({ ID, Warnings, BackupError }: LocalVolume): readonly string[] {
  if (!BackupError) return Warnings;
  return [...Warnings, `the backup of volume ${volumeDisplayName(ID)} has failed: ${BackupError}`];
}

async function exportVolume(
  client: Client,
  name: string,
  { node = '', live = false }: VolumeOptions,
): Promise<undefined> {
  if (process.stdout.isTTY) throw new Error('redirect the archive to a file or a pipe');
  const archive = await openArchive(client, name, { node, live: `${live}` });
  await pipeline(withByteProgress(name, archive), process.stdout, { end: false }).catch(
    (error: unknown) => {
      throw new Error(`the archive is incomplete: ${errorText(error)}`);
    },
  );
}

async function importVolume(client: Client, name: string, options: VolumeOptions): Promise<string> {
  if (process.stdin.isTTY) throw new Error('pass an uncompressed tar archive on standard input');
  try {
    return outcome('Imported', await importArchive(client, name, process.stdin, options));
  } catch (error) {
    if (!options.overwrite) showArchive();
    throw error;
  }
}
