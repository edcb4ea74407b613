import { type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { swarmInfo } from '../../api/view/info.ts';
import { errorText } from '../../domain/errors.ts';
import { connectTo, type DaemonHost, defaultHost, hostFrom } from './host.ts';

/** Limit for silence of the daemon, ms. */
const silenceMs = 60_000;

export interface DaemonRequest {
  readonly method: string;
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: object | undefined;
  readonly signal?: AbortSignal;
}

export const socketHost = (path: string): DaemonHost => ({
  url: `unix://${path}`,
  from: 'its socket',
});

/** The path of a list of Docker's API with these filters. */
export const filtered = (path: string, filters: Readonly<Record<string, readonly string[]>>) =>
  `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`;

/** `Swarm` in `GET /info`. */
export type SwarmInfo = ReturnType<typeof swarmInfo>;

/** Sends one request and resolves with its whole answer. Rejects if there is none, or only a part of it. */
export async function askHost(
  host: DaemonHost,
  { method, path, body, signal }: DaemonRequest,
): Promise<{ readonly status: number; readonly body: Buffer }> {
  const headers = { host: 'natswarm', ...(body && { 'content-type': 'application/json' }) };
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const createConnection = () => connectTo(host);
    const asked = request({
      method,
      path,
      headers,
      signal,
      createConnection,
      timeout: silenceMs,
    });
    asked.on('timeout', () =>
      asked.destroy(new Error(`no response within ${silenceMs / 1_000} s`)),
    );
    asked.on('response', resolve).on('error', reject);
    asked.end(body === undefined ? undefined : JSON.stringify(body));
  }).catch((error: unknown) => {
    throw new Error(
      `cannot reach the daemon at ${pathIn(host.url)} (${host.from}): ${errorText(error)}`,
    );
  });
  const whole = await buffer(answer).catch(() => {
    throw new Error('the connection to the daemon was lost during its response');
  });
  return { status: answer.statusCode ?? 0, body: whole };
}

export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Resolves with the JSON of the answer. Rejects with a `Refusal`, and if there is no answer. */
export async function askJson<T>(host: DaemonHost, asked: DaemonRequest): Promise<T> {
  const { status, body } = await askHost(host, asked);
  if (status >= 300) throw new Refusal(status, messageIn(body));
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
