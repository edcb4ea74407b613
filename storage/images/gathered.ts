import type { FileHandle } from 'node:fs/promises';

/**
 * Larger parts of a stream: TLS brings 16 KiB at a time, and on a busy machine a write for each takes longer than the network.
 * All parts share one buffer, which spares garbage collections: a part is valid until the next one is requested.
 */
export async function* gathered(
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

/** Writes all bytes: a disk that fills up takes a part without an error. */
export async function writeAt(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
}
