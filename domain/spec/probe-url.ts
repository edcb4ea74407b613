import { limits } from '../limits.ts';

/** Addresses that nodes request for a service: with a host, or as `http://:PORT/PATH` at the service's own tasks. */
const ownForm = /^http:\/\/:(\d{1,5})(\/\S*)?$/;

export interface ProbeUrl {
  /** As it was given. */
  readonly url: string;
  /** The port of the task itself; undefined for an address with a host. */
  readonly ownPort: number | undefined;
}

/** Returns undefined for anything else, and for addresses with a user name, which everybody could read. */
export function probeUrlIn(url: string): ProbeUrl | undefined {
  if (url.length > limits.probeUrlLengthMax) return undefined;
  const [, digits] = ownForm.exec(url) ?? [];
  const ownPort = Number(digits);
  if (digits !== undefined) return ownPort >= 1 && ownPort <= 65_535 ? { url, ownPort } : undefined;
  const isPlain = /^https?:\/\/[^\s/@:?#][^\s/@]*(?:\/\S*)?$/.test(url) && URL.canParse(url);
  return isPlain ? { url, ownPort: undefined } : undefined;
}
