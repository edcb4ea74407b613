import { limits } from '../common/limits.ts';

// Parses the URLs that nodes request for a service, in update checks and for custom metrics. Such a URL either has a host, or is
// `http://:PORT/PATH`, which addresses the service's own tasks.

const ownForm = /^http:\/\/:(\d{1,5})(\/\S*)?$/;

export interface ProbeUrl {
  /** The URL as the user wrote it. */
  readonly url: string;
  /** The port of the task itself; undefined for an address with a host. */
  readonly ownPort: number | undefined;
}

/** Parses a probe URL. Returns undefined if it has neither form, or if it contains credentials, which everybody could read. */
export function probeUrlIn(url: string): ProbeUrl | undefined {
  if (url.length > limits.probeUrlLengthMax) return undefined;
  const [, digits] = ownForm.exec(url) ?? [];
  const ownPort = Number(digits);
  if (digits !== undefined) return ownPort >= 1 && ownPort <= 65_535 ? { url, ownPort } : undefined;
  const isPlain = /^https?:\/\/[^\s/@:?#][^\s/@]*(?:\/\S*)?$/.test(url) && URL.canParse(url);
  return isPlain ? { url, ownPort: undefined } : undefined;
}
