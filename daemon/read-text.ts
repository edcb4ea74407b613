import { readFileSync } from 'node:fs';

/** Reads a text file that a user has written: editors of Windows begin it with a byte order mark, possibly in UTF-16. */
export function readText(path: string): string {
  const bytes = readFileSync(path);
  const isWide = bytes[0] === 0xff && bytes[1] === 0xfe;
  return new TextDecoder(isWide ? 'utf-16le' : 'utf-8').decode(bytes);
}
