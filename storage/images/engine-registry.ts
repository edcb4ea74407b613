import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Blob } from './blob.ts';
import { refuse } from './image-listener.ts';
import type { Manifest } from './manifest.ts';

/** The image content that the registry serves. A rejection fails the engine's pull. */
export interface RegistryContent {
  /** Resolves with a manifest, or undefined for a digest that does not belong to this image. */
  manifest(digest: string): Promise<Manifest | undefined>;
  /** Resolves with a blob, whose bytes may still be missing, or undefined for a digest that no manifest has named. */
  layer(digest: string): Promise<Blob | undefined>;
  /** Fetches the blob's missing bytes. */
  fill(blob: Blob): Promise<void>;
  readonly onFailure: (reason: string) => void;
}

/** A registry for one image. Only the engine of this machine gets its address. */
export interface EngineRegistry {
  /** `127.0.0.1:PORT/NAME`: the engine accepts registries there without TLS. */
  readonly repository: string;
  close(): void;
}

/**
 * Serves an image to the engine, which requests only the layers that it lacks. The repository's name is secret, because other users of the
 * machine may connect.
 */
export async function serveEngine(content: RegistryContent): Promise<EngineRegistry> {
  const name = randomBytes(16).toString('hex');
  const server = createServer((req, res) => {
    respond(name, content, req, res).catch((error: unknown) => {
      content.onFailure(errorText(error));
      res.destroy();
    });
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', resolve);
  });
  return {
    repository: `127.0.0.1:${(server.address() as AddressInfo).port}/${name}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

async function respond(
  name: string,
  content: RegistryContent,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  res.setHeader('docker-distribution-api-version', 'registry/2.0');
  if (req.url === '/v2/') {
    res.end();
    return;
  }
  const [, requestedName, kind, digest = ''] =
    /^\/v2\/([^/]+)\/(manifests|blobs)\/(sha256:[0-9a-f]{64})$/.exec(req.url ?? '') ?? [];
  if (requestedName !== name) return refuse(res, 404);
  const manifest = await content.manifest(digest);
  if (manifest !== undefined) return sendManifest(manifest, req, res);
  const blob = kind === 'blobs' ? await content.layer(digest) : undefined;
  if (blob === undefined) return refuse(res, 404);
  await sendBlob(blob, content, req, res);
}

function sendManifest(
  { bytes, digest, mediaType }: Manifest,
  req: IncomingMessage,
  res: ServerResponse,
): void {
  res.writeHead(200, {
    'content-type': mediaType,
    'content-length': bytes.length,
    'docker-content-digest': digest,
  });
  res.end(req.method === 'HEAD' ? undefined : bytes);
}

/** Sends the headers at once, and the bytes when all of them have arrived and are verified. */
async function sendBlob(
  blob: Blob,
  content: RegistryContent,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  const [, from = '0'] = /^bytes=(\d{1,15})-$/.exec(req.headers.range ?? '') ?? [];
  const start = Math.min(Number(from), blob.size);
  res.writeHead(start === 0 ? 200 : 206, {
    'content-type': 'application/octet-stream',
    'content-length': blob.size - start,
    'docker-content-digest': blob.digest,
    ...(start > 0 && { 'content-range': `bytes ${start}-${blob.size - 1}/${blob.size}` }),
  });
  if (req.method === 'HEAD') {
    res.end();
    return;
  }
  res.flushHeaders();
  await content.fill(blob);
  if (start === blob.size) {
    res.end();
    return;
  }
  const bytes = createReadStream(blob.file, { start, highWaterMark: limits.imageReadBytes });
  // `pipeline` leaves the file open if the engine has hung up already
  await pipeline(bytes, res).finally(() => bytes.destroy());
}
