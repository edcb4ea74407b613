/** Decodes a user's text file. PowerShell and Notepad save UTF-16; without a byte order mark, the zeros in its ASCII characters show that. */
export function decodedText(bytes: Uint8Array): string {
  const zero = bytes.subarray(0, 64).indexOf(0);
  const isWide = zero >= 0 && bytes[zero + 1] !== 0 && bytes[zero + 2] === 0;
  const guess = isWide ? (zero % 2 ? '16le' : '16be') : '8';
  const marked = { '255,254': '16le', '254,255': '16be' }[bytes.subarray(0, 2).join()];
  return new TextDecoder(`utf-${marked ?? guess}`).decode(bytes);
}
