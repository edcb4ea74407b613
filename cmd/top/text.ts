import stringWidth from 'string-width';
import { plain } from '../../dashboard/model/words.ts';
import { withoutEscapes } from '../../domain/common/printable.ts';

const graphemes = new Intl.Segmenter('en', { granularity: 'grapheme' });
/** Marks and joiners of zero width. */
const zeroWidth = /(?!\p{Emoji_Modifier})[\p{M}\p{Default_Ignorable_Code_Point}]/gu;
/** Texts whose width is their length. */
const isSimple = /^[\x20-\x7e]*$/;

/** Returns the text as one line without terminal control sequences. */
export const clean = (text: string): string =>
  isSimple.test(text) ? text : plain(withoutEscapes(text).replaceAll(/[\t\n]/g, ' '));

const columnsOf = (grapheme: string): number =>
  Math.min(2, stringWidth(grapheme) === 0 ? 0 : stringWidth(grapheme.replaceAll(zeroWidth, '')));

export function widthOf(text: string): number {
  if (isSimple.test(text)) return text.length;
  let width = 0;
  for (const { segment } of graphemes.segment(text)) width += columnsOf(segment);
  return width;
}

/** Truncates the text, with `…` at the end. */
export function clip(text: string, columns: number): string {
  if (widthOf(text) <= columns) return text;
  if (columns < 1) return '';
  let prefix = '';
  let width = 0;
  for (const { segment } of graphemes.segment(text)) {
    width += columnsOf(segment);
    if (width > columns - 1) break;
    prefix += segment;
  }
  return `${prefix}…`;
}

export function inColumn(text: string, columns: number, isNumber: boolean): string {
  const clipped = clip(text, columns);
  const gap = ' '.repeat(columns - widthOf(clipped));
  return isNumber ? gap + clipped : clipped + gap;
}
