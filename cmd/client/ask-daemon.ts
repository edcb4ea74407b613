import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { errorText } from '../../domain/errors.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';
import { connectTo, type DaemonHost, defaultHost, hostFrom } from './host.ts';

/** Deadline of a request without its own signal, ms. Pruning images can take minutes. */
const deadlineMs = 600_000;

export interface DaemonRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: OutgoingHttpHeaders;
  /** Sent as JSON. */
  readonly body?: object | undefined;
  readonly signal?: AbortSignal;
}

export const socketHost = (path: string): DaemonHost => ({
  url: `unix://${path}`,
  from: 'its socket',
});

/** Resolves with the head of the response. After status 101, its `socket` is the upgraded connection. */
export function openRequest(
  host: DaemonHost,
  { body, ...options }: DaemonRequest,
): Promise<IncomingMessage> {
  const type = body && { 'content-type': 'application/json' };
  const headers = { host: 'natswarm', ...type, ...options.headers };
  return new Promise((resolve, reject) => {
    const sent = request({ ...options, headers, createConnection: () => connectTo(host) }, resolve);
    sent.on('upgrade', (response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve(response);
    });
    sent.on('error', reject).end(body && JSON.stringify(body));
  });
}

/** Sends one request and resolves with its whole answer. Rejects if there is none, or only a part of it. */
export async function askHost(
  host: DaemonHost,
  asked: DaemonRequest,
): Promise<{ readonly status: number; readonly body: Buffer }> {
  const { signal = timeoutSignal(deadlineMs) } = asked;
  const answer = await openRequest(host, { ...asked, signal }).catch((error: unknown) => {
    const why = signal.aborted ? 'no response in time' : errorText(error);
    throw new Error(`cannot reach the daemon at ${pathIn(host.url)} (${host.from}): ${why}`);
  });
  const whole = await buffer(answer).catch(() => {
    throw new Error('the connection to the daemon was lost during its response');
  });
  return { status: answer.statusCode ?? 0, body: whole };
}

/** Resolves with the JSON of the answer. Rejects with an `HttpError`, and if there is no answer. */
export async function askJson<T>(host: DaemonHost, asked: DaemonRequest): Promise<T> {
  const { status, body } = await askHost(host, asked);
  if (status >= 300) throw new HttpError(status, messageIn(body));
  const text = body.toString().trim();
  return (text === '' ? {} : JSON.parse(text)) as T;
}

const pathIn = (url: string): string => url.replace(/^unix:\/\//, '');

/** Finds the daemon. Docker's context counts if natswarm is behind it; rejects if a variable leads to an engine without natswarm. */
export async function findHost(flag: string | undefined): Promise<DaemonHost> {
  const host = hostFrom(flag);
  if (host.from !== 'DOCKER_HOST' && host.isGuess !== true) return host;
  const { status } = await askHost(host, { method: 'GET', path: '/natswarm/tree' });
  if (status !== 404) return host;
  if (host.isGuess === true) return { url: defaultHost, from: 'the default' };
  throw new Error(
    `${host.url} (${host.from}) is a Docker Engine without natswarm; name the socket of natswarm daemon with --host or NATSWARM_HOST`,
  );
}

/** Resolves with the answer's body. Rejects with the daemon's error. */
export async function askDaemon(
  flag: string | undefined,
  path: string,
  method: 'GET' | 'POST' | 'DELETE',
  given?: object,
): Promise<Buffer> {
  const host = await findHost(flag);
  const { status, body } = await askHost(host, { method, path, body: given });
  if (status < 300) return body;
  const said = messageIn(body);
  if (status === 404 && said === 'page not found') throw new Error(notThere(host));
  throw new Error(said);
}

export const askDaemonJson = async <T>(...asked: Parameters<typeof askDaemon>): Promise<T> =>
  JSON.parse(String(await askDaemon(...asked))) as T;

const notThere = ({ url, from }: DaemonHost): string =>
  `the daemon at ${url} (${from}) does not support this: it is a Docker Engine without natswarm, or an older natswarm; ` +
  'name another one with --host, or upgrade it';

export function messageIn(body: Buffer): string {
  try {
    return (JSON.parse(body.toString()) as { message: string }).message;
  } catch {
    return body.toString().slice(0, 1_000);
  }
}
