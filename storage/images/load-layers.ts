import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import type { EngineClient } from '../../engine/engine-client.ts';
import { loadImage } from '../../engine/engine-images.ts';
import type { Blob } from './blob.ts';
import type { Manifest } from './manifest.ts';

/** Adds layers to an image in the containerd store, by loading an OCI layout that contains only these. */
export async function loadLayers(
  engine: Pick<EngineClient, 'open'>,
  name: string,
  { mediaType, digest, bytes }: Manifest,
  layers: readonly Blob[],
  signal: AbortSignal,
): Promise<void> {
  const archive = pack();
  // Each entry needs a pipeline, because it emits the archive's error.
  const addJson = (file: string, value: object): Promise<void> => {
    const json = Buffer.from(JSON.stringify(value));
    return pipeline(Readable.from(json), archive.entry({ name: file, size: json.length }));
  };
  const write = async (): Promise<void> => {
    for (const layer of layers) {
      const header = { name: `blobs/${layer.digest.replace(':', '/')}`, size: layer.size };
      await pipeline(createReadStream(layer.file), archive.entry(header));
    }
    const root = {
      mediaType,
      digest,
      size: bytes.length,
      annotations: { 'io.containerd.image.name': name },
    };
    await addJson('index.json', { schemaVersion: 2, manifests: [root] });
    await addJson('oci-layout', { imageLayoutVersion: '1.0.0' });
    archive.finalize();
  };
  await Promise.all([
    loadImage(engine, Readable.from(archive, { objectMode: false }), signal),
    write(),
  ]);
}
