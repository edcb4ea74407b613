import type { Key } from 'node:readline';
import { clean } from './text.ts';

/** Sort orders; the key `s` selects the next one. */
export const sorts = ['name', 'cpu', 'memory', 'disk', 'tasks'] as const;
export type Sort = (typeof sorts)[number];

/** The view options that the user selects with keys in `natswarm top`. */
export interface Selection {
  readonly sort: Sort;
  /** Only rows with this in their names are listed. */
  readonly search: string;
  /** Keys are appended to `search`. */
  readonly isTyping: boolean;
  /** Tasks are listed instead of services. */
  readonly showsTasks: boolean;
}
export const initialSelection: Selection = {
  sort: 'name',
  search: '',
  isTyping: false,
  showsTasks: false,
};

const searchLengthMax = 60;

/** Returns the selection after a key press, or undefined if the key quits the program. */
export function applyKey(
  selection: Selection,
  { name, sequence = '', ctrl, meta }: Key,
): Selection | undefined {
  if (ctrl === true && name === 'c') return undefined;
  if (name === 'escape') return { ...selection, search: '', isTyping: false };
  if (selection.isTyping)
    return applyTyping(selection, { name, text: ctrl || meta ? '' : sequence });
  if (sequence === 'q') return undefined;
  if (sequence === '/') return { ...selection, isTyping: true };
  if (sequence === 't') return { ...selection, showsTasks: !selection.showsTasks };
  if (sequence !== 's') return selection;
  return {
    ...selection,
    sort: sorts[(sorts.indexOf(selection.sort) + 1) % sorts.length] ?? 'name',
  };
}

function applyTyping(
  selection: Selection,
  { name, text }: { readonly name: string | undefined; readonly text: string },
): Selection {
  if (name === 'return' || name === 'enter') return { ...selection, isTyping: false };
  if (name === 'backspace') return { ...selection, search: selection.search.replace(/.$/su, '') };
  // control sequences, such as arrow keys, are removed
  const search = selection.search + clean(text);
  return search.length > searchLengthMax ? selection : { ...selection, search };
}
