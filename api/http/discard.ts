import type { Readable } from 'node:stream';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { limits } from '../../domain/common/limits.ts';

/**
 * Returns a function that reads and discards a stream's data. All connections share one rate limit, so that clients that send endlessly
 * cannot keep the daemon busy. A connection that exceeds the limit is closed.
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
