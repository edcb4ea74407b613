import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { errorText } from '../domain/common/errors.ts';
import { engineApiMinor } from '../domain/common/requirements.ts';
import { pause, systemClock, timeoutSignal } from '../lib/clock.ts';
import { HttpError } from '../lib/http-error.ts';
import { firstToEnd } from '../lib/scopes.ts';
import { withFailover } from './failover.ts';
import {
  connectTo,
  contextAdvice,
  type DaemonHost,
  hostFrom,
  isRemoteDaemon,
  localHost,
} from './host.ts';
import { withTunnel } from './tunnel.ts';
import { VersionCheck } from './version-check.ts';

// The CLI's HTTP requests to a daemon, with timeouts, the version check, and errors that suggest a remedy.
// `openRequest` returns a response stream, `requestHost` a complete response of any status, and `requestJson` the parsed body of a
// success. `requestDaemon` first finds the daemon from the `--host` flag, and skips the version check.

/** Deadline of a request without its own signal, ms. Pruning images can take minutes. */
const deadlineMs = 600_000;

export interface DaemonRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: OutgoingHttpHeaders;
  /** Sent as JSON. */
  readonly body?: object | undefined;
  /** Sent as it is, in place of `body`. */
  readonly upload?: Readable | undefined;
  readonly signal?: AbortSignal;
}

/** Returns the host for a daemon at a local Unix socket. */
export const socketHost = (path: string): DaemonHost => ({
  url: `unix://${path}`,
  from: 'its socket',
});

/** Returns the host for a Docker Engine at a local Unix socket. */
export const engineHost = (path: string): DaemonHost => ({ ...socketHost(path), isEngine: true });

/** The version check of each daemon, by its URL. */
const versionChecks = new Map<string, VersionCheck>();

/** Finds the daemon. Requests to it reject if the swarm is older than the last release. */
export const findHost = async (flag: string | undefined): Promise<DaemonHost> =>
  withVersionCheck(await findHostOfAnyVersion(flag));

/** Makes requests to the host check the swarm's feature level, the number of the feature set that all of its managers support. */
export function withVersionCheck(host: DaemonHost): DaemonHost {
  const readLevel = async (): Promise<number> =>
    (
      await requestJson<{ readonly Level: number }>(host, {
        method: 'GET',
        path: '/natswarm/level',
      })
    ).Level;
  return {
    ...host,
    versionCheck: versionChecks.getOrInsertComputed(host.url, () => new VersionCheck(readLevel)),
  };
}

/**
 * Finds the daemon without checking its version, for commands that upgrade, back up, diagnose or repair a swarm. If the Docker context
 * is a local engine without natswarm, the default socket is used instead. Rejects if an environment variable selects such an engine.
 */
export async function findHostOfAnyVersion(flag: string | undefined): Promise<DaemonHost> {
  const host = await withTunnel(await withFailover(hostFrom(flag)));
  const isFromDockerSettings = host.from === 'DOCKER_HOST' || host.dockerContext !== undefined;
  if (!isFromDockerSettings || isRemoteDaemon(host.url)) return host;
  // Docker's own settings may lead to a plain Docker Engine, which responds to natswarm's routes with 404.
  const { status } = await requestHost(host, { method: 'GET', path: '/natswarm/tree' });
  if (status !== 404) return host;
  if (host.dockerContext === 'guessed') return localHost;
  throw new Error(
    `${host.url} (${host.from}) is a Docker Engine without natswarm; specify the natswarm socket with --host or NATSWARM_HOST`,
  );
}

/** Sends a request and resolves with its JSON response. Rejects with an `HttpError` for an error status, or if no response arrives. */
export async function requestJson<T>(host: DaemonHost, daemonRequest: DaemonRequest): Promise<T> {
  const text = (await requestBytes(host, daemonRequest)).toString().trim();
  return (text === '' ? {} : JSON.parse(text)) as T;
}

async function requestBytes(host: DaemonHost, daemonRequest: DaemonRequest): Promise<Buffer> {
  const { status, body, reason } = await requestHost(host, daemonRequest);
  if (status < 300) return body;
  const message = messageIn(body);
  throw new HttpError(
    status,
    status === 404 && message === 'page not found' ? unsupportedRouteMessage(host) : message,
    reason,
  );
}

/** While a request waits, the daemon is pinged at this interval, and has this long to respond, ms. */
const pingMs = { every: 2_000, limit: 8_000 } as const;

