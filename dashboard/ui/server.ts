import { HttpError } from '../../lib/http-error.ts';
import { linesOf } from '../../lib/lines.ts';
import { parse, piecesOf } from './lines.ts';

export interface Server {
  get<Data>(path: string, signal?: AbortSignal): Promise<Data>;
  post<Data>(path: string, body: unknown, signal?: AbortSignal): Promise<Data>;
  /**
   * Requests a stream of JSON lines.
   * @param onOpen called when the server has accepted the request
   */
  lines<Line>(path: string, signal: AbortSignal, onOpen?: () => void): AsyncGenerator<Line>;
}

/** How long a response may take to begin, ms. Browsers queue requests silently once six connections to an address are in use. */
const RESPONSE_MS = 15_000;
/** The timeout for a past state, ms. The manager reconstructs it slowly, so as not to delay commands. */
const PAST_MS = 120_000;

/** Returns the client of the dashboard's server. The token is sent as a header and not as a cookie, so that other sites cannot use it. */
export function serverAt(token: () => string, request: typeof fetch): Server {
  const send = async (path: string, init: RequestInit): Promise<Response> => {
    const headers = { authorization: `Bearer ${token()}`, 'content-type': 'application/json' };
    const timeout = new AbortController();
    const ms = path.startsWith('past?') ? PAST_MS : RESPONSE_MS;
    const timer = setTimeout(() => timeout.abort(new Error(timeoutText(path, ms))), ms);
    const signal = AbortSignal.any(init.signal ? [init.signal, timeout.signal] : [timeout.signal]);
    const response = await request(`/api/${path}`, { ...init, headers, signal }).finally(() =>
      clearTimeout(timer),
    );
    if (response.ok) return response;
    throw new HttpError(response.status, await messageOf(response));
  };
  return {
    get: async <Data>(path: string, signal?: AbortSignal) =>
      parse<Data>(await (await send(path, { signal: signal ?? null })).text()),
    post: async <Data>(path: string, body: unknown, signal?: AbortSignal) => {
      const init = { method: 'POST', body: JSON.stringify(body), signal: signal ?? null };
      return parse<Data>(await (await send(path, init)).text());
    },
    async *lines<Line>(path: string, signal: AbortSignal, onOpen?: () => void) {
      const { body } = await send(path, { signal });
      onOpen?.();
      if (body) for await (const line of linesOf(piecesOf(body))) yield parse<Line>(line);
    },
  };
}

const timeoutText = (path: string, ms: number): string =>
  `no response within ${ms / 1000} s${path === 'actions' ? ', so the outcome is unknown' : ''}; if many windows of the dashboard are visible, close some`;

async function messageOf(response: Response): Promise<string> {
  try {
    const { message } = (await response.json()) as { readonly message?: unknown };
    if (typeof message === 'string' && message !== '') return message;
  } catch {
    // not JSON: the response of a proxy
  }
  return `the server responded with status ${response.status}`;
}
