import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { buffer, json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { bytes, duration } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/errors.ts';
import { compareText } from '../../domain/ids.ts';
import type { LocalVolume, LocalVolumeCopy } from '../../domain/model/api-volume.ts';
import { type ApiService, type ApiTask, filtered } from '../../domain/model/docker-api.ts';
import { findHost, messageIn, openRequest } from '../client/ask-daemon.ts';
import { columns } from '../columns.ts';
import { isConfirmed } from '../confirm.ts';
import { liveCopies, VolumeClient, volumePath } from './client.ts';
import { moveVolumes } from './move.ts';
import type { VolumeOptions } from './options.ts';

type Run = (
  client: VolumeClient,
  name: string,
  options: VolumeOptions,
) => Promise<string | undefined>;

const commands = {
  ls: list,
  move: moveVolumes,
  backup,
  export: exportVolume,
  import: importVolume,
  prune,
  async restore(client, name, { to: node, source, secret, snapshot, overwrite }) {
    const id = await client.send('restore', name, { node, source, secret, snapshot, overwrite });
    return `Restored ${name} on ${hostsOf(await client.follow(name, id))}.`;
  },
  async cancel(client, name) {
    await client.send('cancel', name, {});
    return `Cancelled. ${name} is unchanged.`;
  },
  async adopt(client, name, { node }) {
    await client.send('adopt', name, { node });
    return `The home of ${name} is ${node}.`;
  },
  async release(client, name, { node, force }) {
    await client.get(volumePath(name));
    if (
      !force &&
      !(await isConfirmed(
        `The services of ${name} will start without its data.`,
        `start the services of ${name} without its data`,
      ))
    )
      return 'Nothing was changed.';
    await client.send('release', name, { node });
    return `Released ${name}. Its services start on an empty volume.`;
  },
} satisfies Readonly<Record<string, Run>>;

export type VolumeCommand = keyof typeof commands;

export const runVolumeCommand = async (
  verb: VolumeCommand,
  name: string,
  options: VolumeOptions,
): ReturnType<Run> => commands[verb](new VolumeClient(await findHost(options.host)), name, options);

const hostsOf = (volume: LocalVolume): string =>
  liveCopies(volume)
    .map(({ Hostname, Available }) => (Available ? Hostname : `${Hostname} (down)`))
    .join(', ');

const sizeOfCopy = ({ Size }: LocalVolumeCopy): string => (Size === undefined ? '?' : bytes(Size));

async function list(
  client: VolumeClient,
  prefix: string,
  { format }: VolumeOptions,
): Promise<string> {
  const volumes = (await client.list()).filter(({ ID }) => ID.startsWith(prefix));
  if (format === 'json') return JSON.stringify(volumes);
  const rows = volumes.map((volume) => {
    const { ID, Copies, Transfer, LastBackupAt } = volume;
    return [
      ID,
      hostsOf(volume) + (Transfer ? ` → ${Transfer.To}` : ''),
      liveCopies(volume).map(sizeOfCopy).join(', '),
      [...new Set(Copies.flatMap(({ Users }) => Users))].join(', '),
      LastBackupAt ? `${duration(Date.now() - Date.parse(LastBackupAt))} ago` : 'never',
      Copies.flatMap(({ State, Hostname }) =>
        State === 'live' ? [] : `${Hostname} (${State})`,
      ).join(', '),
    ];
  });
  const warnings = new Set(
    volumes.flatMap(({ Warnings }) => Warnings.map((text) => `Warning: ${text}`)),
  );
  return [
    ...columns([['NAME', 'NODE', 'SIZE', 'USED BY', 'LAST BACKUP', 'LEFTOVER COPIES'], ...rows]),
    ...warnings,
  ].join('\n');
}

async function backup(client: VolumeClient, name: string, options: VolumeOptions): Promise<string> {
  const { secret, schedule, keep, service, stop, dump, dumpTar } = options;
  const method = stop ? 'stop' : ((dump && 'dump') ?? (dumpTar && 'dump-tar'));
  const id = await client.send('backup', name, {
    secret,
    schedule,
    keep,
    service,
    method,
    command: dump ?? dumpTar,
  });
  const { Spec, JobStatus } = await client.get<ApiService>(`/services/${id}`);
  if (schedule !== undefined)
    return `Scheduled the job ${Spec.Name}. Test it now with "natswarm volume backup ${name}".`;
  const phases: Readonly<Record<string, string>> = {
    preparing: 'opening the repository',
    starting: 'backing up',
    running: 'removing expired backups',
  };
  return client.poll(filtered('/tasks', { service: [id] }), (tasks: readonly ApiTask[]) => {
    const run = tasks.filter(
      ({ JobIteration }) => (JobIteration?.Index ?? 0) >= (JobStatus?.JobIteration?.Index ?? 0),
    );
    const states = run
      .toSorted((a, b) => compareText(a.CreatedAt, b.CreatedAt))
      .map(({ Status }) => Status);
    const { State = '', Err } = states.find((one) => one.State !== 'shutdown') ?? {};
    if (State === 'complete') return `Backed up ${name}.`;
    if (State === 'failed' || State === 'rejected')
      throw new Error(`the backup of ${name} failed: ${Err}`);
    if (Err ?? phases[State]) client.progress(`${name}: ${Err ?? phases[State]}`);
    return undefined;
  });
}

async function openArchive(
  client: VolumeClient,
  name: string,
  query: Record<string, string>,
  upload?: Readable,
): Promise<IncomingMessage> {
  const path = `${volumePath(name)}/archive?${new URLSearchParams(query).toString()}`;
  const response = await openRequest(client.host, { method: upload ? 'PUT' : 'GET', path, upload });
  if (response.statusCode !== 200) throw new Error(messageIn(await buffer(response)));
  return response;
}

/** Passes a stream through, and reports its length every few seconds. */
async function* counting(
  client: VolumeClient,
  name: string,
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  let [length, saidAt] = [0, Date.now()];
  for await (const chunk of stream) {
    yield chunk;
    length += chunk.length;
    if (Date.now() - saidAt < 2_000) continue;
    saidAt = Date.now();
    client.progress(`${name}: copying ${bytes(length)}`);
  }
}

async function exportVolume(
  client: VolumeClient,
  name: string,
  { node = '', live = false }: VolumeOptions,
): Promise<undefined> {
  if (process.stdout.isTTY) throw new Error('redirect the archive to a file or a pipe');
  const archive = await openArchive(client, name, { node, live: `${live}` });
  await pipeline(counting(client, name, archive), process.stdout, { end: false }).catch(
    (error: unknown) => {
      throw new Error(`the archive is incomplete: ${errorText(error)}`);
    },
  );
}

async function importVolume(
  client: VolumeClient,
  name: string,
  { to: node = '', overwrite = false }: VolumeOptions,
): Promise<string> {
  if (process.stdin.isTTY) throw new Error('pass an uncompressed tar archive on standard input');
  const upload = Readable.from(counting(client, name, process.stdin));
  const { ID } = (await json(
    await openArchive(client, name, { node, overwrite: `${overwrite}` }, upload),
  )) as { ID: string };
  return `Imported ${name} on ${hostsOf(await client.follow(name, ID))}.`;
}

async function prune(
  client: VolumeClient,
  name: string,
  { node, force }: VolumeOptions,
): Promise<string> {
  const volumes =
    name === '' ? await client.list() : [await client.get<LocalVolume>(volumePath(name))];
  const chosen = volumes.flatMap(({ ID, Copies, Orphaned }) =>
    Copies.filter(({ State }) => Orphaned || (name === '' ? State === 'moved' : State !== 'live'))
      .filter(({ NodeID, Hostname }) => [undefined, NodeID, Hostname].includes(node))
      .map((copy) => ({ ID, ...copy })),
  );
  if (chosen.length === 0) {
    // acknowledges data that a slot has left in a copy which others still use
    for (const { NodeID } of name === '' ? [] : volumes.flatMap(liveCopies))
      if (node === undefined) await client.send('prune', name, { node: NodeID });
    return 'Nothing to delete.';
  }
  client.progress(
    columns([
      ['NAME', 'NODE', 'SIZE', 'STATE'],
      ...chosen.map((one) => [one.ID, one.Hostname, sizeOfCopy(one), one.State]),
    ]).join('\n'),
  );
  if (!force && !(await isConfirmed('This deletes these copies.', 'delete these copies')))
    return 'Nothing was deleted.';
  const lines: string[] = [];
  for (const { ID, NodeID, Hostname } of chosen) {
    await client.send('prune', ID, { node: NodeID });
    const outcome = await client.poll(volumePath(ID), ({ Copies }: LocalVolume) => {
      const copy = Copies.find((one) => one.NodeID === NodeID);
      if (copy === undefined) return 'deleted';
      if (copy.State === 'deleting')
        return copy.Available ? undefined : 'will be deleted when the node is back';
      process.exitCode = 1;
      return `not deleted: ${copy.Error ?? 'it is in use'}`;
    });
    lines.push(`${ID} on ${Hostname}: ${outcome}`);
  }
  return lines.join('\n');
}
