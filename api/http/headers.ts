import type { IncomingMessage } from 'node:http';

/** Headers of one connection, which are never forwarded (RFC 9110 §7.6.1). */
const hopByHop: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'transfer-encoding',
  'upgrade',
]);

export const isHopByHop = (name: string): boolean => hopByHop.has(name);

/**
 * Reports whether a request's body length is unambiguous. Otherwise the engine could read it as two requests. Node's parser refuses such
 * requests as well.
 */
export function hasOneLength(req: IncomingMessage): boolean {
  const lengths = req.headersDistinct['content-length'] ?? [];
  const codings = req.headersDistinct['transfer-encoding'] ?? [];
  if (codings.length > 0)
    return lengths.length === 0 && codings.length === 1 && codings[0]?.toLowerCase() === 'chunked';
  return lengths.length === 0 || (lengths.length === 1 && /^[0-9]+$/.test(lengths[0] ?? ''));
}

export const hasBody = ({ headers }: IncomingMessage): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0;

const connectionHeaderNames = (connection: string | undefined): ReadonlySet<string> =>
  new Set((connection ?? '').split(',').map((name) => name.trim().toLowerCase()));

/** Returns the request headers to forward to the engine, with exactly one header that gives the body's length. */
export function requestHeaders(req: IncomingMessage): Record<string, string | string[]> {
  const dropped = connectionHeaderNames(req.headers.connection);
  const out: Record<string, string | string[]> = {};
  for (const [name, values = []] of Object.entries(req.headersDistinct))
    if (!hopByHop.has(name) && !dropped.has(name) && name !== 'host')
      out[name] = values.length === 1 ? (values[0] ?? '') : values;
  if (req.headers['transfer-encoding'] !== undefined) out['transfer-encoding'] = 'chunked';
  else if (req.headers['content-length'] === undefined && mayHaveBody(req))
    out['content-length'] = '0';
  return out;
}

const mayHaveBody = ({ method }: IncomingMessage): boolean =>
  method === 'POST' || method === 'PUT' || method === 'PATCH';

/**
 * Returns the engine's response headers to forward to the client, as a flat list of names and values.
 * @param isEdited the length of the body changes
 */
export function responseHeaders(response: IncomingMessage, isEdited = false): string[] {
  const dropped = connectionHeaderNames(
    `${response.headers.connection ?? ''}${isEdited ? ',content-length' : ''}`,
  );
  const out: string[] = [];
  for (let i = 0; i + 1 < response.rawHeaders.length; i += 2) {
    const name = response.rawHeaders[i] ?? '';
    const lower = name.toLowerCase();
    if (!hopByHop.has(lower) && !dropped.has(lower))
      out.push(name, response.rawHeaders[i + 1] ?? '');
  }
  return out;
}
