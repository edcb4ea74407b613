import { Fault } from './errors.ts';

/** Decodes a user's text file. It is UTF-8, unless it has the byte order mark of UTF-16, with which PowerShell and Notepad save it. */
export function decodedText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

function encodingOf(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le';
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be';
  return 'utf-8';
}

/**
 * Returns an error message if a decoded file has NUL characters, as UTF-16 without a byte order mark does.
 * @param name The file's description, with which the message begins.
 */
export const encodingError = (text: string, name: string): string | undefined =>
  text.includes('\0')
    ? `${name} contains NUL bytes, so it may be UTF-16 without a byte order mark; save it as UTF-8`
    : undefined;

/** Returns the text, or throws its `encodingError`. */
export function checkedText(text: string, name: string): string {
  const error = encodingError(text, name);
  if (error !== undefined) throw new Fault('InvalidArgument', error);
  return text;
}
