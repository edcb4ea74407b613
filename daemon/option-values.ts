import { InvalidArgumentError } from 'commander';

/** Collects the values of a command-line option that can be given several times. */
export const repeatable = (text: string, before: readonly string[] = []): readonly string[] => [
  ...before,
  text,
];

export const refused = (wanted: string, text: string): InvalidArgumentError =>
  new InvalidArgumentError(`expected ${wanted}, got "${text}".`);

export function port(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < 1 || value > 65535)
    throw refused('a port from 1 to 65535', text);
  return value;
}