/** The daemon has not responded to a ping in time. It may only be busy. */
export class Unresponsive extends Error {}

class TunnelLost extends Error {}

/** Reports whether the error means that the SSH connection is lost. It is never reopened, so retrying does not help. */
export const isTunnelLost = (error: unknown): boolean =>
  error instanceof TunnelLost || (error instanceof Error && isTunnelLost(error.cause));

/** Runs work that may legitimately take long, and aborts it with `Unresponsive` if the daemon stops responding to pings. */
export async function whileResponsive<T>(
  host: DaemonHost,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const pingScope = new AbortController();
  const workScope = new AbortController();
  // a ping must not queue behind slow requests
  const unpooled = { ...host, pool: undefined };
  const pingUntilTimeout = async (): Promise<never> => {
    for (;;) {
      await pause(systemClock, pingMs.every, pingScope.signal);
      pingScope.signal.throwIfAborted();
      const limit = timeoutSignal(pingMs.limit);
      const ping = {
        method: 'HEAD',
        path: '/_ping',
        signal: firstToEnd([pingScope.signal, limit]),
      };
      // Only a timeout counts here. The work notices other failures, such as a closed socket, by itself.
      await send(unpooled, ping).then(
        (response) => response.destroy(),
        () => undefined,
      );
      if (limit.aborted) throw new Unresponsive(unreachable(host, 'request timed out').message);
    }
  };
  try {
    return await Promise.race([work(workScope.signal), pingUntilTimeout()]);
  } catch (error) {
    workScope.abort();
    throw error;
  } finally {
    pingScope.abort();
  }
}

const unreachable = ({ url, from }: DaemonHost, why: string): Error =>
  new Error(`cannot reach the daemon at ${pathIn(url)} (${from}): ${why}`);

/** The explanations of connection errors, by Node's error code. Some codes mean something else through an SSH tunnel. */
const textsByErrorCode: Readonly<Record<string, string>> = {
  EACCES: 'permission denied; run as root or join the docker group',
  ENOENT: 'no such socket; is natswarm running?',
  ECONNREFUSED: 'connection refused; is natswarm running?',
  ABORT_ERR: 'request timed out',
};
const tunnelTextsByErrorCode: typeof textsByErrorCode = {
  ...textsByErrorCode,
  ECONNREFUSED: 'the SSH connection was lost; run the command again',
  ECONNRESET: 'the connection was closed; is natswarm running?',
};

/** Sends a request that `end` can abort in addition to its own signal, and turns a connection error into a message with a remedy. */
const sendUntil = (
  host: DaemonHost,
  daemonRequest: DaemonRequest,
  end: AbortSignal,
): Promise<IncomingMessage> =>
  send(host, { ...daemonRequest, signal: firstToEnd([end, daemonRequest.signal ?? end]) }).catch(
    (error: NodeJS.ErrnoException) => {
      throw connectionError(host, error);
    },
  );

/** Returns the error that tells the user why the connection has failed, and what to do. */
function connectionError(host: DaemonHost, error: NodeJS.ErrnoException): Error {
  const isOverSsh = host.tunnel !== undefined;
  const texts = isOverSsh ? tunnelTextsByErrorCode : textsByErrorCode;
  const explanation = texts[error.code ?? ''] ?? errorText(error);
  if (isOverSsh && error.code === 'ECONNREFUSED')
    return new TunnelLost(unreachable(host, explanation).message);
  // If the user has not chosen this local daemon explicitly, they may have meant a remote swarm in another Docker context.
  const isImplicitHost = host.dockerContext === 'guessed' || host.from === localHost.from;
  const advice = isImplicitHost ? contextAdvice() : undefined;
  return unreachable(host, advice === undefined ? explanation : `${explanation}\n${advice}`);
}

const isRead = ({ method }: DaemonRequest): boolean => ['GET', 'HEAD'].includes(method);

/** Runs a request under the host's version check, if any. A read is sent in parallel with the check; a change waits for the check. */
function runVersionChecked<T>(
  host: DaemonHost,
  daemonRequest: DaemonRequest,
  run: () => Promise<T>,
): Promise<T> {
  const check = host.versionCheck;
  if (check === undefined) return run();
  return isRead(daemonRequest) ? check.read(run) : check.change(run, daemonRequest.signal);
}

