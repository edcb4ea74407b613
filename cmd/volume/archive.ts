import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { buffer, json } from 'node:stream/consumers';
import { messageIn, openRequest } from '../../client/daemon-request.ts';
import type { Client } from '../../client/client.ts';
import { showStatus } from '../../client/progress.ts';
import { bytes } from '../../dashboard/model/words.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { recordNameOf } from '../../domain/orchestration/volume-placement/directories.ts';
import { type Accepted, accepted, followTransfer } from '../../workflows/volume/follow.ts';
import type { VolumeOptions } from './options.ts';

/** Requests a volume's tar archive, or uploads one if `upload` is given. Rejects with the daemon's error. */
export async function openArchive(
  client: Client,
  name: string,
  query: Record<string, string>,
  upload?: Readable,
): Promise<IncomingMessage> {
  const path = `/natswarm/volumes/${encodeURIComponent(recordNameOf(name))}/archive?${new URLSearchParams(query).toString()}`;
  const response = await openRequest(client.host, { method: upload ? 'PUT' : 'GET', path, upload });
  if (response.statusCode !== 200) throw new Error(messageIn(await buffer(response)));
  return response;
}

/** Passes a stream through, and reports its length every few seconds. */
export async function* withByteProgress(
  name: string,
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  let [length, reportedAt] = [0, Date.now()];
  for await (const chunk of stream) {
    yield chunk;
    length += chunk.length;
    if (Date.now() - reportedAt < 2_000) continue;
    reportedAt = Date.now();
    showStatus(`${name}: copying ${bytes(length)}`);
  }
}

/** Uploads a tar archive into a volume, and waits until it is in place. `implicit` marks an import by a deploy, not by a user's command. */
export async function importArchive(
  client: Client,
  name: string,
  archive: AsyncIterable<Buffer>,
  {
    to: node = '',
    overwrite = false,
    implicit = false,
  }: VolumeOptions & { readonly implicit?: boolean },
): Promise<LocalVolume> {
  const upload = Readable.from(withByteProgress(name, archive));
  const query = { node, overwrite: `${overwrite}`, implicit: `${implicit}` };
  const response = await openArchive(client, name, query, upload);
  return followTransfer(client, name, accepted((await json(response)) as Accepted));
}
