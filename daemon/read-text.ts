import { readFileSync } from 'node:fs';
import { checkedText, decodedText } from '../domain/common/decoded-text.ts';

/** Reads a user's text file, or standard input. Throws if it is not text in a supported encoding. */
export const readText = (path: string | 0): string =>
  checkedText(decodedText(readFileSync(path)), path === 0 ? 'standard input' : path);
