import { pipeline, Readable } from 'node:stream';
import { constants, createGunzip, gunzipSync } from 'node:zlib';
import type { ByteStream, JobRun } from '../../actors/agent/ports/storage.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { launch, type Launched, writeTo } from './programs.ts';
import { attributeRefused, copyingVolume, fillingVolume } from './sandbox.ts';

const tar = ['tar', '--numeric-owner', '--xattrs', '--xattrs-include=*', '--file=-'];

/** Detects a truncated tar archive. A complete archive ends with 1,024 zero bytes, but tar also accepts an archive cut between files. */
export class Trailer {
  #zeros = 0;

  add(data: Uint8Array): void {
    const last = data.findLastIndex((byte) => byte !== 0);
    this.#zeros = last < 0 ? this.#zeros + data.length : data.length - 1 - last;
  }

  get isComplete(): boolean {
    return this.#zeros >= 1_024;
  }
}

const isGzip = (head: Uint8Array): boolean => head[0] === 0x1f && head[1] === 0x8b;

/**
 * Reports whether a stream is gzip data with empty content.
 * @param head the first kilobyte, or all of a shorter stream
 */
export const isEmptyGzip = (head: Uint8Array): boolean =>
  isGzip(head) &&
  head.length < 1_024 &&
  gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }).length === 0;

/** Decompresses a gzip stream, and passes any other stream through. */
export async function* gunzipped(input: Readable): AsyncGenerator<Uint8Array> {
  const chunks = input[Symbol.asyncIterator]() as AsyncIterableIterator<Buffer>;
  let head = Buffer.alloc(0);
  while (head.length < 2) {
    const next = await chunks.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* whole(): AsyncGenerator<Buffer> {
    yield head;
    yield* chunks;
  }
  // The callback can ignore errors, because the iteration throws them.
  yield* isGzip(head) ? pipeline(whole(), createGunzip(), () => undefined) : whole();
}

/** Starts tar, which prints a line for each entry of the archive on its stdin. */
export const listArchive = (scope: AbortSignal): Launched =>
  launch(
    [
      ...tar,
      '--list',
      '--ignore-zeros',
      '--no-xattrs',
      '--verbose',
      '--utc',
      '--full-time',
      '--quoting-style=literal',
    ],
    { scope, sandbox: { capabilities: [], root: {} } },
  );

/**
 * Starts tar in a sandbox, to extract the archive on its stdin into a directory.
 * @param hasProtectedAttributes whether tar gets `CAP_SYS_ADMIN`, which it needs to set protected extended attributes. Without that
 * capability, a protected attribute in the archive fails the extraction.
 */
export const extractInto = (
  cwd: string,
  scope: AbortSignal,
  hasProtectedAttributes: boolean,
): Launched =>
  launch([...tar, '--extract', '--ignore-zeros'], {
    cwd,
    scope,
    sandbox: fillingVolume(hasProtectedAttributes),
    // tar only warns about an attribute that it cannot set, so the warning is turned into a failure.
    giveUpOn: hasProtectedAttributes ? undefined : attributeRefused,
  });

/** Returns a directory as a tar stream. The stream fails if tar fails. `mayChange` tolerates files that change while tar reads them. */
export function archiveOf(cwd: string, mayChange: boolean): ByteStream {
  const end = new AbortController();
  const { stdout, done } = launch([...tar, '--create', '--sparse', '.'], {
    cwd,
    scope: end.signal,
    sandbox: copyingVolume,
    // tar exits with 1 if a file changed while it was read. That counts as success if the volume may be in use.
    tolerated: Number(mayChange),
  });
  async function* incoming(): AsyncGenerator<Uint8Array> {
    yield* stdout;
    await done;
  }
  return {
    incoming: incoming(),
    write: async () => undefined,
    end: async () => undefined,
    close: () => end.abort(),
  };
}

/** An import fails after this long without data. */
const silenceMs = 60_000;

/** Extracts the archive that is written to the stream which `onReady` receives. */
export function receiveArchive(
  dir: string,
  { scope, onProgress }: JobRun,
  onReady: (stream: ByteStream) => void,
): Promise<void> {
  const cut = new AbortController();
  const fail = (): void => cut.abort(new Error('the archive is incomplete'));
  const timer = setTimeout(fail, silenceMs);
  // `true` allows protected attributes from the start, because an upload cannot be repeated if it turns out to have some.
  const { stdin, done } = extractInto(dir, firstToEnd([scope, cut.signal]), true);
  const trailer = new Trailer();
  let bytes = 0;
  onReady({
    incoming: Readable.from([]),
    write(data) {
      timer.refresh();
      if (bytes === 0 && isGzip(data))
        cut.abort(new Error('the archive is compressed: pass it through gunzip'));
      onProgress((bytes += data.length));
      trailer.add(data);
      return writeTo(stdin, data);
    },
    async end() {
      clearTimeout(timer);
      if (!trailer.isComplete) fail();
      stdin.end();
    },
    close() {
      if (!stdin.writableEnded) fail();
    },
  });
  return done.finally(() => {
    clearTimeout(timer);
    cut.abort();
  });
}
