/** Reads the whole content of a stream. If it exceeds `bytesMax`, closes the stream and rejects with `tooLarge`. */
export async function readAtMost(
  stream: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLarge: Error,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw tooLarge;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
