/** The paths of routes and probes. They end up in Traefik's rules and in request lines, so their character sets are narrow. */

const lengthMax = 200;
/** The characters that can appear in a URL's path both literally and percent-encoded. */
export const delimiters = /[@:+=,!$&'()*]/g;
/** Matches a decoded path: any number of `/SEGMENT`, where no segment is empty, `.` or `..`. */
const routeForm = /^(?:\/(?!\.\.?(?:\/|$))[\w.~@:+=,!$&'()* \p{L}\p{M}\p{N}\p{So}-]+)*$/u;

/** These two texts describe the valid paths in error messages. */
export const pathForm = `a path prefix such as /api or /caf%C3%A9, of up to ${lengthMax} characters, without a query or any of ;%"\\^|<>[]{}\``;
export const probeForm = `none, or a path such as /health?full=1, of up to ${lengthMax} characters without spaces`;

/**
 * Normalizes a route's path, so that all spellings claim the same route: it is decoded, and loses its trailing slash. Returns undefined
 * for an invalid path.
 */
export function pathIn(text: string): string | undefined {
  if (text.length > lengthMax + 1 || /\s|%2f/i.test(text)) return undefined;
  try {
    const path = decodeURIComponent(text.replace(/\/$/, ''));
    return routeForm.test(path) && encodeURI(path).length <= lengthMax ? path : undefined;
  } catch {
    return undefined;
  }
}

/** Returns a probe's path and query as they appear in a request line, or undefined if they are invalid. */
export function probeIn(text: string): string | undefined {
  if (text.length > lengthMax || !/^\/[^\s\p{Cc}#\\]*$/u.test(text)) return undefined;
  // The segments `.` and `..` are refused, because `URL` would resolve them to another path.
  if (/^[^?]*\/\.\.?(?:[/?]|$)/.test(text)) return undefined;
  const { pathname, search } = new URL(`http://task${text}`);
  // The length is checked again, because percent-encoding may have added to it.
  const encoded = pathname + search;
  return encoded.length <= lengthMax ? encoded : undefined;
}
