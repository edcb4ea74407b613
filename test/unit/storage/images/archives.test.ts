// A failure in the middle of an image's archive must reject, and neither hang nor end the daemon.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { ClientRequest } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, expect, test } from '@jest/globals';
import { pack } from 'tar-stream';
import { Blob } from '../../../../storage/images/blob.ts';
import { BlobStore } from '../../../../storage/images/blob-store.ts';
import { loadLayers } from '../../../../storage/images/load-layers.ts';
import { digestOf, type Manifest } from '../../../../storage/images/manifest.ts';
import { packImage } from '../../../../storage/images/pack-image.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-archives-'));
afterAll(() => rmSync(dir, { recursive: true }));

const bytes = Buffer.alloc(100_000, 'layer');
const digest = digestOf(bytes);

interface Export {
  readonly stream: PassThrough;
  readonly scope: AbortController;
  readonly store: BlobStore;
}

test.each<[string, (faulty: Export) => unknown]>([
  ['connection lost', ({ stream }) => stream.destroy(new Error('connection lost'))],
  ['Unexpected end of data', ({ stream }) => stream.end()],
  ['aborted', ({ scope }) => scope.abort()],
  ['cannot be 100000 bytes', ({ store }) => store.hold(digest, 1)],
])('an export that fails within a layer rejects with "%s"', async (cause, fail) => {
  const tar = pack();
  tar.entry({ name: `blobs/${digest.replace(':', '/')}` }, bytes);
  tar.finalize();
  const stream = new PassThrough();
  stream.write((await buffer(tar)).subarray(0, 50_000));
  const scope = new AbortController();
  const store = new BlobStore(join(dir, 'store'));
  const packed = packImage({ send: async () => stream }, 'id', store, scope.signal, true);
  const rejected = expect(packed).rejects.toThrow(cause);
  await fail({ stream, scope, store });
  await rejected;
});

test.each([0, 50_000, 101_000])(
  'a load rejects if the engine fails after %i bytes',
  async (limit) => {
    const layer = new Blob(digest, bytes.length, join(dir, 'layer'));
    writeFileSync(layer.file, bytes);
    let received = 0;
    const request = new Writable({
      write(chunk: Buffer, _, done) {
        received += chunk.length;
        done(received > limit ? new Error('engine lost') : undefined);
      },
    });
    const manifest = { mediaType: 'manifest', digest, bytes } as unknown as Manifest;
    const engine = { open: () => request as ClientRequest };
    const { signal } = new AbortController();
    await expect(loadLayers(engine, 'app', manifest, [layer], signal)).rejects.toThrow(
      'engine lost',
    );
  },
);
