import type { FileHandle } from 'node:fs/promises';

/**
 * Regroups a stream into larger parts. TLS delivers 16 KiB at a time, and on a busy machine a write for each takes longer than the network.
 * All parts share one buffer to avoid garbage collections, so a part is valid only until the next one is requested.
 */
export async function* inLargerParts(
  source: AsyncIterable<Buffer>,
  partBytes: number,
): AsyncGenerator<Buffer> {
  const part = Buffer.allocUnsafe(partBytes);
  let size = 0;
  for await (const chunk of source) {
    for (let taken = 0; taken < chunk.length;) {
      const copied = chunk.copy(part, size, taken);
      taken += copied;
      size += copied;
      if (size < partBytes) break;
      yield part;
      size = 0;
    }
  }
  if (size > 0) yield part.subarray(0, size);
}

/** Writes all bytes at a position. It loops, because a disk that fills up accepts a partial write without an error. */
export async function writeAt(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
}
