const words: ReadonlyMap<string, boolean> = new Map([
  ['true', true],
  ['yes', true],
  ['on', true],
  ['1', true],
  ['false', false],
  ['no', false],
  ['off', false],
  ['0', false],
]);

/** Parses a boolean, such as `yes`, `off` or `1`; returns undefined for anything else. */
export const truthIn = (text: string): boolean | undefined => words.get(text.trim().toLowerCase());
