/** The paths of routes and probes. They end up in Traefik's rules and in request lines, so their character sets are narrow. */

const lengthMax = 200;
/** These can be in a URL as they are, and also percent-encoded. */
export const delimiters = /[@:+=,!$&'()*]/g;
const routeForm = /^(?:\/(?!\.\.?(?:\/|$))[\w.~@:+=,!$&'()* \p{L}\p{M}\p{N}\p{So}-]+)*$/u;

export const pathForm = `a path prefix such as /api or /caf%C3%A9, of up to ${lengthMax} characters, without a query or any of ;%"\\^|<>[]{}\``;
export const probeForm = `none, or a path such as /health?full=1, of up to ${lengthMax} characters without spaces`;

/** The path of a route without percent-encoding and without a trailing slash, so that all spellings claim the same route. */
export function pathIn(text: string): string | undefined {
  if (text.length > lengthMax + 1 || /\s|%2f/i.test(text)) return undefined;
  try {
    const path = decodeURIComponent(text.replace(/\/$/, ''));
    return routeForm.test(path) && encodeURI(path).length <= lengthMax ? path : undefined;
  } catch {
    return undefined;
  }
}

/** A path and a query, as they appear in a request line. */
export function probeIn(text: string): string | undefined {
  if (text.length > lengthMax || !/^\/[^\s\p{Cc}#\\]*$/u.test(text)) return undefined;
  if (/^[^?]*\/\.\.?(?:[/?]|$)/.test(text)) return undefined;
  const { pathname, search } = new URL(`http://task${text}`);
  return [pathname + search].find(({ length }) => length <= lengthMax);
}
