import { Readable } from 'node:stream';
import type { ByteStream, JobRun } from '../../actors/agent/ports/storage.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { launch, type Launched } from './programs.ts';

const tar = ['tar', '--numeric-owner', '--xattrs', '--xattrs-include=*', '--file=-'];
/** Every tar archive ends with so many zeros. tar itself accepts one that is cut between two files. */
const trailerBytes = 1_024;

export const extractInto = (cwd: string, scope: AbortSignal): Launched =>
  launch([...tar, '--extract', '--ignore-zeros'], { cwd, scope, sandbox: 'rw' });

/** A directory as a tar stream, which fails if tar does. */
export function archiveOf(cwd: string, mayChange: boolean): ByteStream {
  const end = new AbortController();
  const { stdout, done } = launch([...tar, '--create', '--sparse', '.'], {
    cwd,
    scope: end.signal,
    sandbox: 'ro',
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

/** An import fails after so long without data, ms. */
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
  const { stdin, done } = extractInto(dir, firstToEnd([scope, cut.signal]));
  let [bytes, zeros] = [0, 0];
  onReady({
    incoming: Readable.from([]),
    write(data) {
      timer.refresh();
      onProgress((bytes += data.length));
      const last = data.findLastIndex((byte) => byte !== 0);
      zeros = last < 0 ? zeros + data.length : data.length - 1 - last;
      return new Promise((resolve, reject) => {
        stdin.write(data, (error) => (error ? reject(error) : resolve()));
      });
    },
    async end() {
      clearTimeout(timer);
      if (zeros < trailerBytes) fail();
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
