import type { Key } from 'node:readline';
import { clean } from './text.ts';

/** Sort orders; the key `s` selects the next one. */
export const sorts = ['name', 'cpu', 'memory', 'disk', 'tasks'] as const;
export type Sort = (typeof sorts)[number];

/** The view options that the user selects with keys in `natswarm top`. */
export interface Look {
  readonly sort: Sort;
  /** Only rows with this in their names are listed. */
  readonly search: string;
  /** Keys are appended to `search`. */
  readonly isTyping: boolean;
  /** Tasks are listed instead of services. */
  readonly showsTasks: boolean;
}
export const firstLook: Look = { sort: 'name', search: '', isTyping: false, showsTasks: false };

const searchLengthMax = 60;

/** Returns the selection after a key press, or undefined if the key quits the program. */
export function press(look: Look, { name, sequence = '', ctrl, meta }: Key): Look | undefined {
  if (ctrl === true && name === 'c') return undefined;
  if (name === 'escape') return { ...look, search: '', isTyping: false };
  if (look.isTyping) return type(look, { name, text: ctrl || meta ? '' : sequence });
  if (sequence === 'q') return undefined;
  if (sequence === '/') return { ...look, isTyping: true };
  if (sequence === 't') return { ...look, showsTasks: !look.showsTasks };
  if (sequence !== 's') return look;
  return { ...look, sort: sorts[(sorts.indexOf(look.sort) + 1) % sorts.length] ?? 'name' };
}

function type(
  look: Look,
  { name, text }: { readonly name: string | undefined; readonly text: string },
): Look {
  if (name === 'return' || name === 'enter') return { ...look, isTyping: false };
  if (name === 'backspace') return { ...look, search: look.search.replace(/.$/su, '') };
  // control sequences, such as arrow keys, are removed
  const search = look.search + clean(text);
  return search.length > searchLengthMax ? look : { ...look, search };
}
