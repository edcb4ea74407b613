import { open } from 'node:fs/promises';
import { Agent, type IncomingMessage, request } from 'node:http';
import type { BusTls } from '../../bus/nats/dialer.ts';
import type { ImageSource } from '../../domain/orchestration/images/offer.ts';
import type { PieceRun } from '../../domain/orchestration/images/pieces.ts';
import { limits } from '../../domain/common/limits.ts';
import { readAtMost } from '../../domain/common/read-at-most.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import type { Blob } from './blob.ts';
import { inLargerParts, writeAt } from './gathered.ts';
import { chunksHeader, piecesHeader, unknownOriginStatus } from './image-listener.ts';
import { dialPeer, type MemberOf } from './member.ts';

/** The timeouts of a HEAD request, a manifest request (which may have to wait for an export), and a request for pieces. */
const timeoutsMs = { head: 10_000, manifest: 30_000, pieces: 120_000 } as const;

/** A request fails after this long without data. */
const silentMs = 30_000;
/** The maximum header size, which fits the states of all pieces of the largest layer. */
const headerBytesMax = 128 * 1_024;

/** The other node is busy, or does not have this blob yet. */
export class Busy extends Error {
  override readonly name = 'Busy';
}

/** The other node refuses to serve the image. */
export class NotServed extends Error {
  override readonly name = 'NotGiven';
}

/** The client for another node that has an image, or is fetching it too. Its data is not trusted: callers compare digests. */
export class ImagePeer {
  /** The node's most recent offer. */
  source: ImageSource;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: limits.imageFetchesMax * 2 });

  constructor(source: ImageSource, tls: BusTls, memberOf: MemberOf) {
    this.source = source;
    this.#agent.createConnection = () => dialPeer(this.source, tls, memberOf);
  }

  manifest(scope: AbortSignal): Promise<Buffer> {
    return this.#fetchSmall('manifests/latest', limits.imageManifestBytesMax, scope);
  }

  /** Fetches a small blob, such as the manifest for one platform. */
  fetchSmallBlob(digest: string, bytesMax: number, scope: AbortSignal): Promise<Buffer> {
    return this.#fetchSmall(`blobs/${digest}`, bytesMax, scope);
  }

  /** Resolves with the pieces that the node has, as in `Blob.pieces`, or '' if it has nothing of this blob. */
  async pieces({ digest, pieceBytes }: Blob, scope: AbortSignal): Promise<string> {
    const res = await this.#open('HEAD', `blobs/${digest}`, timeoutsMs.head, scope);
    res.resume();
    if (res.statusCode !== 200) return '';
    const { [piecesHeader]: pieces, [chunksHeader]: chunks = '' } = res.headers;
    if (typeof pieces === 'string') return pieces;
    // A layer of many GB is reported only in chunks.
    const perChunk = limits.imageChunkBytes / pieceBytes;
    return Array.from(String(chunks), (state) => state.repeat(perChunk)).join('');
  }

  /** Fetches these pieces and writes them into the blob's file. Each counts as present as soon as it is written. */
  async fetch(blob: Blob, run: PieceRun, scope: AbortSignal): Promise<void> {
    const { start, end } = blob.spanOf(run);
    const range = `bytes=${start}-${end - 1}`;
    const path = `blobs/${blob.digest}`;
    const res = await this.#open('GET', path, timeoutsMs.pieces, scope, range);
    requireStatus(res, 206);
    if (Number(res.headers['content-length']) !== end - start) {
      res.destroy();
      throw new Error('its response does not match the request');
    }
    const file = await open(blob.file, 'r+');
    const endOfPiece = (index: number): number => blob.spanOf({ first: index, count: 1 }).end;
    let writtenTo = start;
    let piece = run.first;
    try {
      for await (const bytes of inLargerParts(res, limits.imagePieceBytes)) {
        await writeAt(file, bytes, writtenTo);
        writtenTo += bytes.length;
        // Mark every piece whose last byte is now written.
        while (piece < run.first + run.count && endOfPiece(piece) <= writtenTo) {
          blob.add(piece);
          piece += 1;
        }
      }
    } finally {
      res.destroy();
      await file.close();
    }
    if (writtenTo < end) throw new Error('the connection was cut');
  }

  close(): void {
    this.#agent.destroy();
  }

  async #fetchSmall(path: string, bytesMax: number, scope: AbortSignal): Promise<Buffer> {
    const res = await this.#open('GET', path, timeoutsMs.manifest, scope);
    requireStatus(res, 200);
    return readAtMost(res, bytesMax, new Error('its manifest is too large'));
  }

  #open(
    method: string,
    path: string,
    limitMs: number,
    scope: AbortSignal,
    range?: string,
  ): Promise<IncomingMessage> {
    const { addr, port, id, ticket } = this.source;
    return new Promise((resolve, reject) => {
      const req = request(
        {
          host: addr.replaceAll(/[[\]]/g, ''),
          port,
          method,
          path: `/v2/${id.replace('sha256:', '')}/${path}`,
          agent: this.#agent,
          maxHeaderSize: headerBytesMax,
          headers: { authorization: `Bearer ${ticket}`, ...(range !== undefined && { range }) },
          signal: firstToEnd([scope, timeoutSignal(limitMs)]),
        },
        resolve,
      );
      req.on('error', reject);
      // A silent node is given up, because others may have the same pieces.
      req.setTimeout(silentMs, () => req.destroy(new Error('it sends nothing')));
      req.end();
    });
  }
}

/** Throws unless the response has the wanted status: `Busy` if a later retry may succeed, and otherwise `NotServed`. */
function requireStatus(res: IncomingMessage, wanted: number): void {
  const { statusCode = 0 } = res;
  if (statusCode === wanted) return;
  res.resume();
  // The node does not have the blob yet (404) or these pieces (416), or it is exporting or at its limit of sends (503).
  if ([404, 416, 503].includes(statusCode)) throw new Busy('it is busy');
  if (statusCode === unknownOriginStatus)
    throw new NotServed(
      `the image's origin is unknown, because the engine marks both pulled images and the local bases of builds as a registry's. If you have built it, add "--label rebuilt=1" to that build, repeat it, and run "docker service update --force"`,
    );
  throw new NotServed(`it does not serve the image (${statusCode}); see its log`);
}
