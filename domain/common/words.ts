/** Formats a count with its noun: `1 task`, `3 tasks`. */
export const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`;

/** Formats a list with at most `most` entries: `a`, `a and b`, `a, b and 4 more`. */
export function listed(names: readonly string[], most = 3): string {
  const shown =
    names.length <= most ? names : [...names.slice(0, most - 1), `${names.length - most + 1} more`];
  const last = shown.at(-1) ?? '';
  return shown.length < 2 ? last : `${shown.slice(0, -1).join(', ')} and ${last}`;
}

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** Formats a size in steps of 1024, like the docker CLI: `--limit-memory 512m` is `512 MiB`. */
export function bytes(value: number): string {
  const step = value < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(value) / 10));
  const scaled = value / 1024 ** step;
  return `${scaled >= 100 ? Math.round(scaled) : Math.round(scaled * 10) / 10} ${units[step]}`;
}

/** Formats a time in ms: `2026-01-02 03:04 UTC`. */
export const utcTime = (at: number): string =>
  `${new Date(at).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

/** Removes credentials and queries from the URLs in a text. The URL of an update's check, or of a repository, may have a token. */
export const withoutTokens = (text: string): string =>
  text.replaceAll(/(https?:\/\/)(?:[^\s/]*@)?([^\s?]*)(?:\?\S*)?/g, '$1$2');
