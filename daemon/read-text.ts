import { readFileSync } from 'node:fs';
import { decodedText } from '../domain/decoded-text.ts';

export const readText = (path: string | 0): string => decodedText(readFileSync(path));
