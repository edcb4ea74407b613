import { createReadStream } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import type { TLSSocket } from 'node:tls';
import { boundConnections } from '../../sockets/connection-limit.ts';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import type { VolumeSender } from '../volumes/rsync.ts';
import type { Blob, Span } from './blob.ts';
import type { MemberOf } from './member.ts';
import { UnknownOrigin } from './pack-image.ts';

/** An image that other nodes may read. */
export interface SharedImage {
  /** Resolves with the image's manifest or index of manifests, and exports the image if necessary. */
  root(): Promise<Blob | undefined>;
  /** Returns one of the image's blobs, or undefined for any other digest. */
  part(digest: string): Blob | undefined;
}

export interface ImageListenerOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: () => BusTls;
  readonly memberOf: MemberOf;
  /** Returns an offered image by its ID and the ticket that a manager has given to the requesting node. */
  readonly find: (id: string, ticket: string) => SharedImage | undefined;
  /** Serves volume transfers, which share this port. */
  readonly volumes?: Pick<VolumeSender, 'serve'>;
  /** Bytes per second for all nodes together; 0: no limit. */
  readonly bytesPerS: number;
  readonly report: Report;
}

export interface ImageListener {
  readonly port: number;
  /** Loads the node's current certificate for new connections. */
  renew(): void;
  close(): Promise<void>;
}

/**
 * The header that lists which pieces of a blob are present (`Blob.pieces`). Blobs are transferred in pieces, and the piece size grows
 * with the blob's size. A chunk is a part of the largest piece size. This header is absent if the blob's pieces are as large as chunks.
 */
export const piecesHeader = 'natswarm-pieces';
/** The header that lists which chunks are present (`Blob.chunks`). It is always sent, whereas a layer of many GB lacks `piecesHeader`. */
export const chunksHeader = 'natswarm-chunks';
/** The HTTP status for an image that may come from a registry. */
export const unknownOriginStatus = 409;

const route = /^\/v2\/([0-9a-f]{64})\/(?:manifests\/latest|blobs\/(sha256:[0-9a-f]{64}))$/;
/** The timeout for incomplete handshakes and requests. */
const requestTimeoutMs = 10_000;
/** How long a manifest request may wait for the export. After that, the other node repeats the request. */
const exportWaitMs = 20_000;
/** The interval at which an exhausted rate limit is checked again. */
const paceEveryMs = 20;

/**
 * Serves image blobs to other nodes over mutual TLS: `GET /v2/ID/manifests/latest` and `GET /v2/ID/blobs/DIGEST`, with ranges, as in OCI's
 * distribution API. It only reads. Only nodes of the cluster get a response, and only for images that a manager has named to them.
 */
export async function listenForImages(options: ImageListenerOptions): Promise<ImageListener> {
  const { host, port, tls, volumes, report } = options;
  const server = createServer({
    ...tls(),
    minVersion: 'TLSv1.2',
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: requestTimeoutMs,
    headersTimeout: requestTimeoutMs,
    requestTimeout: requestTimeoutMs,
    maxHeaderSize: 16 * 1024,
  });
  const sender = new Sender(options);
  const sendVolume = (req: IncomingMessage, res: ServerResponse | Socket): void => {
    req.socket.on('error', () => undefined);
    volumes?.serve(req, res).catch((error: unknown) => {
      report('volume_not_sent', { error: errorText(error) }, 'warn');
      res.destroy();
    });
  };
  if (volumes) server.on('upgrade', (req) => sendVolume(req, req.socket));
  server.on('request', (req, res) => {
    if (volumes && req.url?.startsWith('/volumes/')) return sendVolume(req, res);
    sender.respond(req, res).catch((error: unknown) => {
      report('image_not_sent', { error: errorText(error) });
      res.destroy();
    });
  });
  const hangUp = boundConnections(server, limits.imageConnectionsMax);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, backlog: limits.listenBacklog }, resolve);
  });
  return {
    port: (server.address() as AddressInfo).port,
    renew: () => server.setSecureContext({ ...tls(), minVersion: 'TLSv1.2' }),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        hangUp();
      }),
  };
}

/** Answers the image requests of other nodes, within the limits on concurrent downloads and on the upload rate. */
class Sender {
  readonly #options: ImageListenerOptions;
  readonly #pace: TokenBucket | undefined;
  #sending = 0;

