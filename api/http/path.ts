/**
 * Parses request paths like the engine's own router (Go's net/http and gorilla/mux). Routing by the path that the engine would see keeps
 * disguised swarm requests (`/%73warm/init`, `//swarm/init`) from reaching the engine.
 */

export interface OkTarget {
  readonly kind: 'ok';
  /** The percent-decoded path. */
  readonly path: string;
  /** The query string, without `?`. */
  readonly query: string;
  /** Path and query as they were sent, for the engine. */
  readonly raw: string;
}
export type Target =
  | OkTarget
  /** The path is not clean: the client is redirected to the clean one. */
  | { readonly kind: 'redirect'; readonly location: string }
  | { readonly kind: 'bad' };

const beyondAscii = /[\x80-\uffff]/;
const mayBeUnclean = /\/[./]/;
const origin = /^[a-z][a-z0-9+.-]*:\/\/[^/?]*/i;

/** Reads a request target in origin or absolute form. */
export function parseTarget(url: string): Target {
  const raw = url.replace(origin, '');
  const at = raw.indexOf('?');
  const encoded = at === -1 ? raw : raw.slice(0, at);
  const query = at === -1 ? '' : raw.slice(at + 1);
  if (!encoded.startsWith('/')) return { kind: 'bad' };
  const path = decode(encoded);
  if (path === undefined) return { kind: 'bad' };
  const clean = mayBeUnclean.test(path) ? cleanPath(path) : path;
  if (clean === path) return { kind: 'ok', path, query, raw };
  return { kind: 'redirect', location: encodeURI(clean) + (at === -1 ? '' : `?${query}`) };
}

/** Decodes a path as UTF-8, which Node has read as Latin-1. Returns undefined for an invalid escape. */
function decode(encoded: string): string | undefined {
  const text = beyondAscii.test(encoded) ? Buffer.from(encoded, 'latin1').toString() : encoded;
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

/** Resolves `.`, `..` and empty elements; a trailing slash stays. */
function cleanPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/'))
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  const clean = `/${parts.join('/')}`;
  return path.endsWith('/') && clean !== '/' ? `${clean}/` : clean;
}
