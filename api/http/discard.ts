import type { Readable } from 'node:stream';
import { TokenBucket } from '../../domain/assign/bucket.ts';
import { limits } from '../../domain/limits.ts';

/**
 * Returns a function that reads unwanted data, up to a limit a second for all connections together: clients that send without end would
 * otherwise keep the daemon busy. Beyond the limit, the connection is closed.
 * @param now ms, monotonic
 */
export function discarder(now: () => number): (stream: Readable) => void {
  const rate = { burst: limits.discardBurstBytes, perS: limits.discardBytesPerS };
  const bucket = new TokenBucket(rate, now());
  return (stream) => {
    stream.on('data', (chunk: Buffer) => {
      if (!bucket.spend(chunk.length, now())) stream.destroy();
    });
    stream.resume();
  };
}