  constructor(options: ImageListenerOptions) {
    const { bytesPerS } = options;
    this.#options = options;
    if (bytesPerS > 0)
      this.#pace = new TokenBucket(
        { burst: Math.max(bytesPerS, limits.streamBufferBytes), perS: bytesPerS },
        systemClock.now(),
      );
  }

  /**
   * Sends a manifest or blob. It refuses, in this order:
   * - 403 if the peer is not a node of the cluster, 404 for an unknown route, and 403 if the ticket is not valid for the image;
   * - 503 if too many downloads are running, or if the image's export is still running;
   * - the status from `#rootOf` if the export has failed;
   * - 503 if the root manifest is not available, and 404 if a requested blob is not available.
   */
  async respond(req: IncomingMessage, res: ServerResponse): Promise<void> {
    const { memberOf, find } = this.#options;
    if (memberOf(req.socket as TLSSocket) === undefined) return refuse(res, 403);
    const [, id, digest] = route.exec(req.url ?? '') ?? [];
    if (id === undefined || !['GET', 'HEAD'].includes(req.method ?? '')) return refuse(res, 404);
    const [, ticket = ''] = /^Bearer ([0-9a-f]{64})$/.exec(req.headers.authorization ?? '') ?? [];
    const image = find(`sha256:${id}`, ticket);
    if (image === undefined) return refuse(res, 403);
    // Only downloads count towards the limit on concurrent sends. The status 503 tells the other node to try again later.
    const cost = req.method === 'GET' ? 1 : 0;
    if (this.#sending + cost > limits.imageSendsMax) return refuse(res, 503);
    this.#sending += cost;
    try {
      // Without a digest, the request is for the root manifest. The result is undefined if its export is still running.
      const found =
        digest === undefined
          ? await withinExportWait(this.#rootOf(image))
          : { blob: image.part(digest) };
      if (found === undefined) return refuse(res, 503);
      if ('status' in found) return refuse(res, found.status);
      if (found.blob === undefined) return refuse(res, digest === undefined ? 503 : 404);
      await this.#send(found.blob, req, res);
    } finally {
      this.#sending -= cost;
    }
  }

  /** Resolves with the image's root manifest. If the image cannot be served, it logs the reason and resolves with an HTTP status. */
  #rootOf(
    image: SharedImage,
  ): Promise<{ readonly blob: Blob | undefined } | { readonly status: number }> {
    return image.root().then(
      (blob) => ({ blob }),
      (error: unknown) => {
        this.#options.report('image_not_sent', { error: errorText(error) });
        return { status: error instanceof UnknownOrigin ? unknownOriginStatus : 403 };
      },
    );
  }

  /** Answers HEAD with the blob's present pieces, and GET with the requested bytes, or with 416 if this node lacks some of those bytes. */
  async #send(blob: Blob, req: IncomingMessage, res: ServerResponse): Promise<void> {
    const { digest, size, file } = blob;
    const headers = { 'docker-content-digest': digest, 'content-type': 'application/octet-stream' };
    if (req.method === 'HEAD') {
      // If pieces are as large as chunks, both headers would be the same, and together too long for a layer of many GB.
      const hasSmallerPieces = blob.pieceBytes < limits.imageChunkBytes;
      const pieces = {
        [chunksHeader]: blob.chunks,
        ...(hasSmallerPieces && { [piecesHeader]: blob.pieces }),
      };
      res.writeHead(200, { ...headers, 'content-length': size, ...pieces });
      res.end();
      return;
    }
    const span = spanFrom(req.headers.range, size);
    if (span === undefined || !blob.hasSpan(span)) return refuse(res, 416);
    const length = span.end - span.start;
    const range = { 'content-range': `bytes ${span.start}-${span.end - 1}/${size}` };
    const isPart = req.headers.range !== undefined;
    res.writeHead(isPart ? 206 : 200, {
      ...headers,
      'content-length': length,
      ...(isPart && range),
    });
    if (length === 0) {
      res.end();
      return;
    }
    const highWaterMark = limits.streamBufferBytes;
    const bytes = createReadStream(file, { start: span.start, end: span.end - 1, highWaterMark });
    const sent = this.#pace ? pipeline(bytes, paced(this.#pace), res) : pipeline(bytes, res);
    // `pipeline` leaves the file open if the peer has hung up already
    await sent.finally(() => bytes.destroy());
  }
}

/** Lets bytes through at the rate of the bucket, which all transfers share. */
const paced = (bucket: TokenBucket) =>
  async function* (bytes: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    const { signal } = new AbortController();
    for await (const chunk of bytes) {
      while (!bucket.take(chunk.length, systemClock.now()))
        await pause(systemClock, paceEveryMs, signal);
      yield chunk;
    }
  };

/** Parses a Range header. Returns undefined for a range that is invalid or outside the blob. */
function spanFrom(range: string | undefined, size: number): Span | undefined {
  if (range === undefined) return { start: 0, end: size };
  const [, first, last] = /^bytes=(\d{1,15})-(\d{1,15})$/.exec(range) ?? [];
  const [start, end] = [Number(first), Number(last) + 1];
  return start < end && end <= size ? { start, end } : undefined;
}

/** Resolves with the result of `work`, or with undefined after `exportWaitMs`. */
async function withinExportWait<T>(work: Promise<T>): Promise<T | undefined> {
  const end = new AbortController();
  const late = pause(systemClock, exportWaitMs, end.signal).then(() => undefined);
  return Promise.race([work, late]).finally(() => end.abort());
}

/** Ends a response with this status and an empty body. */
export function refuse(res: ServerResponse, status: number): void {
  res.writeHead(status, { 'content-length': 0 });
  res.end();
}
