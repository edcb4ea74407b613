import { writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { extract } from 'tar-stream';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { mayBeOfRegistry } from '../../domain/orchestration/images/offer.ts';
import { limits } from '../../domain/common/limits.ts';
import { exportImage } from '../../engine/engine-images.ts';
import type { BlobStore } from './blob-store.ts';
import { inLargerParts } from './gathered.ts';
import { exportedFrom } from './manifest.ts';

/** An image in the blob store, ready to be transferred. */
export interface PackedImage {
  /** Digest of the manifest, or index of manifests, that stands for the image. */
  readonly root: string;
  /** The digests of all of the image's blobs. */
  readonly digests: ReadonlySet<string>;
}

/** Thrown for an image that may come from a registry, which the containerd store reveals only in an export. */
export class UnknownOrigin extends Error {}

const blobName = /^blobs\/sha256\/([0-9a-f]{64})$/;

/**
 * Exports an image of the engine into the store. Since version 25 the engine writes an OCI layout.
 * @param isOfSwarm whether the image is known not to be a registry's
 */
export async function packImage(
  engine: Pick<EngineClient, 'send'>,
  id: string,
  store: BlobStore,
  scope: AbortSignal,
  isOfSwarm: boolean,
): Promise<PackedImage> {
  const archive = await exportImage(engine, id, scope);
  const digests = new Set<string>();
  let index: Buffer | undefined;
  const unpacked = extract();
  const takeAll = async (): Promise<void> => {
    for await (const source of unpacked) {
      const { name, size } = source.header;
      const entry = source as AsyncIterable<Buffer>;
      const [, hex] = blobName.exec(name) ?? [];
      if (hex !== undefined) {
        digests.add(`sha256:${hex}`);
        await putBlob(store, `sha256:${hex}`, size, entry);
      } else if (name === 'index.json' && size <= limits.imageManifestBytesMax)
        index = await buffer(entry);
      else await drain(entry);
    }
  };
  // Whichever fails ends the other, but only the error of `takeAll` always names the cause.
  const piped = Promise.allSettled([pipeline(archive, unpacked, { signal: scope })]);
  await takeAll();
  const [result] = await piped;
  if (result.status === 'rejected') throw result.reason;
  const image = exportedFrom(index ?? Buffer.alloc(0));
  if (image === undefined || !digests.has(image.digest))
    throw new EngineError('the engine exports no OCI layout: it is older than 25.0', false);
  if (!isOfSwarm && mayBeOfRegistry(image.annotations))
    throw new UnknownOrigin('the image may come from a registry');
  return { root: image.digest, digests };
}

async function putBlob(
  store: BlobStore,
  digest: string,
  size: number,
  entry: AsyncIterable<Buffer>,
): Promise<void> {
  const blob = await store.hold(digest, size);
  try {
    if (blob.isVerified) return await drain(entry);
    await writeFile(blob.file, inLargerParts(entry, limits.imageReadBytes), { flag: 'r+' });
    blob.fill();
    blob.isVerified = true;
  } finally {
    store.release(blob);
  }
}

async function drain(entry: AsyncIterable<Buffer>): Promise<void> {
  for await (const _ of entry);
}