/** Sends a request and resolves once the response headers arrive. After status 101, the response's `socket` is the upgraded connection. */
export async function openRequest(
  host: DaemonHost,
  daemonRequest: DaemonRequest,
): Promise<IncomingMessage> {
  let response: IncomingMessage | undefined;
  const open = async (): Promise<IncomingMessage> =>
    (response = await whileResponsive(host, (end) => sendUntil(host, daemonRequest, end)));
  return runVersionChecked(host, daemonRequest, open).catch((error: unknown) => {
    response?.destroy();
    throw error;
  });
}

function send(
  host: DaemonHost,
  { body, upload, ...options }: DaemonRequest,
): Promise<IncomingMessage> {
  const type = body && { 'content-type': 'application/json' };
  // if the daemon closed the connection on rejecting an upload, the write error would hide its message
  const connection = upload && { connection: 'keep-alive' };
  const headers = { host: 'natswarm', ...type, ...connection, ...options.headers };
  const transport = host.pool
    ? { agent: host.pool, socketPath: host.tunnel }
    : { createConnection: () => connectTo(host) };
  return new Promise((resolve, reject) => {
    const sent = request({ ...options, ...transport, headers }, resolve);
    sent.on('upgrade', (response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve(response);
    });
    sent.on('error', reject);
    if (upload === undefined) sent.end(body && JSON.stringify(body));
    else upload.on('error', (error) => sent.destroy(error)).pipe(sent);
  });
}

/** Returns the API version prefix for a path, such as `/v1.51`: natswarm's version, or the engine's if that is older. */
async function versionPrefixOf(
  host: DaemonHost,
  signal: AbortSignal,
  end: AbortSignal,
): Promise<string> {
  const ping = await sendUntil(host, { method: 'GET', path: '/_ping', signal }, end);
  const offered = /^1\.(\d+)$/.exec(String(ping.resume().headers['api-version']))?.[1];
  return `/v1.${Math.min(Number(offered ?? engineApiMinor), engineApiMinor)}`;
}

interface DaemonResponse {
  readonly status: number;
  readonly body: Buffer;
  readonly reason?: string;
}

/** Sends one request and resolves with the complete response, whatever its status. Rejects if the response is missing or truncated. */
export const requestHost = (
  host: DaemonHost,
  daemonRequest: DaemonRequest,
): Promise<DaemonResponse> =>
  runVersionChecked(host, daemonRequest, () => exchange(host, daemonRequest));

/** Sends a request and reads the whole response. If a change fails over SSH, the error warns that the change may have been applied. */
function exchange(host: DaemonHost, daemonRequest: DaemonRequest): Promise<DaemonResponse> {
  const { signal = timeoutSignal(deadlineMs) } = daemonRequest;
  return whileResponsive(host, async (end) => {
    const needsVersionPrefix = host.isEngine && daemonRequest.path !== '/_ping';
    const prefix = needsVersionPrefix ? await versionPrefixOf(host, signal, end) : '';
    const response = await sendUntil(
      host,
      { ...daemonRequest, path: prefix + daemonRequest.path, signal },
      end,
    );
    const body = await buffer(response).catch(() => {
      throw new Error('the connection to the daemon was lost during its response');
    });
    const reason = response.headers['natswarm-reason'];
    return {
      status: response.statusCode ?? 0,
      body,
      ...(typeof reason === 'string' && { reason }),
    };
  }).catch((error: unknown) => {
    if (host.tunnel === undefined || isRead(daemonRequest)) throw error;
    throw new Error(
      `${errorText(error)}\nThe request may have been applied. Check its result before you repeat it.`,
      { cause: error },
    );
  });
}

const pathIn = (url: string): string => url.replace(/^unix:\/\//, '');

/** Sends a request to a daemon of any version, and resolves with the response body. Rejects with the daemon's error. */
export const requestDaemon = async (
  flag: string | undefined,
  daemonRequest: DaemonRequest,
): Promise<Buffer> => requestBytes(await findHostOfAnyVersion(flag), daemonRequest);

const unsupportedRouteMessage = ({ url, from }: DaemonHost): string =>
  `the daemon at ${url} (${from}) does not support this: it is a Docker Engine without natswarm, or an older natswarm; ` +
  'select another daemon with --host, or run "natswarm node upgrade"';

/** Returns the `message` of a JSON error response, or the start of the body if it is not JSON. */
export function messageIn(body: Buffer): string {
  try {
    return (JSON.parse(body.toString()) as { message: string }).message;
  } catch {
    return body.toString().slice(0, 1_000);
  }
}
